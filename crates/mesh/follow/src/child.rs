//! Spread, the child's side: a node follows the best parent available, applies the entries it
//! sends, takes its leases and acknowledges. If the parent falls silent, the node tries the next
//! one.
//!
//! After changing to a better parent, the node acknowledges to the former one until its lease comes
//! from the new parent. Then it releases the former one (R12).

mod catch_up;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Either, join, select};
use futures_util::stream::{BoxStream, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};
use model::{LogPosition, NodeName};
use wire::log::{Down, Subscribe};

use crate::acknowledge::{self, Outgoing};
use crate::apply::ApplyError;
use crate::early_purge::Origin;
use crate::ports::{Channel, Disconnected};
use crate::run_while::run_while;
use crate::{Follow, early_purge, parents, persist};

/// A parent that has sent nothing for this long is given up.
const SILENCE: Duration = Duration::from_millis(1_750);
/// The same while it is known to have more: a large frame may be on its way.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two tries when no parent is available.
const RETRY: Duration = Duration::from_millis(100);
/// The same while this node leads and applies nothing.
const LEADER_RETRY: Duration = Duration::from_secs(1);
/// How often the choice of parent is checked while following one.
const RECONSIDER: Duration = Duration::from_secs(2);
/// How long a node may wait for its disk before it leaves its parent.
const STORE_TIMEOUT: Duration = Duration::from_secs(7);
/// How many checks in a row must find a better parent before the present one is left.
const SECOND_BEST_MAX: u32 = 5;
/// The number of former parents that are acknowledged to at the same time.
const FORMER_MAX: usize = 4;

type Incoming = BoxStream<'static, Result<Bytes, Disconnected>>;

/// Why following one parent ended.
enum Parted {
    /// There is a better parent, or none is needed any more. The stream still works.
    Better(Outgoing, Incoming),
    /// The connection ended or fell silent, or the parent sent something that cannot be applied.
    Lost,
}

/// Follows the best parent, for as long as the node runs.
pub(crate) async fn follow(node: &Follow) {
    let has_parent = AtomicBool::new(false);
    join(follow_parents(node, &has_parent), catch_up::run(node, &has_parent)).await;
}

async fn follow_parents(node: &Follow, has_parent: &AtomicBool) {
    let mut avoid: Vec<NodeName> = Vec::new();
    let mut former: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
    loop {
        let parents = candidates(node);
        let next = parents.iter().find(|parent| !avoid.contains(parent)).cloned();
        let Some(parent) = next else {
            avoid.clear();
            run_while(pause(node).boxed(), &mut former).await;
            continue;
        };
        match run_while(follow_one(node, &parent, has_parent).boxed(), &mut former).await {
            Parted::Lost => avoid.push(parent),
            Parted::Better(outgoing, incoming) => {
                avoid.clear();
                if former.len() < FORMER_MAX {
                    let leaving = acknowledge::until_left(node, parent, outgoing);
                    let both =
                        async { drop(select(leaving.boxed(), drain(incoming).boxed()).await) };
                    former.push(both.boxed());
                }
            }
        }
    }
}

/// Waits until a parent may be available. A leader needs none, and one that has been replaced
/// notices that with the next entry at the latest.
async fn pause(node: &Follow) {
    let seen = node.replica.applied();
    let has_applied = || (node.replica.applied() != seen).then_some(());
    while node.group.role().leads && has_applied().is_none() {
        select(node.replica.changed().until(has_applied), node.host.tick(LEADER_RETRY)).await;
    }
    node.host.sleep(RETRY).await;
}

async fn drain(mut incoming: Incoming) {
    while let Some(Ok(_)) = incoming.next().await {}
}

/// The parents chosen from the roster and the seeds. None if this node has stopped at an entry that
/// it cannot read: every parent would send the same one again.
fn candidates(node: &Follow) -> Vec<NodeName> {
    if node.replica.is_halted() {
        return Vec::new();
    }
    let peers = crate::last_release::without_halted(node.members.peers(), &node.replica.state());
    parents::choose(&node.name, node.group.role(), &peers, node.seeds())
}

