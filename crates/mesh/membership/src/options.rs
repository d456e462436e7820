//! The settings with which a node gossips.

use std::net::SocketAddr;
use std::time::Duration;

use model::{Instance, NodeName};

/// The settings of this node's gossip.
#[derive(Clone, Debug)]
pub struct Options {
    /// This node's name.
    pub name: NodeName,
    /// The identity of its data directory.
    pub instance: Instance,
    /// When it was started, in Unix milliseconds: a later start must have a greater number.
    pub generation: u64,
    /// The address at which peers reach it.
    pub address: SocketAddr,
    /// The first nodes to gossip with. Members in the roster need not be listed.
    pub seeds: Vec<SocketAddr>,
    /// Time between two rounds, usually [`Gossip::INTERVAL`].
    pub interval: Duration,
}
