//! Puts the pending changes into the log, batch after batch, at a limited rate.

use std::pin::pin;
use std::time::Duration;

use control::{Command, CommandId};
use futures_util::future::{Either, join, select};
use model::limits::{CHANGES_INTERVAL, CHANGES_WIDENED_INTERVAL_MAX, PURGE_WAIT};
use model::{Level, LogPosition, Moment};

use super::Gathered;
use super::backlog::{Batch, Kind};
use crate::Follow;
use crate::concurrent::join_all;
use crate::error::SubmitError;
use crate::submit::submit;

/// The time from the start of a batch to that of the next, unless that is urgent.
pub(super) const USUAL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause before a command is sent again that the leader has not taken.
const RETRY: Duration = Duration::from_secs(1);
/// How long the next batch waits for this node to apply the last one. A node that cannot follow the
/// log must still tell the others of its changes.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// The time between two widened commands in the whole mesh. Every node remembers the outcome of
/// each, in the same list as those of operators' commands.
const WIDENED_SPACING: Duration = Duration::from_millis(500);
/// The shortest time between two widened batches of one node.
const WIDENED_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Logs the changes of this node's viewers, for as long as the node runs.
pub(crate) async fn gather(node: &Follow) {
    join(drain(node, Kind::Exact), drain(node, Kind::Widened)).await;
}

/// Waits until the log has all pending changes of a node that has retired, for up to `timeout`.
pub(crate) async fn flush(node: &Follow, timeout: Duration) -> bool {
    let gathered = &node.gathered;
    let is_committed = || gathered.read().is_committed();
    if is_committed() {
        return true;
    }
    gathered.queued.notify();
    let committed = gathered.progressed.until(|| is_committed().then_some(()));
    matches!(select(committed, node.host.sleep(timeout)).await, Either::Left(_))
}

async fn drain(node: &Follow, kind: Kind) {
    let gathered = &node.gathered;
    let mut allowed_at = Moment::START;
    let mut due_at = Moment::START;
    loop {
        gathered.queued.until(|| gathered.read().queue(kind).has_next().then_some(())).await;
        // For widened changes, the second wait is always the longer one.
        pause(node, due_at, Gathered::is_urgent).await;
        pause(node, allowed_at, |_| false).await;
        let secret = *node.replica.state().secret();
        let now = node.host.now();
        let Batch { commands, changed_once } =
            gathered.update(|backlog| backlog.queue_mut(kind).take(&secret, now));
        allowed_at = now.plus(shortest_interval(node, kind, commands.len()));
        due_at = now.plus(USUAL_INTERVAL);
        let positions = join_all(commands.into_iter().map(|command| commit(node, command))).await;
        gathered.update(|backlog| backlog.queue_mut(kind).note_committed());
        gathered.progressed.notify();
        let position = positions.into_iter().flatten().max().unwrap_or_default();
        if is_applied_in_time(node, kind, position).await {
            gathered.update(|backlog| backlog.queue_mut(kind).note_applied(position, changed_once));
            gathered.progressed.notify();
        }
    }
}

/// The shortest time from the start of a batch with so many commands to that of the next.
fn shortest_interval(node: &Follow, kind: Kind, commands: usize) -> Duration {
    match kind {
        Kind::Exact => CHANGES_INTERVAL,
        Kind::Widened => {
            let edges = node.gathered.update(|backlog| backlog.edges(&node.replica.state()));
            let in_mesh = u32::try_from(edges * commands).unwrap_or(u32::MAX);
            (WIDENED_SPACING * in_mesh).clamp(WIDENED_INTERVAL_MIN, CHANGES_WIDENED_INTERVAL_MAX)
        }
    }
}

/// Sends `command` until the log has it. `None` if it was refused there: its distribution is gone.
async fn commit(node: &Follow, command: Command) -> Option<LogPosition> {
    let id = CommandId::of_change(node.host.dice());
    loop {
        match submit(node, id, command.clone(), Level::Committed, PURGE_WAIT).await {
            Ok(receipt) => return Some(receipt.progressed.position),
            Err(SubmitError::Refused(_)) => return None,
            Err(SubmitError::Unacceptable(_) | SubmitError::Unknown { .. }) => {
                node.host.sleep(RETRY).await;
            }
        }
    }
}

/// Waits until `position` is applied here. Gives up after a while, if another batch waits.
async fn is_applied_in_time(node: &Follow, kind: Kind, position: LogPosition) -> bool {
    let gathered = &node.gathered;
    let next_is_due = async {
        pause(node, node.host.now().plus(APPLY_TIMEOUT), |_| false).await;
        gathered.queued.until(|| gathered.read().queue(kind).has_next().then_some(())).await;
    };
    let (applied, next_is_due) = (pin!(node.replica.reach(position)), pin!(next_is_due));
    matches!(select(applied, next_is_due).await, Either::Left(_))
}

/// Waits until `end`, unless the node retires or `ends_early` holds.
async fn pause(node: &Follow, end: Moment, ends_early: fn(&Gathered) -> bool) {
    let gathered = &node.gathered;
    let left = node.left_until(end);
    if !left.is_zero() {
        let early = || (node.has_retired() || ends_early(gathered)).then_some(());
        select(gathered.queued.until(early), node.host.sleep(left)).await;
    }
}
