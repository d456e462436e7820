//! The order of eviction: S3-FIFO (Yang et al., SOSP 2023), which keeps popular objects during a
//! scan of others.
//!
//! A new value waits in a small queue. If it is not requested there, it is evicted and leaves a
//! ghost. Values that were requested, or whose ghost is still there, go to the main queue, and stay
//! for as long as they are requested in each round. A hit changes no queue.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use model::CacheKey;

use crate::memory::{Weigh, weigh};
use crate::table::Table;

/// The small queue has the budget divided by this.
const SMALL_SHARE: u64 = 10;
/// The rounds in the main queue that requests can earn.
const USES_MAX: u8 = 3;

/// A value in the table.
pub(super) struct Kept<V> {
    pub(super) key: CacheKey,
    pub(super) value: Arc<V>,
    uses: AtomicU8,
    queue: Queue,
    serial: u32,
}

#[derive(Clone, Copy)]
enum Queue {
    Small,
    Main,
}

/// A place in a queue. It is void once its value was replaced or removed.
struct Ticket {
    print: u64,
    serial: u32,
}

/// The queues for some of the keys of a table, which only they change.
#[derive(Default)]
pub(super) struct Queues {
    tickets: [VecDeque<Ticket>; 2],
    bytes: [u64; 2],
    len: usize,
    serial: u32,
    /// Half of the print of evicted values; each overwrites an earlier one.
    ghosts: Vec<u32>,
}

impl<V> Kept<V> {
    /// Notes a request. It writes nothing if the value is popular already.
    pub(super) fn note_use(&self) {
        let uses = self.uses.load(Relaxed);
        if uses < USES_MAX {
            self.uses.store(uses + 1, Relaxed);
        }
    }
}

impl Queues {
    /// Bytes of all values.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.iter().sum()
    }

    /// Stores `value`, which must fit into `budget`. Returns the value that it replaces, and whose
    /// popularity it takes over, and those that were evicted for it.
    pub(super) fn insert<V: Weigh>(
        &mut self,
        table: &Table<Kept<V>>,
        (key, value): (CacheKey, Arc<V>),
        budget: u64,
    ) -> (Option<Arc<V>>, Vec<Arc<V>>) {
        self.serial = self.serial.wrapping_add(1);
        let (print, serial, bytes) = (key.ring_point(), self.serial, weigh(&*value));
        let has_ghost = *self.ghost(print) == print as u32;
        let first = if has_ghost { Queue::Main } else { Queue::Small };
        let (queue, old) = table.update(print, |slot| {
            let earned = slot.as_ref().map(|old| (old.queue, old.uses.load(Relaxed)));
            let (queue, uses) = earned.unwrap_or((first, 0));
            (queue, slot.replace(Kept { key, value, uses: uses.into(), queue, serial }))
        });
        let replaced = old.map(|old| self.release(old));
        let evicted = self.shrink(table, budget - bytes);
        self.drop_void(table);
        self.tickets[queue as usize].push_back(Ticket { print, serial });
        self.bytes[queue as usize] += bytes;
        self.len += 1;
        (replaced, evicted)
    }

    /// Evicts values until the rest fit into `budget`.
    pub(super) fn shrink<V: Weigh>(&mut self, table: &Table<Kept<V>>, budget: u64) -> Vec<Arc<V>> {
        let mut evicted = Vec::new();
        while self.bytes() > budget {
            evicted.extend(self.turn(table, budget));
        }
        evicted
    }

    /// Stops counting a value that was taken out of the table.
    pub(super) fn release<V: Weigh>(&mut self, kept: Kept<V>) -> Arc<V> {
        self.bytes[kept.queue as usize] -= weigh(&*kept.value);
        self.len -= 1;
        kept.value
    }

    /// Evicts the value whose turn it is, or gives it another round.
    fn turn<V: Weigh>(&mut self, table: &Table<Kept<V>>, budget: u64) -> Option<Arc<V>> {
        let [small, main] = self.bytes;
        let from =
            if small > budget / SMALL_SHARE || main == 0 { Queue::Small } else { Queue::Main };
        let ticket = self.tickets[from as usize].pop_front().expect("each value has a ticket");
        let print = ticket.print;
        let evicted = table.update(print, |slot| {
            let kept = slot.as_mut().filter(|kept| kept.serial == ticket.serial)?;
            match (kept.uses.get_mut(), from) {
                (0, _) => return slot.take(),
                (uses, Queue::Main) => *uses -= 1,
                (_, Queue::Small) => {
                    let bytes = weigh(&*kept.value);
                    (kept.queue, self.bytes) = (Queue::Main, [small - bytes, main + bytes]);
                }
            }
            self.tickets[Queue::Main as usize].push_back(ticket);
            None
        })?;
        if let Queue::Small = from {
            *self.ghost(print) = print as u32;
        }
        Some(self.release(evicted))
    }

    /// Looks for void tickets while most are: in a cache that is not full, their turn never comes.
    fn drop_void<V>(&mut self, table: &Table<Kept<V>>) {
        for tickets in &mut self.tickets {
            for _ in 0..tickets.len().saturating_sub(2 * self.len).min(4) {
                let is_valid = |ticket: &Ticket| {
                    table.get(ticket.print, |kept| Some(kept.serial)) == Some(ticket.serial)
                };
                let valid = tickets.pop_front().filter(is_valid);
                tickets.extend(valid);
            }
        }
    }

    /// The place for the ghost of `print`. There are about as many as values.
    fn ghost(&mut self, print: u64) -> &mut u32 {
        let wanted = self.len + 16;
        if !(wanted * 3 / 4..wanted * 2).contains(&self.ghosts.len()) {
            self.ghosts = vec![0; wanted];
        }
        let at = (print >> 32) as usize % self.ghosts.len();
        &mut self.ghosts[at]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Weigh for () {
        fn weight(&self) -> u64 {
            0
        }
    }

    fn entry(id: u64) -> (CacheKey, Arc<()>) {
        (CacheKey::of(&[&id.to_le_bytes()]), Arc::new(()))
    }

    #[test]
    fn values_that_are_replaced_again_and_again_leave_few_tickets() {
        let (table, mut queues) = (Table::default(), Queues::default());
        for id in (0..100).chain((0..10).cycle().take(5_000)) {
            queues.insert(&table, entry(id), u64::MAX);
            assert!(queues.tickets.iter().map(VecDeque::len).sum::<usize>() <= 300);
        }
    }

    #[test]
    fn a_value_that_comes_back_soon_outlasts_a_scan() {
        let (table, mut queues) = (Table::default(), Queues::default());
        for id in (0..=100).chain([0]).chain(200..500) {
            queues.insert(&table, entry(id), 100 * weigh(&()));
        }
        let has = |id| table.get(entry(id).0.ring_point(), |_| Some(())).is_some();
        assert!(has(0) && !has(100));
    }
}
