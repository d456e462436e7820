//! Enlist: the log lists all running processes (R25). A process enters the list when it starts, and
//! leaves it after its last response.
//!
//! An unlisted process serves nothing that was validated before the request came: neither by its
//! lease, nor by what an origin or a peer told somebody else. A process that was removed from the
//! list while it runs enters again, unless another has replaced it. After a forced recovery the
//! list may name an earlier process of the node, since the log may have lost the latest entries.

use std::time::Duration;

use control::{Command, CommandId, State};
use futures_util::future::join;
use model::{Level, Moment};
use wire::log::Fate;

use crate::encoding::encode_envelope;
use crate::submit::{HOPS_MAX, carry_once, submit};
use crate::{Follow, gather};

/// The timeout of one attempt to enter.
const PATIENCE: Duration = Duration::from_secs(2);
/// The first pause between two attempts. It is short, since a mesh that starts as a whole has no
/// leader for a moment.
const RETRY: Duration = Duration::from_millis(100);
/// The longest pause between two attempts, so that many nodes do not overload a group without a
/// quorum.
const RETRY_MAX: Duration = Duration::from_secs(2);

/// Keeps this process listed in the log, for as long as it runs.
pub(crate) async fn enter(node: &Follow) {
    let (mut entered_in, mut pause) = (None, RETRY);
    loop {
        let state = &node.replica;
        state.changed().until(|| is_missing(node, &state.state(), entered_in).then_some(())).await;
        let epoch = state.applied().epoch();
        if try_to_enter(node).await {
            (entered_in, pause) = (Some(epoch), RETRY);
        }
        // A random addition, so that nodes started together do not all ask at once.
        let part = u32::try_from(node.host.dice() % 16).unwrap_or_default();
        node.host.sleep(pause + pause * part / 16).await;
        pause = (pause * 2).min(RETRY_MAX);
    }
}

/// Whether this process has to enter the list: its data directory is a member's, and the log lists
/// no process of this node, or an earlier one. `entered_in` is the last mesh epoch in which it
/// entered.
fn is_missing(node: &Follow, state: &State, entered_in: Option<u16>) -> bool {
    let is_member = state.member(&node.name).is_some_and(|own| own.instance == node.instance);
    let listed = state.processes().of(&node.name);
    let is_replaced = entered_in == Some(state.applied().epoch()) && listed.is_some();
    is_member && listed != Some(node.incarnation) && !is_replaced && !node.has_retired()
}

async fn try_to_enter(node: &Follow) -> bool {
    let (name, instance, incarnation) = (node.name.clone(), node.instance, node.incarnation);
    let command = Command::Start { node: name, instance, incarnation };
    let id = CommandId(node.host.dice());
    let command = encode_envelope(id, None, &command);
    let deadline: Moment = node.host.now().plus(PATIENCE);
    let fate = carry_once(node, &command.into(), Level::Committed, deadline, HOPS_MAX).await;
    matches!(fate, Fate::Committed { .. })
}

/// Gives up the lease and removes this process from the list, after its last response: then no
/// purge has to wait for it. Returns whether the log confirmed that within `patience`. If not,
/// purges wait for this process as for one that crashed. Its viewers' pending changes are logged
/// meanwhile (R26).
pub async fn leave(node: &Follow, patience: Duration) -> bool {
    node.retire();
    if node.replica.state().member(&node.name).is_none() {
        return true;
    }
    let id = CommandId(node.host.dice());
    let command = Command::Stop { node: node.name.clone(), incarnation: node.incarnation };
    let stop = submit(node, id, command, Level::Committed, patience);
    let (stopped, is_flushed) = join(stop, gather::flush(node, patience)).await;
    stopped.is_ok() && is_flushed
}
