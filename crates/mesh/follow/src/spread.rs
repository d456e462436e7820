//! Spread, the parent's side: a node sends entries to its children as soon as they are applied
//! here, then leases, and receives their acknowledgements.
//!
//! A lease is granted only after everything applied here has been sent to the child (R7). A child
//! that is too far behind gets a snapshot in parts. A slow child costs no memory but its position.

use std::time::Duration;

use bytes::Bytes;
use control::Holder;
use futures_util::future::{Either, select};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, SinkExt, StreamExt};
use model::{LogPosition, NodeName};
use parking_lot::Mutex;
use wire::log::{Down, Subscribe, Up};

use crate::apply::Needs;
use crate::early_purge::Origin;
use crate::ports::{Channel, Disconnected};
use crate::{Follow, early_purge};

/// How often a parent without news sends a heartbeat, by which its children know that it is alive.
pub(crate) const BEAT: Duration = Duration::from_millis(500);
/// The number of snapshot bytes in one frame.
const PART_BYTES: usize = 1024 * 1024;
/// A heartbeat announces a frame of more bytes, so that the child waits for it on a slow link.
const ANNOUNCED_BYTES: usize = 16 * 1024;

type Outgoing = std::pin::Pin<Box<dyn futures_util::Sink<Bytes, Error = Disconnected> + Send>>;

/// A child of this node: the process at the other end of one stream.
struct Child<'a> {
    node: &'a Follow,
    holder: Holder,
    /// The number of the last lease request that is not yet answered.
    asked: Mutex<Option<u64>>,
}

impl Child<'_> {
    fn asked(&self) -> parking_lot::MutexGuard<'_, Option<u64>> {
        self.asked.lock()
    }

    /// Whether the child asked for a lease, and this node has one to grant from.
    fn waits_for_a_lease(&self) -> bool {
        let valid = self.node.fence.valid_until();
        self.asked().is_some() && valid.is_some_and(|until| until > self.node.host.now())
    }

    /// Grants the lease that was asked for. Everything up to `sent` has been sent.
    fn grant(&self, sent: LogPosition) -> Option<Down> {
        let asked = self.asked().take()?;
        let now = self.node.host.now();
        let grant = self.node.fence.grant(&self.holder, asked, sent, now);
        if grant.is_none() {
            self.asked().get_or_insert(asked);
        }
        grant.map(Down::Grant)
    }
}

/// Sends the log to the child `name` until either side ends the connection.
pub async fn feed(node: &Follow, name: NodeName, channel: Channel) {
    let Channel { outgoing, mut incoming } = channel;
    let first = match select(incoming.next(), node.host.sleep(BEAT * 10)).await {
        Either::Left((Some(Ok(frame)), _)) => frame,
        Either::Left(_) | Either::Right(_) => return,
    };
    let Ok(Subscribe { applied, incarnation }) = Subscribe::decode(&first) else { return };
    node.hear_of(applied);
    let holder = Holder { node: name, incarnation };
    let child = Child { node, holder, asked: Mutex::default() };
    let down = std::pin::pin!(send_down(&child, outgoing, applied).fuse());
    let up = std::pin::pin!(hear(&child, incoming).fuse());
    if let Either::Left((_, up)) = select(down, up).await {
        // The child has stopped reading. Its last messages still count, since they may release this
        // node from its leases.
        select(up, node.host.sleep(BEAT)).await;
    }
}

