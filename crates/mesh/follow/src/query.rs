//! Query: answers small questions from peers.
//!
//! Some are answered from what this node knows, others are forwarded to the leader.

use std::time::Duration;

use model::{Level, LogPosition, Moment};
use wire::exchange::Finding;
use wire::log::{Ask, Progressed, Told};

use crate::early_purge::Origin;
use crate::leader::{ANSWER_GRACE, HOPS_MAX, RETRY, toward_leader};
use crate::{Follow, confirm, early_purge, receipt};

/// The timeout for a question about the end of the log.
const CONFIRM: Duration = Duration::from_secs(2);
/// The longest time to wait for a receipt on behalf of a peer.
const REACH_MAX: Duration = Duration::from_secs(120);

/// Answers a peer's question.
pub async fn answer(node: &Follow, ask: Ask) -> Told {
    match ask {
        Ask::Confirm { hops } => {
            let deadline = node.host.now().plus(CONFIRM);
            let confirmed = confirm::confirm_within(node, deadline, hops).await;
            confirmed.map_or(Told::NoLeader, Told::Confirmed)
        }
        Ask::Reach { position, level, patience_ms, hops } => {
            let patience = Duration::from_millis(patience_ms).min(REACH_MAX);
            let deadline = node.host.now().plus(patience);
            reach_once(node, position, level, deadline, hops).await
        }
        Ask::Unused(never) => match never {},
        Ask::Tentative(entry) => {
            early_purge::hear(node, &entry, Origin::Above);
            Told::Heard
        }
        Ask::Sample(sample) => match wire::exchange::Sample::decode(&sample) {
            Ok(sample) => Told::Sampled(node.cache.judge(&sample)),
            Err(_) => Told::Sampled(Finding::Unknown),
        },
    }
}

/// Asks the leader how far the command at `position` has come. Waits until it has reached `level`,
/// or `patience` is over. Returns `None` if no leader could be asked.
pub async fn reach(
    node: &Follow,
    position: LogPosition,
    level: Level,
    patience: Duration,
) -> Option<Progressed> {
    let deadline = node.host.now().plus(patience);
    loop {
        let told = reach_once(node, position, level, deadline, HOPS_MAX).await;
        if let Told::Reached(progressed) = told {
            return Some(progressed);
        }
        let left = node.left_until(deadline);
        if left == Duration::ZERO {
            return None;
        }
        node.host.sleep(RETRY.min(left)).await;
    }
}

async fn reach_once(
    node: &Follow,
    position: LogPosition,
    level: Level,
    deadline: Moment,
    hops: u8,
) -> Told {
    if node.group.role().leads {
        let began = receipt::Began::of(node, position);
        return Told::Reached(receipt::wait(node, position, level, began, deadline).await);
    }
    let Some(hops) = hops.checked_sub(1) else { return Told::NoLeader };
    for target in toward_leader(node) {
        let left = node.left_until(deadline);
        let patience_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        let ask = Ask::Reach { position, level, patience_ms, hops };
        if let Ok(told @ Told::Reached(_)) = node.peers.ask(&target, ask, left + ANSWER_GRACE).await
        {
            return told;
        }
    }
    Told::NoLeader
}
