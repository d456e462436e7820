//! Takes the vote of a node that retires, and says when it can go.
//!
//! The log only says that a node is drained. That it retires, the command tells the voters again and
//! again until the vote has moved. From then on the log is enough: a drained node gets no vote.

use std::sync::Arc;
use std::time::Duration;

use model::NodeName;
use wire::members::VoteStatus;

use crate::Node;
use crate::secrets::VoterSecret;

/// How long a quorum may take to confirm that this node leads.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

/// Notes that the node `name` retires, and says how far that has got.
pub async fn release_vote(
    node: &Node,
    secrets: &[Arc<dyn VoterSecret>],
    name: &NodeName,
) -> VoteStatus {
    let Node { group, follow, retirements, .. } = node;
    retirements.note(&follow.replica.state(), name);
    let leads = group.role().leads && group.confirm_leadership(CONFIRM_TIMEOUT).await.is_ok();
    let state = follow.replica.state();
    // In this order, and not a learner either: a promotion may have been decided before the drain.
    let is_released = state.draining_since(name).is_some()
        && state.member(name).is_some_and(|member| group.is_outside(member.instance));
    VoteStatus {
        is_released: leads.then_some(is_released),
        is_needed: group.role().voter || secrets.iter().any(|secret| secret.version().is_some()),
    }
}
