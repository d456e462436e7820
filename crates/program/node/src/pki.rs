//! Certificates and keys: those of nodes, and those for viewers.

pub mod region_search;
pub mod enrol;
pub mod certify;
pub(crate) mod renewal;
pub(crate) mod relocation;
pub(crate) mod vault;
pub(crate) mod certificates;
pub(crate) mod certificate_wait;
pub(crate) mod orders;
pub(crate) mod session_keys;
pub(crate) mod expiring_files;
