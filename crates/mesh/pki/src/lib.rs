//! Certificates and keys: those of nodes, and those for viewers.

pub mod region_search;
pub mod certify;
pub mod renewal;
pub mod relocation;
pub mod vault;
pub mod certificates;
pub mod certificate_wait;
pub mod orders;
pub mod session_keys;
pub mod commit;
