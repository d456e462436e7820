//! Voters: the leader decides which nodes vote, by where they are and which of them are alive.

use std::collections::BTreeMap;
use std::sync::Arc;

use consensus::autopilot::{self, Candidate, Rules};
use follow::{Members, Peer};
use model::{Instance, Moment};
use parking_lot::Mutex;

use crate::Node;

/// Adjusts the set of voters whenever this node leads, for as long as it runs.
pub(crate) async fn look_after(node: Node, rules: Rules) {
    let group = node.group.clone();
    let host = node.follow.host.clone();
    let roster = Roster { node, seen: Mutex::default() };
    autopilot::run(group, Arc::new(roster), rules, || host.now(), |it| host.tick(it)).await;
}

/// The roster for the autopilot: which nodes may vote, which are alive, and since when.
struct Roster {
    node: Node,
    /// Whether each node was alive when last seen, and since when.
    seen: Mutex<BTreeMap<Instance, (bool, Moment)>>,
}

impl autopilot::Roster for Roster {
    fn candidates(&self) -> Vec<Candidate> {
        let Node { gossip, follow, retirements, .. } = &self.node;
        let now = follow.host.now();
        let state = follow.replica.state();
        let peers = follow::without_halted(self.node.neighbours.peers(), &state);
        let mut seen = self.seen.lock();
        seen.retain(|instance, _| peers.iter().any(|peer| peer.instance == *instance));
        let heard = gossip.heard();
        let own_has_lan_timings = gossip.said().has_lan_timings;
        let candidate = |mut peer: Peer| {
            // A node that cannot write its log is as useless to the group as a dead one.
            peer.alive &= heard.get(&peer.name).is_none_or(|heard| heard.facts.log_fault.is_none());
            let entry = seen.entry(peer.instance).or_insert((peer.alive, now));
            if entry.0 != peer.alive {
                *entry = (peer.alive, now);
            }
            let has_lan_timings = match heard.get(&peer.name) {
                Some(heard) => heard.facts.has_lan_timings,
                None => own_has_lan_timings,
            };
            Candidate {
                tolerates_distance: peer.protocol.is_some() && !has_lan_timings,
                instance: peer.instance,
                region: peer.region,
                may_vote: peer.tiers.may_vote(),
                service: retirements.service_of(&state, &peer.name),
                claims_vote: peer.votes,
                alive: peer.alive,
                since: entry.1,
            }
        };
        peers.into_iter().map(candidate).collect()
    }

    fn name(&self, instance: Instance) -> String {
        let peers = self.node.neighbours.peers();
        let named = peers.iter().find(|peer| peer.instance == instance);
        named.map_or_else(|| "a node that left the roster".into(), |peer| peer.name.to_string())
    }
}
