//! The parts of a node that keep it in its mesh.

use std::collections::BTreeMap;
use std::sync::Arc;

use consensus::Group;
use consensus::autopilot::Service;
use control::State;
use follow::Follow;
use membership::{Gossip, Neighbours};
use model::{LogPosition, NodeName};
use parking_lot::Mutex;

/// The parts of a node that its upkeep needs.
#[derive(Clone)]
pub struct Node {
    /// Its Raft group.
    pub group: Group,
    /// Its gossip.
    pub gossip: Arc<Gossip>,
    /// The members, and which of them are alive.
    pub neighbours: Arc<Neighbours>,
    /// Its state for the steps of a command.
    pub follow: Arc<Follow>,
    /// The nodes that it knows to retire.
    pub retirements: Arc<Retirements>,
}

/// The nodes that retire, each with the position of its drain. `undrain` ends a retirement.
#[derive(Default)]
pub struct Retirements(Mutex<BTreeMap<NodeName, LogPosition>>);

impl Retirements {
    pub(crate) fn service_of(&self, state: &State, name: &NodeName) -> Service {
        match state.draining_since(name) {
            None => Service::Active,
            Some(since) if self.0.lock().get(name) == Some(&since) => Service::Retiring,
            Some(_) => Service::Drained,
        }
    }

    pub(crate) fn note(&self, state: &State, name: &NodeName) {
        let mut all = self.0.lock();
        all.retain(|name, since| state.draining_since(name) == Some(*since));
        all.extend(state.draining_since(name).map(|since| (name.clone(), since)));
    }
}
