//! The only voter of a mesh hands its vote and the CA's key to another node before it stops.

use std::time::Duration;

use follow::Members;
use model::Member;
use tokio::time::{sleep, timeout};

use crate::cluster::foundation::Foundation;
use crate::services::Services;

/// The timeout of each step.
const STEP: Duration = Duration::from_secs(3);
/// The pause between two checks whether the successor has the CA's key.
const POLL: Duration = Duration::from_millis(50);

/// Does so if this node is the only voter, and another node that may vote stays.
pub(crate) async fn run(foundation: &Foundation, services: &Services) {
    let group = &foundation.raft.group;
    if !group.is_only_voter(foundation.me.instance) || !group.role().leads {
        return;
    }
    let Some(Member { name, instance, .. }) = successor(foundation, services) else { return };
    if let Err(error) = group.hand_over(instance, STEP).await {
        return tracing::warn!(%error, "{name} did not get the vote: purges wait for this node");
    }
    tracing::info!("{name} is the only voter from now on");
    let certifier = &services.certifier;
    let has_key = async {
        while certifier.keyring.authority().is_some() && !certifier.has_other_issuer().await {
            sleep(POLL).await;
        }
    };
    if timeout(STEP, has_key).await.is_err() {
        tracing::warn!("{name} gets the CA's key when this node runs again");
    }
}

/// A node that runs, is not about to stop, and can write its log.
fn successor(foundation: &Foundation, services: &Services) -> Option<Member> {
    let state = foundation.replica.state();
    let heard = services.gossip.heard();
    let mut peers = services.neighbours.peers().into_iter();
    let peer = peers.find(|peer| {
        peer.name != foundation.me.name
            && peer.alive
            && peer.tiers.may_vote()
            && state.processes().of(&peer.name).is_some()
            && heard.get(&peer.name).is_some_and(|heard| heard.facts.log_fault.is_none())
    })?;
    state.member(&peer.name).cloned()
}
