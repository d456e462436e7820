//! The instance and address of each node, which change when it loses its log or moves, and where
//! each process believes the others to be.
//!
//! As in the program, both ends of a connection learn each other's present address, and a stream
//! to any other address gets no answer.

use std::net::SocketAddr;

use bytes::Bytes;
use futures_util::StreamExt;
use membership::Addresses;
use model::{Instance, Member};

use super::pipe::Broken;
use super::{Call, Line, Network, Unreached, Way};
use crate::history::Impostor;
use crate::mutants::Mutant;
use crate::scenario::Profile;

/// One node.
pub(super) struct Machine {
    member: Member,
    /// What its process has learned of other nodes' addresses.
    pub(super) addresses: Addresses,
}

impl Machine {
    pub(super) fn new(member: &Member) -> Machine {
        Machine { member: member.clone(), addresses: Addresses::default() }
    }
}

impl Network {
    /// The roster entry that `node` should have now.
    pub(crate) fn member(&self, node: usize) -> Member {
        self.lock().machines[node].member.clone()
    }

    /// The present instance of `node`.
    pub(crate) fn instance(&self, node: usize) -> Instance {
        self.lock().machines[node].member.instance
    }

    /// The present address of `node`.
    pub(crate) fn address(&self, node: usize) -> SocketAddr {
        self.lock().machines[node].member.address
    }

    /// Gives `node`, which does not run, another instance or address.
    pub(crate) fn change(&self, node: usize, change: impl FnOnce(&mut Member)) {
        change(&mut self.lock().machines[node].member);
    }

    /// The node at `address`.
    pub(super) fn node_at(&self, address: SocketAddr) -> Option<usize> {
        self.lock().machines.iter().position(|machine| machine.member.address == address)
    }

    /// Where the sender of `way` believes the receiver to be, if it has any idea.
    pub(crate) fn believed_address(&self, way: Way) -> Option<SocketAddr> {
        let state = self.lock();
        let roster = state.listeners.get(&way.from)?.follow.replica.state();
        state.machines[way.from].addresses.of(&roster, self.setting.name(way.to))
    }

    /// Whether the sender of `way` would dial an address that the receiver has left.
    pub(super) fn is_misdirected(&self, way: Way) -> bool {
        self.setting.scenario.profile == Profile::Addresses
            && self.believed_address(way).is_some_and(|known| known != self.address(way.to))
    }

    /// The regionals and shields that `node` has a connection to. Gossip opens one between two
    /// processes if the roster of either lists the other.
    pub(super) fn connected_sources(&self, node: usize) -> Vec<usize> {
        let state = self.lock();
        let lists = |one: usize, other: usize| {
            let roster = state.listeners.get(&one).map(|it| it.follow.replica.state());
            roster.is_some_and(|it| it.member(self.setting.name(other)).is_some())
        };
        if state.listeners.get(&node).is_some_and(|it| it.mutant == Some(Mutant::OnlyParents)) {
            return Vec::new();
        }
        let is_source = |other: &usize| {
            *other != node
                && state.machines[*other].member.tiers.may_vote()
                && state.cut(Way { from: node, to: *other }, self.setting.now()).is_none()
                && (lists(node, *other) || lists(*other, node))
        };
        state.listeners.keys().copied().filter(is_source).collect()
    }

    /// Tells both ends of `way` where the other is, if they run and can reach each other.
    pub(crate) fn introduce(&self, way: Way) {
        if self.setting.scenario.profile != Profile::Addresses {
            return;
        }
        let state = &mut *self.lock();
        let ends = state.listeners.get(&way.from).zip(state.listeners.get(&way.to));
        let is_cut = state.cut(way, self.setting.now()).is_some();
        let Some((caller, called)) = ends.filter(|_| !is_cut) else { return };
        if caller.mutant == Some(Mutant::RosterAddress) {
            return;
        }
        for (listener, Way { from, to }) in [(caller, way), (called, way.back())] {
            let Member { name, instance, address, .. } = state.machines[to].member.clone();
            let roster = listener.follow.replica.state();
            state.machines[from].addresses.note(&roster, &name, instance, address);
        }
    }

    /// Whether the receiver of `way` has the sender in its roster, or has no roster yet.
    fn admits(&self, way: Way) -> bool {
        let Member { name, instance, .. } = self.member(way.from);
        self.listener(way.to).is_some_and(|receiver| {
            let state = receiver.follow.replica.state();
            state.mesh().is_none() || state.member(&name).is_some_and(|it| it.instance == instance)
        })
    }

    /// Sends a Raft message that is meant for the instance `to`, and returns the answer.
    pub(crate) async fn raft(
        self: std::sync::Arc<Self>,
        (way, to): (Way, Instance),
        message: Bytes,
    ) -> Result<Bytes, Unreached> {
        let broken = |_: Broken| Unreached::Broken;
        let Line { out, mut back } = self.dial(way, Call::Raft(self.instance(way.from))).await?;
        let mutant = self.lock().listeners.get(&way.to).and_then(|listener| listener.mutant);
        if self.instance(way.to) != to && mutant != Some(Mutant::RaftByName) {
            return Err(Unreached::Refused);
        }
        if self.setting.scenario.profile == Profile::Replacements && !self.admits(way) {
            return Err(Unreached::Refused);
        }
        let is_lost = self.setting.history.write().lost_logs.contains(&to);
        out.send(message).await.map_err(broken)?;
        out.finish();
        let answer = back.next().await.unwrap_or(Err(Broken::Off)).map_err(broken)?;
        if is_lost {
            let impostor = Impostor { at: self.setting.now(), node: way.to, instance: to };
            self.setting.history.write().impostors.push(impostor);
        }
        Ok(answer)
    }
}
