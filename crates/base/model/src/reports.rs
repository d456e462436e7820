//! What nodes report about the requests of viewers.

pub mod traffic;
pub mod evidence;
pub mod rehearsal;
pub mod explanation;
pub mod dns;
