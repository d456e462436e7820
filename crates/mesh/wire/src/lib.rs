//! The messages between nodes: every message that leaves the process is encoded and decoded here.
//!
//! A message is a version byte followed by bincode; a stream is a sequence of length-prefixed
//! frames, which `transport` moves. Decoding is bounded: invalid bytes give an error, never a
//! panic.

pub mod codec;
pub mod exchange;
pub mod transfer;
pub mod gossip;
pub mod tickets;
pub mod traffic;
pub mod explain;
pub mod timeline;
pub mod history;
pub mod incidents;
pub mod site_errors;
pub mod rollouts;
pub mod routing;
pub mod dns;
pub mod hello;
pub mod introduction;
pub mod observation;
pub mod enrol;
pub mod regions;
pub mod members;
pub mod protocol;
pub mod log;
pub mod query;
pub mod report;
pub mod origins;
pub mod relay;
pub mod tunnel;
pub mod versioned;
pub mod images;
pub mod backup;
pub mod files;
pub mod cloudfront;
pub mod caches;
pub mod limits;
#[cfg(test)]
mod golden;
