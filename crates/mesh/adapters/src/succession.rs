//! Stops voters whose epoch was ended by a forced recovery.
//!
//! Such a node no longer votes, logs why, and can only be started again with an empty Raft log. A
//! node without a Raft log just follows the new epoch.

use std::sync::Arc;

use consensus::Group;
use control::State;
use follow::Replica;
use model::{Instance, LogPosition};

/// What the operator has to do, for `/readyz` and the log.
pub const ADVICE: &str = "the mesh was recovered by force without this node's vote: \
     stop it, move `raft` and `instance` out of its data directory, and start it again";

/// The first position and state of a mesh that is recovered by force from the state `known`: in the
/// next epoch, and without the members `lost`. `None` after the last possible epoch.
pub fn next_epoch(known: &State, lost: &[Instance]) -> Option<(LogPosition, State)> {
    let applied = known.applied();
    let at = LogPosition::new(applied.epoch().checked_add(1)?, applied.index() + 1);
    let mut state = known.clone();
    state.begin_epoch(at, lost);
    Some((at, state))
}

/// Whether this node's Raft log belongs to an epoch that has ended.
pub fn has_ended(group: &Group, replica: &Replica) -> bool {
    let end = group.log_end().map(LogPosition::from_packed);
    end.is_some_and(|end| end.epoch() < replica.epoch())
}

/// Stops this node from voting as soon as it hears of a later epoch.
pub(crate) async fn watch(group: Group, replica: Arc<Replica>) {
    loop {
        let known = replica.epoch();
        let ended = || (replica.epoch() > known || has_ended(&group, &replica)).then_some(());
        replica.changed().until(ended).await;
        if has_ended(&group, &replica) {
            tracing::error!(epoch = replica.epoch(), "{ADVICE}");
            group.retire().await;
            return;
        }
    }
}
