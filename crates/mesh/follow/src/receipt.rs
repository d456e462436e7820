//! Receipt: how far a committed command has come, as reported to the leader through the log tree.
//!
//! A command is `applied` when all listed nodes that seem alive have applied it. It is `fenced`
//! when no node that has not applied it can still serve what it covers. Gossip's opinion of who is
//! alive never counts for `fenced` (R11). With `stale-if-error`, that needs every member (R23).

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{Either, select};
use model::{Level, LogPosition, Moment, NodeName};
use wire::log::Progressed;

use crate::Follow;

/// How often the clock and the living nodes are checked while waiting.
const LOOK: Duration = Duration::from_millis(100);

/// The start of a receipt's times and counts.
#[derive(Clone, Copy)]
pub(crate) struct Began {
    /// When the leader received the command.
    pub(crate) at: Moment,
    /// Whether that is known. A process that has started since knows only when it read the entry.
    pub(crate) is_known: bool,
    /// How long the commit took.
    pub(crate) committed: Duration,
    /// The number of responses that all nodes had cut off by then.
    pub(crate) cut: u64,
}

impl Began {
    /// For a command that is in the log already: starts at its commit, if that is still known, or
    /// now.
    pub(crate) fn of(node: &Follow, position: LogPosition) -> Began {
        let (committed, _) = node.fence.times(position);
        let at = committed.unwrap_or(node.host.now());
        let is_known = node.when_applied(position).is_some();
        Began { at, is_known, committed: Duration::ZERO, cut: node.cut_by_all() }
    }
}

/// Waits until the command at `position` has reached `level`, `deadline` has passed, or this node
/// no longer leads.
pub(crate) async fn wait(
    node: &Follow,
    position: LogPosition,
    level: Level,
    began: Began,
    deadline: Moment,
) -> Progressed {
    node.look_for_fenced();
    loop {
        if has_come(node, position, level) {
            return write(node, position, began);
        }
        let left = node.left_until(deadline);
        if left == Duration::ZERO || !node.group.role().leads {
            return write(node, position, began);
        }
        let come = || has_come(node, position, level).then_some(());
        let signal = match level {
            Level::Committed | Level::Applied => &node.fence.changed,
            Level::Fenced => &node.fence.risen,
        };
        match select(signal.until(come), node.host.sleep(left.min(LOOK))).await {
            Either::Left(_) => {}
            Either::Right(_) => drop(node.look_for_fenced()),
        }
    }
}

fn has_come(node: &Follow, position: LogPosition, level: Level) -> bool {
    match level {
        Level::Committed => true,
        Level::Applied => behind(node, position).0.is_empty(),
        Level::Fenced => node.fence.fenced() >= position && node.holdouts(position).is_empty(),
    }
}

/// Nodes that have not applied `position`: those that seem alive, and those that do not.
fn behind(node: &Follow, position: LogPosition) -> (Vec<NodeName>, Vec<NodeName>) {
    let behind = node.behind(position);
    if behind.is_empty() {
        return (behind, Vec::new());
    }
    let peers = node.members.peers();
    let alive: BTreeSet<&NodeName> =
        peers.iter().filter(|peer| peer.alive).map(|peer| &peer.name).collect();
    behind.into_iter().partition(|name| alive.contains(name))
}

fn write(node: &Follow, position: LogPosition, began: Began) -> Progressed {
    let (mut pending, mut silent) = behind(node, position);
    let holdouts = node.holdouts(position);
    let fenced = node.fence.fenced() >= position && holdouts.is_empty();
    silent.extend(holdouts.into_iter().filter(|name| !pending.contains(name)));
    silent.sort();
    silent.dedup();
    let level = match (fenced, pending.is_empty()) {
        (true, _) => Level::Fenced,
        (false, true) => Level::Applied,
        (false, false) => Level::Committed,
    };
    let mut expired = Vec::new();
    if fenced {
        expired.append(&mut pending);
        expired.append(&mut silent);
        expired.sort();
    }
    let (_, fenced_at) = node.fence.times(position);
    let fenced_at = fenced_at.filter(|_| fenced && began.is_known);
    Progressed {
        position,
        level,
        committed_ms: millis(began.committed),
        // The fence may be noted before the proposer hears of the commit.
        fenced_ms: fenced_at.map(|at| millis(at.since(began.at).max(began.committed))),
        applied: node.applied_by(position, began.at),
        pending,
        silent,
        expired,
        cut: node.cut_by_all().saturating_sub(began.cut),
    }
}

pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
