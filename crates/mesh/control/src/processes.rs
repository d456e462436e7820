//! The processes that run: only these may serve a cached copy that they did not validate after the
//! request arrived (R25).
//!
//! A process is listed in the log from its start until after its last response. A later process of
//! the same data directory replaces it, since only one can use a directory at a time. An unlisted
//! process validates every copy before it serves it, so a purge is obeyed everywhere once all
//! listed processes have applied it.
//!
//! A process is also removed when its node is deleted, when its name passes to another directory,
//! or when a mesh is recovered by force. It may then still run without a connection to the others.
//! The list is incomplete until such a process has surely stopped relying on it
//! ([`UNHEARD_MAX`](model::limits::UNHEARD_MAX)).

use imbl::OrdMap;
use model::{LogPosition, NodeName};
use serde::{Deserialize, Serialize};

use crate::maps;

/// The running processes by node, each with the number that it drew at its start.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Processes {
    #[serde(deserialize_with = "maps::read")]
    running: OrdMap<NodeName, u64>,
    doubted_at: LogPosition,
}

impl Processes {
    /// The process of `node`, if one is listed.
    pub fn of(&self, node: &NodeName) -> Option<u64> {
        self.running.get(node).copied()
    }

    /// All of them, by node.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, u64)> {
        self.running.iter().map(|(node, incarnation)| (node, *incarnation))
    }

    /// The last position at which a process was removed that may still run; zero if there was none.
    pub fn doubted_at(&self) -> LogPosition {
        self.doubted_at
    }

    /// Adds a process that starts. An earlier one on its data directory has ended.
    pub(crate) fn enter(&mut self, node: &NodeName, incarnation: u64) {
        self.running.insert(node.clone(), incarnation);
    }

    /// Removes a process that has sent its last response. A later one of the node stays listed.
    pub(crate) fn leave(&mut self, node: &NodeName, incarnation: u64) {
        if self.of(node) == Some(incarnation) {
            self.running.remove(node);
        }
    }

    /// Removes the process of `node`, whose data directory is no longer a member's. It may still
    /// run.
    pub(crate) fn lose(&mut self, node: &NodeName, at: LogPosition) {
        if self.running.remove(node).is_some() {
            self.doubted_at = at;
        }
    }

    /// Records that processes may run whose entries were in the lost part of the log.
    pub(crate) fn doubt(&mut self, at: LogPosition) {
        self.doubted_at = at;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> LogPosition {
        LogPosition::new(0, index)
    }

    #[test]
    fn a_later_process_replaces_the_earlier_one_and_survives_its_late_stop() {
        let node: NodeName = "a".parse().unwrap();
        let mut processes = Processes::default();
        processes.enter(&node, 1);
        processes.enter(&node, 2);
        processes.leave(&node, 1);
        assert_eq!(processes.of(&node), Some(2));
        processes.leave(&node, 2);
        assert_eq!((processes.of(&node), processes.doubted_at()), (None, LogPosition::ZERO));
    }

    #[test]
    fn only_a_process_that_was_removed_without_stopping_may_still_run() {
        let [silent, polite] = ["a", "b"].map(|name| name.parse::<NodeName>().unwrap());
        let mut processes = Processes::default();
        processes.enter(&silent, 1);
        processes.enter(&polite, 1);
        processes.leave(&polite, 1);
        processes.lose(&polite, at(7));
        assert_eq!(processes.doubted_at(), LogPosition::ZERO);
        processes.lose(&silent, at(8));
        assert_eq!((processes.doubted_at(), processes.iter().count()), (at(8), 0));
    }
}
