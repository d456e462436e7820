//! The connected peers, by name and data directory, and reports of lost ones.
//!
//! Two live data directories with the same name mean that two nodes use one name, and an operator
//! must stop one of them. That is logged once per peer, as is a clock that is far from ours.
//! Neither causes a refusal here.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use model::limits::{FAILURES_QUEUED_MAX, MEMBERS_MAX};
use model::{Instance, NodeName};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{broadcast, watch};
use tracing::{error, warn};
use wire::hello::Lane;

use crate::error::Refused;
use crate::greet::{Acquaintance, Clock, Ourselves};
use crate::identity::{PeerIdentity, canonical};

/// The connected peers of this node.
pub(crate) struct Presence {
    pub(crate) us: Ourselves,
    failures: broadcast::Sender<NodeName>,
    /// Signals that every peer must be checked again.
    reviews: watch::Sender<()>,
    peers: Mutex<BTreeMap<NodeName, Peer>>,
}

/// Represents one connection of a peer, for as long as the connection exists.
pub(crate) struct Stay {
    presence: Arc<Presence>,
    name: NodeName,
    instance: Instance,
}

#[derive(Debug, Default)]
struct Peer {
    /// One entry for each connection.
    live: Vec<Instance>,
    twins: Told,
    skew: Told,
}

/// Whether something has been logged already.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Told {
    #[default]
    No,
    Yes,
}

impl Presence {
    pub(crate) fn new(us: Ourselves) -> Presence {
        let (failures, _) = broadcast::channel(FAILURES_QUEUED_MAX);
        Presence { us, failures, reviews: watch::Sender::new(()), peers: Mutex::default() }
    }

    /// Makes every connection check again whether its peer is accepted.
    pub(crate) fn review(&self) {
        self.reviews.send_replace(());
    }

    /// Waits until the peer is no longer accepted, and returns the reason.
    pub(crate) async fn outstayed(&self, peer: &PeerIdentity) -> Refused {
        let mut reviews = self.reviews.subscribe();
        loop {
            if let Err(refused) = self.us.directory.welcomes(peer) {
                return refused;
            }
            // Cannot fail, since `self` holds the sender.
            let _ = reviews.changed().await;
        }
    }

    /// Reports the name of each lost peer.
    pub(crate) fn failures(&self) -> broadcast::Receiver<NodeName> {
        self.failures.subscribe()
    }

    /// Reports a peer that is lost or unreachable.
    pub(crate) fn report(&self, name: &NodeName) {
        // Fails only if there is no receiver.
        let _ = self.failures.send(name.clone());
    }

    /// Reports a failure to reach `name` at `address`, unless the peer has moved from there.
    pub(crate) fn report_at(&self, name: &NodeName, address: SocketAddr) {
        if self.us.directory.address_of(name).is_none_or(|now| canonical(now) == address) {
            self.report(name);
        }
    }

    /// Registers a new connection with a peer. One for relayed requests does not count, since it
    /// outlasts the peer's process.
    pub(crate) fn register(self: &Arc<Self>, acquaintance: &Acquaintance) -> Option<Stay> {
        (acquaintance.lane != Lane::Relay).then(|| self.enter(acquaintance))
    }

    fn enter(self: &Arc<Self>, acquaintance: &Acquaintance) -> Stay {
        let PeerIdentity { name, instance, address, .. } = &acquaintance.peer;
        self.us.directory.note(&acquaintance.peer, *address);
        let mut peers = self.lock();
        if peers.len() > 2 * MEMBERS_MAX {
            peers.retain(|_, peer| !peer.live.is_empty());
        }
        let peer = peers.entry(name.clone()).or_default();
        if peer.live.iter().any(|live| live != instance) && peer.twins.first() {
            error!(
                peer = %name, %address,
                "two nodes call themselves {name}: stop one of them, unless {name} has just \
                 restarted without its log"
            );
        }
        if let Clock::Differs(by) = acquaintance.clock
            && peer.skew.first()
        {
            let us = &self.us.identity.name;
            warn!(peer = %name, seconds = by.as_secs(), "the clocks of {us} and {name} differ");
        }
        peer.live.push(*instance);
        Stay { presence: Arc::clone(self), name: name.clone(), instance: *instance }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeName, Peer>> {
        self.peers.lock()
    }
}

impl Stay {
    /// Ends the connection; returns whether the peer has others.
    pub(crate) fn leave(self) -> Left {
        let (presence, name) = (Arc::clone(&self.presence), self.name.clone());
        drop(self);
        let peers = presence.lock();
        if peers.get(&name).is_none_or(|peer| peer.live.is_empty()) {
            Left::ForGood
        } else {
            Left::OthersStay
        }
    }
}

impl Drop for Stay {
    fn drop(&mut self) {
        let mut peers = self.presence.lock();
        if let Some(peer) = peers.get_mut(&self.name)
            && let Some(at) = peer.live.iter().position(|live| *live == self.instance)
        {
            peer.live.swap_remove(at);
        }
    }
}

/// The connections that a peer still has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Left {
    /// None.
    ForGood,
    /// One or more.
    OthersStay,
}

impl Told {
    /// Whether this is the first time; the next will not be.
    fn first(&mut self) -> bool {
        std::mem::replace(self, Told::Yes) == Told::No
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use wire::hello::Lane;
    use wire::protocol::Protocols;

    use super::*;
    use crate::identity::Certified;
    use crate::tests::fixture::Nobody;
    use crate::validity::Validity;

    fn presence() -> Arc<Presence> {
        let identity = "shoal://m/eu/one?tiers=edge".parse().unwrap();
        let wall = Arc::new(|| SystemTime::UNIX_EPOCH);
        let protocols = Protocols::ALL;
        let (instance, directory) = (Instance(1), Arc::new(Nobody));
        let us = Ourselves { identity, instance, protocols, wall, directory };
        Arc::new(Presence::new(us))
    }

    fn acquaintance(instance: u64) -> Acquaintance {
        let identity = "shoal://m/eu/two?tiers=edge".parse().unwrap();
        let address = "127.0.0.1:1".parse().unwrap();
        let validity = Validity::of_node(SystemTime::UNIX_EPOCH);
        let certified = Certified { identity, validity };
        let peer = PeerIdentity::new(certified, Instance(instance), address, 3, None);
        Acquaintance { peer, lane: Lane::Control, clock: Clock::Agrees }
    }

    fn told(presence: &Presence) -> Told {
        presence.lock()[&"two".parse().unwrap()].twins
    }

    #[test]
    fn two_nodes_with_one_name_are_reported_only_while_both_are_connected() {
        let presence = presence();
        let old = presence.enter(&acquaintance(1));
        assert_eq!(old.leave(), Left::ForGood);
        let first = presence.enter(&acquaintance(2));
        let second = presence.enter(&acquaintance(2));
        assert_eq!(told(&presence), Told::No);
        let twin = presence.enter(&acquaintance(3));
        assert_eq!(told(&presence), Told::Yes);
        assert_eq!((first.leave(), twin.leave()), (Left::OthersStay, Left::OthersStay));
        assert_eq!(second.leave(), Left::ForGood);
    }
}
