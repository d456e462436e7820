//! Secrets that only voters hold, such as the CA's key. They never enter the log, and move with the
//! votes: whoever has one sees to it that all voters do, and a node without a vote deletes its copy
//! only once a voter has confirmed one. So no stop or crash loses them.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use follow::{Members, Peer, join_all};
use futures_util::future::{BoxFuture, select};

use crate::Node;

/// The pause between two rounds while the voters stay the same.
const INTERVAL: Duration = Duration::from_secs(2);

/// One kind of such secrets on this node.
pub trait VoterSecret: Send + Sync {
    /// Its name in logs.
    fn name(&self) -> &'static str;
    /// Fetches what this node lacks, and drops what is revoked.
    fn refresh(&self) -> BoxFuture<'_, ()>;
    /// A number that changes with what this node holds; none if it holds nothing.
    fn version(&self) -> Option<u64>;
    /// Returns whether `peer` is a voter, and has all of it on disk.
    fn deliver<'a>(&'a self, peer: &'a Peer) -> BoxFuture<'a, bool>;
    /// Deletes this node's copy.
    fn delete(&self) -> BoxFuture<'_, ()>;
}

/// Keeps `secret` on all voters and only there, for as long as the node runs.
pub async fn keep(node: Node, secret: Arc<dyn VoterSecret>) {
    let mut roles = node.group.changes();
    let mut delivered = None;
    loop {
        let role = roles.borrow_and_update().clone();
        secret.refresh().await;
        let state = || (secret.version(), node.group.role().membership_index);
        let before = state();
        let voters = other_voters(&node);
        let due = Some((before, Vec::from_iter(voters.iter().map(|voter| voter.instance))));
        if secret.version().is_some() && (due != delivered || !role.voter) {
            let confirmed = join_all(voters.iter().map(|voter| secret.deliver(voter))).await;
            if !confirmed.contains(&false) {
                delivered = due;
            }
            // While its log has a fault, a voter only seems to have lost its vote.
            let is_no_voter = !node.group.role().voter && node.group.fault().is_none();
            if confirmed.contains(&true) && is_no_voter && state() == before {
                secret.delete().await;
            }
        }
        let changed = pin!(roles.wait_for(|now| now.voters != role.voters));
        select(changed, node.follow.host.tick(INTERVAL)).await;
    }
}

/// By this node's Raft log, which ends when it leaves the group, or by gossip, which is late.
fn other_voters(node: &Node) -> Vec<Peer> {
    let voters = node.group.role().voters;
    let mut peers = node.neighbours.peers();
    peers.retain(|peer| peer.alive && peer.tiers.may_vote() && peer.name != node.follow.name);
    peers.retain(|peer| peer.votes || voters.contains(&peer.instance));
    peers
}
