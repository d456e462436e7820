//! A leader that stops lets another node lead, so that no command waits for an election. The only
//! voter also hands over its vote, and the secrets that go with it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use follow::{Members, Peer, join_all};
use futures_util::future::{Either, select};

use crate::Node;
use crate::secrets::VoterSecret;

/// The timeout of each step.
const STEP: Duration = Duration::from_secs(3);
/// The pause between two attempts to deliver a secret.
const RETRY: Duration = Duration::from_millis(50);

/// Does so if this node leads, and another one that may vote stays.
pub async fn hand_over(node: &Node, secrets: &[Arc<dyn VoterSecret>]) {
    let role = node.group.role();
    let mut others = node.neighbours.peers();
    others.retain(|peer| peer.name != node.follow.name);
    if !role.leads || !role.voter {
        return;
    }
    if role.voters.len() > 1 {
        others.retain(|peer| role.voters.contains(&peer.instance));
        transfer_leadership(node, &others).await;
        return;
    }
    others.retain(|peer| can_succeed(node, peer));
    // `retire` may have said of a drained node that it can go.
    let state = Arc::clone(&node.follow.replica.state());
    match others.iter().find(|peer| state.draining_since(&peer.name).is_none()) {
        Some(successor) => transfer_vote(node, successor, secrets).await,
        None if others.is_empty() => {}
        None => tracing::warn!(
            "the other nodes are drained, and get no vote: purges wait until this node runs again. \
             Run `shoal undrain` before you stop it for long"
        ),
    }
}

async fn transfer_leadership(node: &Node, voters: &[Peer]) {
    let staying = voters.iter().filter(|voter| can_succeed(node, voter));
    let staying: Vec<_> = staying.map(|voter| voter.instance).collect();
    if staying.is_empty() {
        return;
    }
    node.group.stand_aside();
    if let Err(error) = node.group.transfer_leadership(&staying, STEP).await {
        tracing::info!(%error, "no voter has taken over: the others elect a leader");
    }
}

async fn transfer_vote(node: &Node, successor: &Peer, secrets: &[Arc<dyn VoterSecret>]) {
    let name = &successor.name;
    let host = &node.follow.host;
    if let Err(error) = node.group.hand_over(successor.instance, STEP).await {
        return tracing::warn!(%error, "{name} did not get the vote: purges wait for this node");
    }
    tracing::info!("{name} is the only voter from now on");
    let deliveries = secrets.iter().map(|secret| async move {
        let delivered = pin!(async {
            while secret.version().is_some() && !secret.deliver(successor).await {
                host.sleep(RETRY).await;
            }
        });
        if let Either::Right(_) = select(delivered, host.sleep(STEP)).await {
            tracing::warn!("{name} gets {} when this node runs again", secret.name());
        }
    });
    join_all(deliveries).await;
}

/// Whether `peer` runs, is not about to stop, and can write its log.
fn can_succeed(node: &Node, peer: &Peer) -> bool {
    peer.alive
        && peer.tiers.may_vote()
        && node.follow.replica.state().processes().of(&peer.name).is_some()
        && node.gossip.heard().get(&peer.name).is_some_and(|it| it.facts.log_fault.is_none())
}
