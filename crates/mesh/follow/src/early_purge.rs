//! Early purges: purges are sent to all nodes while they are still on their way into the log (rule
//! R24).
//!
//! An edge tells its parent; a node above the edges tells all others there; each tells its
//! children. That is two hops between any two regions. Losing an early purge only costs time, since
//! the log has it too. So all queues here are bounded and drop what does not fit, and
//! acknowledgements ignore early purges.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use bytes::Bytes;
use control::{CommandId, Tentative};
use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::NodeName;
use parking_lot::{Mutex, MutexGuard};
use wire::log::{Ask, Entry};

use crate::encoding::decode_envelope;
use crate::{Follow, parents};

/// The number of commands kept for nodes that have not been told yet.
const PURGES_MAX: usize = 8_192;
/// The number of bytes of these commands.
const PURGES_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The number of commands in one message.
const BATCH_MAX: usize = 256;
/// The number of bytes in one message, unless a single command is larger.
const BATCH_BYTES: usize = 1024 * 1024;
/// The number of command ids remembered, so that no purge is sent in circles.
const SEEN_MAX: usize = 16_384;
/// The timeout for a node to confirm a message.
const PATIENCE: Duration = Duration::from_secs(2);

/// Where a purge came from, which decides who is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From this node or one below it: everybody is told.
    Below,
    /// From above or across: only children are told.
    Above,
}

struct Purge {
    command: Bytes,
    origin: Origin,
}

#[derive(Default)]
struct Queue {
    /// The sequence number of the first purge in the queue.
    first: u64,
    purges: VecDeque<Purge>,
    bytes: usize,
    seen: BTreeSet<CommandId>,
    order: VecDeque<CommandId>,
}

/// The early purges that this node has heard of, and a queue of those to be sent on.
#[derive(Default)]
pub(crate) struct EarlyPurges {
    queue: Mutex<Queue>,
    heard: ArcSwap<Tentative>,
}

impl EarlyPurges {
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock()
    }

    /// The early purges that this node has heard of.
    pub(crate) fn heard(&self) -> Guard<Arc<Tentative>> {
        self.heard.load()
    }

    /// The sequence number of the next purge.
    pub(crate) fn next(&self) -> u64 {
        let queue = self.lock();
        queue.first + queue.purges.len() as u64
    }

    /// Returns the purges from number `from` on as an encoded entry, if there are any, and the
    /// number to continue from. Skips those of another origin than `only`.
    pub(crate) fn since(&self, from: u64, only: Option<Origin>) -> (Option<Bytes>, u64) {
        let queue = self.lock();
        let skip = usize::try_from(from.saturating_sub(queue.first)).unwrap_or(usize::MAX);
        let mut next = from.max(queue.first);
        let (mut commands, mut bytes) = (Vec::new(), 0);
        for purge in queue.purges.iter().skip(skip) {
            let wanted = only.is_none_or(|only| purge.origin == only);
            let full = commands.len() >= BATCH_MAX || bytes + purge.command.len() > BATCH_BYTES;
            if wanted && full && !commands.is_empty() {
                break;
            }
            next += 1;
            if wanted {
                bytes += purge.command.len();
                commands.push(purge.command.clone());
            }
        }
        ((!commands.is_empty()).then(|| Entry(commands).encode()), next)
    }
}

impl Queue {
    /// Remembers `id`, and returns whether it is new.
    fn is_news(&mut self, id: CommandId) -> bool {
        let news = self.seen.insert(id);
        if news {
            self.order.push_back(id);
        }
        if self.order.len() > SEEN_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.seen.remove(&oldest);
        }
        news
    }

    fn push(&mut self, purge: Purge) {
        self.bytes += purge.command.len();
        self.purges.push_back(purge);
        while self.purges.len() > PURGES_MAX || self.bytes > PURGES_BYTES_MAX {
            let Some(oldest) = self.purges.pop_front() else { break };
            self.bytes -= oldest.command.len();
            self.first += 1;
        }
    }
}

/// Notes the purges among the encoded commands of `entry`, if they are new.
pub(crate) fn hear(node: &Follow, entry: &[u8], origin: Origin) {
    let Ok(Entry(commands)) = Entry::decode(entry) else { return };
    for command in commands {
        hear_one(node, command, origin);
    }
}

