//! Acknowledge: what a node sends to its parent in the log tree.
//!
//! An acknowledgement is binding: it is the lowest position that this node and all nodes holding a
//! lease from it have applied (R12). The news sent with it is only used for receipts.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use control::Holder;
use control::lease::wait_for;
use futures_util::SinkExt;
use futures_util::future::{Either, select};
use model::{LogPosition, NodeName};
use wire::log::{News, Up};

use crate::early_purge::Origin;
use crate::ports::Disconnected;
use crate::spread::BEAT;
use crate::{Follow, parents};

/// The sending half of a stream to a parent.
pub(crate) type Outgoing =
    std::pin::Pin<Box<dyn futures_util::Sink<Bytes, Error = Disconnected> + Send>>;

/// How long a stream stays open after its last message: dropping it resets it, and what the parent
/// has not received by then is lost.
const LAST_WORD: Duration = Duration::from_secs(1);
/// The number of requests for a new lease in the length of one lease.
const ASKS_PER_LEASE: u32 = 10;

/// What was already sent to one parent.
#[derive(Default)]
struct Told {
    through: LogPosition,
    news: BTreeMap<Holder, (LogPosition, u64)>,
}

impl Told {
    /// The next acknowledgement, if there is anything new.
    fn missing(&self, node: &Follow) -> Option<Up> {
        let through = node.acknowledged();
        let is_new = |one: &News| self.news.get(&process(one)) != Some(&(one.applied, one.cut));
        let news: Vec<News> = node.news().filter(is_new).collect();
        (through > self.through || !news.is_empty()).then_some(Up::Acknowledge { through, news })
    }

    fn note(&mut self, up: &Up) {
        if let Up::Acknowledge { through, news } = up {
            self.through = *through;
            self.news.extend(news.iter().map(|one| (process(one), (one.applied, one.cut))));
        }
    }
}

/// The process that the news is about.
fn process(news: &News) -> Holder {
    Holder { node: news.node.clone(), incarnation: news.incarnation }
}

/// Sends acknowledgements, early purges and requests for leases to the parent, until the connection
/// ends.
pub(crate) async fn upward(node: &Follow, outgoing: &mut Outgoing) {
    let mut told = Told::default();
    let mut told_early = node.early_purges.next();
    let mut ask_at = node.host.now();
    loop {
        if let Some(up) = told.missing(node) {
            told.note(&up);
            if outgoing.send(up.encode()).await.is_err() {
                return;
            }
        }
        let now = node.host.now();
        if now >= ask_at && !node.has_retired() {
            ask_at = now.plus(node.replica.state().lease() / ASKS_PER_LEASE);
            let ask = Up::Ask(node.fence.ask(now));
            if outgoing.send(ask.encode()).await.is_err() {
                return;
            }
        }
        let (entry, next) = node.early_purges.since(told_early, Some(Origin::Below));
        told_early = next;
        // The roster is only read if there is an entry to send.
        let is_edge = || !parents::is_middle(&node.name, node.group.role(), &node.members.peers());
        if let Some(entry) = entry.filter(|_| is_edge())
            && outgoing.send(Up::Tentative(entry).encode()).await.is_err()
        {
            return;
        }
        if node.has_retired() {
            // The parent must not be released while a child holds a lease from this node, which
            // depends on the parent's (R12).
            let release = Up::Release(node.fence.last_asked());
            if node.fence.feeds_nobody(node.host.now())
                && outgoing.send(release.encode()).await.is_err()
            {
                return;
            }
            return std::future::pending().await;
        }
        let left = ask_at.since(node.host.now()).min(BEAT);
        wait_for_news(node, &told, told_early, left).await;
    }
}

async fn wait_for_news(node: &Follow, told: &Told, told_early: u64, time: Duration) {
    let news = || {
        let more = node.early_purges.next() > told_early || node.has_retired();
        (more || told.missing(node).is_some()).then_some(())
    };
    let either = select(node.fence.changed.until(news), node.replica.changed().until(news));
    match select(either, node.host.sleep(time)).await {
        Either::Left(_) | Either::Right(_) => {}
    }
}

/// Continues to acknowledge to a former parent until neither this node nor any below it depends on
/// a lease from it. Then releases the parent from all leases requested so far.
pub(crate) async fn until_left(node: &Follow, parent: NodeName, mut outgoing: Outgoing) {
    let asked = node.fence.last_asked();
    let deadline = node.host.now().plus(wait_for(node.replica.state().lease()));
    let mut told = Told::default();
    let has_left = || node.fence.has_left(&parent, node.acknowledged());
    while !has_left() && node.host.now() < deadline {
        if let Some(up) = told.missing(node) {
            told.note(&up);
            if outgoing.send(up.encode()).await.is_err() {
                return;
            }
        }
        let news = || (told.missing(node).is_some() || has_left()).then_some(());
        let either = select(node.fence.changed.until(news), node.replica.changed().until(news));
        select(either, node.host.sleep(BEAT)).await;
    }
    if has_left() && outgoing.send(Up::Release(asked).encode()).await.is_ok() {
        node.host.sleep(LAST_WORD).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures_util::{FutureExt, sink};
    use parking_lot::Mutex;

    use super::*;
    use crate::tests::quiet;

    #[test]
    fn the_word_that_sets_a_parent_free_is_not_lost_with_its_stream() {
        let (node, said) = (quiet(), Arc::new(Mutex::new(Vec::new())));
        let outgoing = sink::unfold(said.clone(), |said, frame: Bytes| async move {
            said.lock().push(frame);
            Ok::<_, Disconnected>(said)
        });
        let parent = "parent".parse().unwrap();
        let mut leaving = until_left(&node, parent, Box::pin(outgoing)).boxed();
        for _ in 0..3 {
            assert!((&mut leaving).now_or_never().is_none(), "the stream is held");
        }
        assert_eq!(said.lock().as_slice(), [Up::Release(0).encode()]);
    }
}
