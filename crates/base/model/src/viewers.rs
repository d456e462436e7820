//! Who sends a request: addresses, networks and countries.

pub mod prefix;
pub mod viewer;
pub mod network;
pub mod country;
pub mod party;
