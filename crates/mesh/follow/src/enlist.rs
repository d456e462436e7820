//! Enlist: the log lists all running processes (R25). A process enters the list when it starts, and
//! leaves it after its last response.
//!
//! An unlisted process serves nothing that was validated before the request came: neither by its
//! lease, nor by what an origin or a peer told somebody else. A process that was removed from the
//! list while it runs enters again. So does one that finds an earlier process of its node there:
//! that one's `Start` may be committed after its end, and a forced recovery may lose the latest
//! entries.

use std::time::Duration;

use control::{Command, CommandId, State};
use futures_util::future::join;
use model::{Level, LogPosition, Moment};
use wire::log::Fate;

use crate::encoding::encode_envelope;
use crate::leader::HOPS_MAX;
use crate::submit::{carry_once, submit};
use crate::{Follow, gather};

/// The timeout of one attempt to enter.
const PATIENCE: Duration = Duration::from_secs(2);
/// The first pause between two attempts. It is short, since a mesh that starts as a whole has no
/// leader for a moment.
const RETRY: Duration = Duration::from_millis(100);
/// The longest pause between two attempts, so that many nodes do not overload a group without a
/// quorum.
const RETRY_MAX: Duration = Duration::from_secs(2);
/// How often a process replaces another in one mesh epoch. Earlier processes leave only a few late
/// entries. More come from a running copy of the node, and the two must not take turns for ever.
const REPLACEMENTS_MAX: u32 = 8;

/// The last committed `Start` of this process.
#[derive(Clone, Copy)]
struct Entered {
    position: LogPosition,
    /// How often it has replaced another process in the mesh epoch of `position`.
    replacements: u32,
}

/// Keeps this process listed in the log, for as long as it runs.
pub(crate) async fn enter(node: &Follow) {
    let mut entered: Option<Entered> = None;
    let mut pause = RETRY;
    let mut id = CommandId(node.host.dice());
    loop {
        let state = &node.replica;
        state.changed().until(|| is_missing(node, &state.state(), entered).then_some(())).await;
        let replaces = state.state().processes().of(&node.name).is_some();
        // Attempts share their id until one is committed, so that none of them takes effect later.
        if state.state().outcome(&id).is_some() {
            id = CommandId(node.host.dice());
        }
        if let Some(position) = try_to_enter(node, id).await {
            let last = entered.filter(|last| last.position.epoch() == position.epoch());
            let replacements = last.map_or(0, |last| last.replacements) + u32::from(replaces);
            entered = Some(Entered { position, replacements });
            pause = RETRY;
        }
        // A random addition, so that nodes started together do not all ask at once.
        let part = u32::try_from(node.host.dice() % 16).unwrap_or_default();
        node.host.sleep(pause + pause * part / 16).await;
        pause = model::duration::back_off(pause, 1, RETRY_MAX);
    }
}

/// Whether this process has to enter the list: its data directory is a member's, and the log lists
/// no process of this node, or another one that it may replace.
fn is_missing(node: &Follow, state: &State, entered: Option<Entered>) -> bool {
    let is_member = state.member(&node.name).is_some_and(|own| own.instance == node.instance);
    let applied = state.applied();
    // Until its own entry is applied here, the list says nothing about what came after that.
    let may_replace = entered.is_none_or(|Entered { position, replacements }| {
        applied.epoch() > position.epoch() || applied >= position && replacements < REPLACEMENTS_MAX
    });
    let listed = state.processes().of(&node.name);
    let is_due = listed.is_none_or(|listed| listed != node.incarnation && may_replace);
    is_member && is_due && !node.has_retired()
}

/// Sends one `Start`, and returns its position if it was committed.
async fn try_to_enter(node: &Follow, id: CommandId) -> Option<LogPosition> {
    let (name, instance, incarnation) = (node.name.clone(), node.instance, node.incarnation);
    let command = Command::Start { node: name, instance, incarnation };
    let command = encode_envelope(id, None, &command);
    let deadline: Moment = node.host.now().plus(PATIENCE);
    match carry_once(node, &command.into(), Level::Committed, deadline, HOPS_MAX).await {
        Fate::Committed { reach, .. } => Some(reach.position),
        Fate::NoLeader | Fate::Unknown(_) | Fate::Refused(_) => None,
    }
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
    // Its `Start` may still be on the way. Both entries together could replace the next process,
    // and then leave the list empty while that one runs.
    if node.replica.state().processes().of(&node.name) != Some(node.incarnation) {
        gather::flush(node, patience).await;
        return false;
    }
    let id = CommandId(node.host.dice());
    let command = Command::Stop { node: node.name.clone(), incarnation: node.incarnation };
    let stop = submit(node, id, command, Level::Committed, patience);
    let (stopped, is_flushed) = join(stop, gather::flush(node, patience)).await;
    stopped.is_ok() && is_flushed
}

#[cfg(test)]
mod tests;
