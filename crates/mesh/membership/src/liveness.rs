//! Liveness: the rule by which a member counts as alive.
//!
//! A member is alive while gossip says so and this node does not doubt it. A doubt begins when one
//! of our connections to the member fails. It ends when a connection succeeds, or with a heartbeat
//! that arrives later than `echo` after the failure: an earlier one may be the last heartbeat of a
//! dead node, still passed on by others. A member is dead until gossip has heard of it, so that a
//! node that has just started asks the origin instead of waiting for nodes that may be gone. A node
//! always counts itself as alive. This module never reads a clock, and is only asked about members.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Moment, NodeName};

/// What gossip says about whether a node is alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sign {
    /// Whether its heartbeats still arrive regularly.
    pub live: bool,
    /// When the last one arrived here.
    pub beat: Moment,
}

/// The members that this node doubts.
#[derive(Clone, Debug)]
pub struct Liveness {
    us: NodeName,
    /// How long the last heartbeat of a dead node may still arrive.
    echo: Duration,
    doubts: BTreeMap<NodeName, Moment>,
}

impl Liveness {
    /// No doubts, for the node `us`, in a mesh where the last heartbeat of a dead node may arrive
    /// for `echo`.
    pub fn new(us: NodeName, echo: Duration) -> Liveness {
        Liveness { us, echo, doubts: BTreeMap::new() }
    }

    /// Sets the time for a mesh that has grown or shrunk.
    pub fn set_echo(&mut self, echo: Duration) {
        self.echo = echo;
    }

    /// Whether the member `name` is alive, given what gossip says about it, if anything.
    pub fn is_alive(&self, name: &NodeName, sign: Option<Sign>) -> bool {
        *name == self.us || sign.is_some_and(|sign| sign.live && !self.doubts(name, sign.beat))
    }

    /// Records that a connection to `name` has just failed.
    pub fn doubt(&mut self, name: &NodeName, now: Moment) {
        self.doubts.insert(name.clone(), now);
    }

    /// Records that a connection to `name` has just succeeded.
    pub fn trust(&mut self, name: &NodeName) {
        self.doubts.remove(name);
    }

    /// Drops doubts about nodes that have left.
    pub fn retain(&mut self, mut belongs: impl FnMut(&NodeName) -> bool) {
        self.doubts.retain(|name, _| belongs(name));
    }

    fn doubts(&self, name: &NodeName, beat: Moment) -> bool {
        self.doubts.get(name).is_some_and(|since| beat < since.plus(self.echo))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOBODY: Option<Sign> = None;
    const ECHO: Duration = Duration::from_secs(1);

    fn name(name: &str) -> NodeName {
        name.parse().unwrap()
    }

    fn at(ms: u64) -> Moment {
        Moment::at(Duration::from_millis(ms))
    }

    fn live(ms: u64) -> Option<Sign> {
        Some(Sign { live: true, beat: at(ms) })
    }

    fn dead(ms: u64) -> Option<Sign> {
        Some(Sign { live: false, beat: at(ms) })
    }

    #[test]
    fn a_doubt_ends_with_a_heartbeat_after_the_echo_time() {
        let mut liveness = Liveness::new(name("us"), ECHO);
        liveness.doubt(&name("doubted"), at(5_000));
        for (who, sign, expect) in [
            ("us", NOBODY, true),
            ("us", dead(0), true),
            ("other", NOBODY, false),
            ("other", dead(9_000), false),
            ("other", live(0), true),
            ("doubted", NOBODY, false),
            ("doubted", live(4_999), false),
            ("doubted", live(5_000), false),
            ("doubted", live(5_999), false),
            ("doubted", live(6_000), true),
            ("doubted", dead(6_000), false),
        ] {
            assert_eq!(liveness.is_alive(&name(who), sign), expect, "{who} {sign:?}");
        }
        liveness.set_echo(ECHO * 2);
        assert!(!liveness.is_alive(&name("doubted"), live(6_999)));
        assert!(liveness.is_alive(&name("doubted"), live(7_000)));
    }

    #[test]
    fn a_doubt_is_renewed_by_every_failure_and_ended_by_one_success() {
        let (mut liveness, peer) = (Liveness::new(name("us"), ECHO), name("peer"));
        liveness.doubt(&peer, at(1_000));
        assert!(liveness.is_alive(&peer, live(2_500)));
        liveness.doubt(&peer, at(2_600));
        assert!(!liveness.is_alive(&peer, live(2_700)));
        liveness.trust(&peer);
        assert!(liveness.is_alive(&peer, live(2_700)));
        assert!(!liveness.is_alive(&peer, dead(2_700)), "a node that gossip calls dead stays dead");
    }

    #[test]
    fn a_node_never_doubts_itself_and_forgets_nodes_that_left() {
        let mut liveness = Liveness::new(name("us"), ECHO);
        liveness.doubt(&name("us"), at(1));
        liveness.doubt(&name("left"), at(1));
        assert!(liveness.is_alive(&name("us"), NOBODY));
        liveness.retain(|name| name.as_str() != "left");
        assert!(liveness.is_alive(&name("left"), live(2)));
    }
}