/// Notes one encoded command, if it is a new purge.
pub(crate) fn hear_one(node: &Follow, command: Bytes, origin: Origin) {
    let Ok(read) = decode_envelope(&command) else { return };
    let Some(purge) = read.command.as_purge().cloned() else { return };
    if read.id.is_of_change() {
        // These come all the time, and every hit would have to look at them.
        return;
    }
    let mut queue = node.early_purges.lock();
    let known = node.replica.state().outcome(&read.id).is_some();
    if known || !queue.is_news(read.id) {
        return;
    }
    let mut heard = Tentative::clone(&node.early_purges.heard.load());
    heard.note(node.replica.state().secret(), &purge, node.host.now());
    node.early_purges.heard.store(Arc::new(heard));
    queue.push(Purge { command, origin });
    drop(queue);
    node.fence.changed.notify();
}

/// Sends early purges to the other nodes above the edges, one message at a time to each, for as
/// long as the node runs.
pub(crate) async fn tell_across(node: &Follow) {
    let mut told: BTreeMap<NodeName, u64> = BTreeMap::new();
    let mut busy: BTreeSet<NodeName> = BTreeSet::new();
    let mut telling = FuturesUnordered::new();
    let mut seen = node.early_purges.next();
    loop {
        let news = || (node.early_purges.next() > seen).then_some(());
        match select(node.fence.changed.until(news), telling.next()).await {
            Either::Left(_) => {}
            Either::Right((Some(name), _)) => drop(busy.remove(&name)),
            // No message is on its way, so only wait for new purges.
            Either::Right((None, waiting)) => waiting.await,
        }
        let peers = node.members.peers();
        let targets = parents::middle(&node.name, node.group.role(), &peers);
        told.retain(|name, _| targets.contains(name));
        for name in targets.iter().filter(|name| !busy.contains(*name)).cloned().collect::<Vec<_>>()
        {
            let cursor = told.entry(name.clone()).or_insert(seen);
            let (entry, next) = node.early_purges.since(*cursor, Some(Origin::Below));
            *cursor = next;
            let Some(entry) = entry else { continue };
            busy.insert(name.clone());
            let asked = node.peers.ask(&name, Ask::Tentative(entry), PATIENCE);
            telling.push(asked.map(|_| name));
        }
        seen = node.early_purges.next();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn purge(origin: Origin) -> Purge {
        Purge { command: Bytes::from_static(b"c"), origin }
    }

    fn count(told: Option<Bytes>) -> usize {
        told.map_or(0, |entry| Entry::decode(&entry).unwrap().0.len())
    }

    #[test]
    fn children_are_told_everything_and_others_what_began_here() {
        let purges = EarlyPurges::default();
        let start = purges.next();
        purges.lock().push(purge(Origin::Below));
        purges.lock().push(purge(Origin::Above));
        let (told, next) = purges.since(start, None);
        assert_eq!((count(told), next), (2, 2));
        let (told, next) = purges.since(start, Some(Origin::Below));
        assert_eq!((count(told), next), (1, 2));
        assert_eq!(count(purges.since(next, None).0), 0);
    }

    #[test]
    fn who_is_told_late_misses_what_was_dropped_and_nothing_else() {
        let purges = EarlyPurges::default();
        (0..PURGES_MAX + 10).for_each(|_| purges.lock().push(purge(Origin::Below)));
        assert_eq!(purges.lock().purges.len(), PURGES_MAX);
        let (told, next) = purges.since(0, None);
        assert_eq!((count(told), next), (BATCH_MAX, 10 + BATCH_MAX as u64));
    }

    #[test]
    fn a_purge_is_news_once() {
        let mut queue = Queue::default();
        assert!(queue.is_news(CommandId(1)));
        assert!(!queue.is_news(CommandId(1)));
        (2..=SEEN_MAX as u128 + 1).for_each(|id| assert!(queue.is_news(CommandId(id))));
        assert!(queue.is_news(CommandId(1)), "forgotten by then");
    }
}