async fn send_down(
    child: &Child<'_>,
    mut outgoing: Outgoing,
    mut sent: LogPosition,
) -> Result<(), Disconnected> {
    let node = child.node;
    let mut told = node.early_purges.next();
    loop {
        if let (Some(entry), next) = node.early_purges.since(told, None) {
            told = next;
            outgoing.send(Down::Tentative(entry).encode()).await?;
        }
        let applied = node.replica.applied();
        match node.replica.needs(sent) {
            Needs::Snapshot => {
                sent = send_snapshot(node, &mut outgoing).await?;
                continue;
            }
            Needs::Entries { first, entries } => {
                let last = first.index() + entries.len() as u64 - 1;
                // A child that has lost its log must not serve with the configurations of the past.
                if sent == LogPosition::ZERO && last < applied.index() {
                    sent = send_snapshot(node, &mut outgoing).await?;
                    continue;
                }
                sent = LogPosition::new(first.epoch(), last);
                let frame = Down::Entries { first, entries }.encode();
                if frame.len() > ANNOUNCED_BYTES {
                    outgoing.send(Down::Beat(node.replica.applied()).encode()).await?;
                }
                outgoing.send(frame).await?;
                continue;
            }
            Needs::Nothing => {}
        }
        if let Some(grant) = child.grant(sent) {
            outgoing.send(grant.encode()).await?;
        }
        let news = || {
            let more = node.replica.applied() > sent || node.early_purges.next() > told;
            (more || child.waits_for_a_lease()).then_some(())
        };
        let either = select(node.replica.changed().until(news), node.fence.changed.until(news));
        if let Either::Right(_) = select(either, node.host.sleep(BEAT)).await {
            outgoing.send(Down::Beat(node.replica.applied()).encode()).await?;
        }
    }
}

async fn send_snapshot(
    node: &Follow,
    outgoing: &mut Outgoing,
) -> Result<LogPosition, Disconnected> {
    outgoing.send(Down::Beat(node.replica.applied()).encode()).await?;
    let (position, snapshot) = node.replica.snapshot();
    let parts = snapshot.len().div_ceil(PART_BYTES);
    for at in 0..parts {
        let end = snapshot.len().min((at + 1) * PART_BYTES);
        let part = snapshot.slice(at * PART_BYTES..end);
        let down = Down::Snapshot { position, part, last: at + 1 == parts };
        outgoing.send(down.encode()).await?;
    }
    Ok(position)
}

async fn hear(child: &Child<'_>, mut incoming: BoxStream<'static, Result<Bytes, Disconnected>>) {
    let node = child.node;
    while let Some(Ok(frame)) = incoming.next().await {
        match Up::decode(&frame) {
            Ok(Up::Acknowledge { through, news }) => node.hear(&child.holder, through, news),
            Ok(Up::Ask(number)) => {
                *child.asked() = Some(number);
                node.fence.changed.notify();
            }
            Ok(Up::Release(asked)) => {
                // Leases that the child has released must not be granted afterwards.
                child.asked().take_if(|waiting| *waiting <= asked);
                node.fence.release(&child.holder, asked);
            }
            Ok(Up::Tentative(entry)) => early_purge::hear(node, &entry, Origin::Below),
            Err(_) => break,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{sink, stream};
    use model::Moment;

    use super::*;
    use crate::tests::{NOW, quiet};

    /// What a node with a lease may acknowledge after it applied nine entries and a child sent all
    /// these messages at once.
    fn acknowledged_after(said: &[Up]) -> LogPosition {
        let node = quiet();
        let (lease, now) = (Duration::from_secs(10), Moment::at(NOW));
        node.fence.mint(1, LogPosition::ZERO, now, lease);
        let subscribe = Subscribe { applied: LogPosition::ZERO, incarnation: 7 };
        let frames = [subscribe.encode()].into_iter().chain(said.iter().map(Up::encode));
        let frames: Vec<_> = frames.map(Ok).collect();
        let channel = Channel {
            outgoing: Box::pin(sink::drain().sink_map_err(|never| match never {})),
            incoming: stream::iter(frames).chain(stream::pending()).boxed(),
        };
        let mut feeding = feed(&node, "child".parse().unwrap(), channel).boxed();
        for _ in 0..5 {
            assert!((&mut feeding).now_or_never().is_none());
        }
        node.fence.acknowledged(LogPosition::new(0, 9), now)
    }

    #[test]
    fn who_was_set_free_is_granted_nothing_that_it_had_asked_for() {
        let nine = LogPosition::new(0, 9);
        assert_eq!(acknowledged_after(&[]), nine);
        assert_eq!(acknowledged_after(&[Up::Ask(1)]), LogPosition::ZERO, "it holds a lease");
        assert_eq!(acknowledged_after(&[Up::Ask(1), Up::Release(1)]), nine);
        assert_eq!(acknowledged_after(&[Up::Release(1), Up::Ask(2)]), LogPosition::ZERO);
    }
}
