//! The way to the leader, for commands and queries.

use std::time::Duration;

use model::NodeName;

use crate::Follow;

/// The number of nodes that may forward a command before it must reach the leader.
pub(crate) const HOPS_MAX: u8 = 2;

/// The pause between two tries to find a leader.
pub(crate) const RETRY: Duration = Duration::from_millis(50);

/// How much longer than a peer a node waits, so that the answer of a distant one can arrive.
pub(crate) const ANSWER_GRACE: Duration = Duration::from_millis(500);

/// The nodes to send a command to: first the supposed leader, then voters, then the seeds.
pub(crate) fn toward_leader(node: &Follow) -> Vec<NodeName> {
    let role = node.group.role();
    let peers = node.members.peers();
    let mut found: Vec<NodeName> = Vec::new();
    let known = peers.iter().filter(|peer| Some(peer.instance) == role.leader);
    let mut leading: Vec<_> = peers.iter().filter(|peer| peer.leads.is_some()).collect();
    leading.sort_by_key(|peer| std::cmp::Reverse(peer.leads));
    let voting = peers.iter().filter(|peer| peer.votes);
    let alive = known.chain(leading).chain(voting).filter(|peer| peer.alive);
    let names = alive.map(|peer| peer.name.clone()).chain(node.seeds());
    for name in names {
        if name != node.name && !found.contains(&name) {
            found.push(name);
        }
    }
    found
}
