//! Whether a node connects to an origin itself, or through another node: its fallback.
//!
//! A fallback is only used once it has connected to the origin. So an origin that is down gets no
//! request or attempt twice, and only a probe now and then from nodes that have not just failed.

use std::time::Duration;

use model::{Moment, NodeName};

/// How long a failed connection, or a search that found no fallback, is not repeated for a probe.
const FAILURE_MEMORY: Duration = Duration::from_secs(3);
/// The pauses between a node's own attempts while it has a fallback.
const RECHECK_MIN: Duration = Duration::from_secs(1);
const RECHECK_MAX: Duration = Duration::from_secs(10);
/// How long a fallback is kept without being asked for: longer than between two measurements.
const UNUSED_MAX: Duration = Duration::from_secs(11 * 60);

/// What one node knows about its connections to one origin.
#[derive(Clone, Debug, Default)]
pub struct Reachability {
    connected_at: Option<Moment>,
    failed_at: Option<Moment>,
    searched_at: Option<Moment>,
    fallback: Option<Fallback>,
}

#[derive(Clone, Debug)]
struct Fallback {
    node: NodeName,
    since: Moment,
    used_at: Moment,
    recheck_at: Moment,
}

impl Reachability {
    /// The node through which connections lead.
    pub fn fallback(&self) -> Option<&NodeName> {
        self.fallback.as_ref().map(|fallback| &fallback.node)
    }

    /// The same, which is then kept for longer.
    pub fn use_fallback(&mut self, now: Moment) -> Option<NodeName> {
        self.fallback.as_mut()?.used_at = now;
        self.fallback().cloned()
    }

    /// Notes that this node has connected by itself.
    pub fn note_connected(&mut self, now: Moment) {
        *self = Reachability { connected_at: Some(now), ..Reachability::default() };
    }

    /// Notes that it has not.
    pub fn note_failed(&mut self, now: Moment) {
        self.failed_at = Some(now);
    }

    /// Notes that `node` does not work as a fallback.
    pub fn note_lost(&mut self, node: &NodeName) {
        self.fallback.take_if(|fallback| fallback.node == *node);
    }

    /// Whether a probe is answered without connecting.
    pub fn is_failing(&self, now: Moment) -> bool {
        self.fallback.is_some() || is_recent(self.failed_at, now)
    }

    /// Whether other nodes are asked, after an attempt that `began` then has failed or is late.
    pub fn needs_search(&self, began: Moment, now: Moment) -> bool {
        self.fallback.is_none()
            && self.connected_at <= Some(began)
            && !is_recent(self.searched_at, now)
    }

    /// Notes what the search after that attempt has `found`.
    pub fn note_search(&mut self, began: Moment, now: Moment, found: Option<NodeName>) {
        if self.needs_search(began, now) {
            self.searched_at = found.is_none().then_some(now);
            let recheck_at = now.plus(RECHECK_MIN);
            self.fallback =
                found.map(|node| Fallback { node, since: now, used_at: now, recheck_at });
        }
    }

    /// Whether this node is to try by itself again now. The next time is then set.
    pub fn take_recheck(&mut self, now: Moment) -> bool {
        let Some(due) = self.fallback.as_mut().filter(|it| it.recheck_at <= now) else {
            return false;
        };
        due.recheck_at = now.plus(now.since(due.since).min(RECHECK_MAX));
        true
    }

    /// Whether forgetting all this would change anything.
    pub fn is_needed(&self, now: Moment) -> bool {
        match &self.fallback {
            Some(fallback) => now.since(fallback.used_at) < UNUSED_MAX,
            None => is_recent(self.failed_at.max(self.searched_at), now),
        }
    }
}

fn is_recent(moment: Option<Moment>, now: Moment) -> bool {
    moment.is_some_and(|moment| now.since(moment) < FAILURE_MEMORY)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::at(Duration::from_secs(seconds))
    }

    #[test]
    fn origin_that_is_down_causes_few_searches_and_no_probes() {
        let mut known = Reachability::default();
        known.note_failed(at(0));
        known.note_search(at(0), at(0), None);
        assert!(known.is_failing(at(2)) && !known.needs_search(at(2), at(2)));
        assert!(!known.is_failing(at(3)) && known.needs_search(at(3), at(3)));
        assert!(known.is_needed(at(2)) && !known.is_needed(at(3)));
    }

    #[test]
    fn fallback_lasts_until_the_node_connects_again() {
        let mut known = Reachability::default();
        known.note_search(at(0), at(0), "b".parse().ok());
        let rechecks: Vec<u64> = (0..40).filter(|now| known.take_recheck(at(*now))).collect();
        assert_eq!(rechecks, [1, 2, 4, 8, 16, 26, 36]);
        known.note_connected(at(41));
        known.note_search(at(40), at(42), "b".parse().ok());
        assert_eq!(known.fallback(), None, "a search that the connection has overtaken");
    }

    #[test]
    fn lost_fallback_is_replaced_at_once() {
        let mut known = Reachability::default();
        known.note_search(at(0), at(0), "b".parse().ok());
        known.note_lost(&"c".parse().unwrap());
        assert!(!known.needs_search(at(1), at(1)));
        known.note_lost(&"b".parse().unwrap());
        assert!(known.needs_search(at(1), at(1)));
    }
}