async fn follow_one(node: &Follow, parent: &NodeName, has_parent: &AtomicBool) -> Parted {
    let opening = node.peers.follow(parent, subscription(node));
    let channel = match select(opening, node.host.sleep(SILENCE)).await {
        Either::Left((Ok(channel), _)) => channel,
        Either::Left((Err(_), _)) | Either::Right(_) => return Parted::Lost,
    };
    let Channel { mut outgoing, mut incoming } = channel;
    has_parent.store(true, Ordering::Relaxed);
    let mut down = take(node, parent, &mut incoming).boxed();
    let reason = {
        let up = std::pin::pin!(acknowledge::upward(node, &mut outgoing));
        let watch = std::pin::pin!(reconsider(node, parent));
        match select(select(&mut down, up), watch).await {
            Either::Left(_) => None,
            Either::Right((reason, _)) => Some(reason),
        }
    };
    has_parent.store(false, Ordering::Relaxed);
    match reason {
        None => Parted::Lost,
        Some(Reason::OtherParent) => {
            drop(down);
            Parted::Better(outgoing, incoming)
        }
        Some(Reason::Disk) => {
            // The parent stops sending leases, for whose end each purge would wait.
            drop(outgoing);
            down.await;
            Parted::Lost
        }
    }
}

/// Why a node leaves a parent that works.
enum Reason {
    OtherParent,
    /// It has waited for seconds to store a change, and applies nothing meanwhile.
    Disk,
}

/// Returns when the parent should no longer be followed, or when a better one has been available
/// for some time. So after a failure, the log soon flows through nearby regionals again.
async fn reconsider(node: &Follow, parent: &NodeName) -> Reason {
    let mut second_best = 0;
    while second_best < SECOND_BEST_MAX {
        node.host.sleep(RECONSIDER).await;
        if node.storing_since.lock().is_some_and(|it| node.host.now().since(it) >= STORE_TIMEOUT) {
            return Reason::Disk;
        }
        let parents = candidates(node);
        match parents.iter().position(|candidate| candidate == parent) {
            None => break,
            Some(0) => second_best = 0,
            Some(_) => second_best += 1,
        }
    }
    Reason::OtherParent
}

/// Handles the parent's messages until it falls silent or sends something invalid.
async fn take(node: &Follow, parent: &NodeName, incoming: &mut Incoming) {
    let mut snapshot: Vec<u8> = Vec::new();
    let mut timeout = SILENCE;
    node.storing_since.lock().take();
    while let Some(down) = next_message(node, incoming, timeout).await {
        let head = spoken_of(&down);
        if take_one(node, parent, down, &mut snapshot).await.is_err() {
            return;
        }
        timeout = if head > Some(node.replica.applied()) { TRANSFER_TIMEOUT } else { SILENCE };
    }
}

fn subscription(node: &Follow) -> Subscribe {
    Subscribe { applied: node.replica.applied(), incarnation: node.incarnation }
}

/// None if the stream ends, is silent for `timeout`, or has a frame that cannot be decoded.
async fn next_message(node: &Follow, incoming: &mut Incoming, timeout: Duration) -> Option<Down> {
    match select(incoming.next(), node.host.sleep(timeout)).await {
        Either::Left((frame, _)) => Down::decode(&frame?.ok()?).ok(),
        Either::Right(_) => None,
    }
}

async fn take_one(
    node: &Follow,
    parent: &NodeName,
    down: Down,
    snapshot: &mut Vec<u8>,
) -> Result<(), ApplyError> {
    check_epoch(node, &down)?;
    match down {
        Down::Beat(applied) => node.confirm.hear(applied),
        Down::Grant(grant) => {
            node.confirm.hear(grant.applied);
            node.fence.take(parent, grant, node.replica.applied());
        }
        Down::Tentative(entry) => early_purge::hear(node, &entry, Origin::Above),
        Down::Entries { first, entries } => {
            persist::entries(node, first, &entries).await?;
            let last = first.index() + entries.len() as u64;
            node.confirm.hear(LogPosition::new(first.epoch(), last.saturating_sub(1)));
        }
        Down::Snapshot { position, part, last } => {
            persist::snapshot_part(node, snapshot, &part, last).await?;
            if last {
                node.confirm.hear(position);
            }
        }
    }
    Ok(())
}

/// Notes the epoch of `down`, and refuses one that has ended.
fn check_epoch(node: &Follow, down: &Down) -> Result<(), ApplyError> {
    let Some(position) = spoken_of(down) else { return Ok(()) };
    node.hear_of(position);
    let given = position.epoch();
    let present = node.replica.epoch();
    if given < present { Err(ApplyError::Outranked { given, present }) } else { Ok(()) }
}

/// The log position that the parent mentions.
fn spoken_of(down: &Down) -> Option<LogPosition> {
    match down {
        Down::Beat(position)
        | Down::Entries { first: position, .. }
        | Down::Snapshot { position, .. } => Some(*position),
        Down::Grant(grant) => Some(grant.through),
        Down::Tentative(_) => None,
    }
}
