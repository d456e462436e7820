//! Gossip: the real chitchat of every node, over the simulated network.
//!
//! This only connects `membership` to the network. Messages from a paused or dead process are lost;
//! those to a paused one wait for it.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use membership::{Gossip, Options};

use crate::host::WALL_START;
use crate::network::Way;
use crate::raft::Station;

/// Starts gossip for a new process.
pub(crate) fn start(station: &Station) -> Arc<Gossip> {
    let Station { setting, network, node, replica, .. } = station;
    let me = network.member(*node);
    let started = (WALL_START + setting.now()).as_millis();
    let options = Options {
        name: me.name.clone(),
        instance: me.instance,
        generation: u64::try_from(started).expect("a run ends before the year 500,000,000"),
        address: me.address,
        seeds: vec![network.address(0)],
        interval: Gossip::INTERVAL,
    };
    Arc::new(Gossip::start(options, Arc::new(Datagrams(station.clone())), replica.clone()))
}

/// The simulated network for chitchat.
struct Datagrams(Station);

impl membership::Datagrams for Datagrams {
    fn cast(&self, to: SocketAddr, message: Bytes) {
        let Station { network, node, owner, .. } = &self.0;
        network.cast(*node, *owner, to, message);
    }

    fn address_of(&self, member: &model::Member) -> SocketAddr {
        let Station { network, node, .. } = &self.0;
        let way = network.place_of(&member.name).map(|to| Way { from: *node, to });
        way.and_then(|way| network.believed_address(way)).unwrap_or(member.address)
    }
}
