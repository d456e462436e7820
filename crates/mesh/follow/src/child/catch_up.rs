//! A node without a parent takes the log from any regional or shield that is further along. Its
//! roster may list only machines that were replaced while it was away.
//!
//! Such a source need not be above it in the log tree. So it asks for no lease, and acknowledges
//! nothing: with the present roster it finds a parent for that.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{Either, select};
use wire::log::Down;

use super::{SILENCE, TRANSFER_TIMEOUT, check_epoch, next_message, subscription};
use crate::{Follow, persist};

/// The pause between two sources.
const INTERVAL: Duration = Duration::from_secs(1);

/// Does so for as long as the node runs.
pub(super) async fn run(node: &Follow, has_parent: &AtomicBool) {
    for turn in 0..=usize::MAX {
        node.host.tick(INTERVAL).await;
        let is_lost = !has_parent.load(Ordering::Relaxed) && node.leased_state().is_none();
        // A node without any log has its seeds.
        if is_lost && node.replica.state().mesh().is_some() && !node.replica.is_halted() {
            take_from_one(node, turn).await;
        }
    }
}

/// Returns when the source has no more, or fails.
async fn take_from_one(node: &Follow, turn: usize) -> Option<()> {
    let opening = node.peers.follow_connected(turn, subscription(node));
    let Either::Left((channel, _)) = select(opening, node.host.sleep(SILENCE)).await else {
        return None;
    };
    let mut channel = channel.ok()?;
    let mut snapshot = Vec::new();
    let mut timeout = SILENCE;
    loop {
        let down = next_message(node, &mut channel.incoming, timeout).await?;
        check_epoch(node, &down).ok()?;
        timeout = match down {
            Down::Beat(head) if head <= node.replica.applied() => return Some(()),
            Down::Beat(_) => TRANSFER_TIMEOUT,
            Down::Entries { first, entries } => {
                persist::entries(node, first, &entries).await.ok()?;
                SILENCE
            }
            Down::Snapshot { part, last, .. } => {
                persist::snapshot_part(node, &mut snapshot, &part, last).await.ok()?;
                if last { SILENCE } else { TRANSFER_TIMEOUT }
            }
            Down::Grant(_) | Down::Tentative(_) => timeout,
        };
        // In a busy mesh, entries leave no pause for a heartbeat.
        if node.leased_state().is_some() {
            return Some(());
        }
    }
}
