//! Which nodes are alive: gossip by chitchat, limited to the nodes in the roster.
//!
//! Gossip only says which nodes are alive and what they have applied; the log alone decides which
//! nodes are members. [`Gossip`] runs chitchat over any carrier of messages ([`Datagrams`]),
//! [`Liveness`] is the rule by which a member counts as alive, and [`Neighbours`] is what requests
//! and commands read: the members, their rings, and which of them to try. This crate never opens a
//! socket, and never decides who owns a key.

pub mod liveness;
mod addresses;
pub mod datagrams;
mod beginnings;
mod digest;
pub mod facts;
mod options;
mod life;
pub mod members;
pub mod mesh;

pub use addresses::Addresses;
pub use datagrams::Datagrams;
pub use facts::{Heard, Hearsay};
pub use liveness::{Liveness, Sign};
pub use members::Gossip;
pub use mesh::Neighbours;
pub use options::Options;

#[cfg(test)]
mod tests;
