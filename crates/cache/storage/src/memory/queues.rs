//! The order of eviction: S3-FIFO (Yang et al., SOSP 2023), which keeps popular objects during a
//! scan of others.
//!
//! A new value waits in a small queue. If it is not requested there, it is evicted and leaves a
//! ghost. Values that were requested, or whose ghost is still there, go to the main queue, and stay
//! for as long as they are requested in each round. A hit changes no queue.
//!
//! Duplicates wait in a queue of their own, which has its turn first. It takes several requests to
//! get from there to the main queue, so only popular ones displace what this node owns.
//!
//! The values of a site that has no more than its minimum share always get another round. A
//! versioned file begins as if it were popular.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::Duration;

use model::CacheKey;
use ports::{Demand, Ownership};

use crate::memory::shares::{SiteId, Sites, Usage};
use crate::memory::weigh;
use crate::occupancy::Tally;
use crate::table::Table;
use crate::weigh::Weigh;

/// The small queue has the budget divided by this, and so has that of duplicates.
const SMALL_SHARE: u64 = 10;
/// The rounds in the main queue that requests can earn.
const USES_MAX: u8 = 3;
/// The hits that take a duplicate to the main queue. Each return to its ghost counts as one.
const DUPLICATE_HITS_MIN: u8 = 2;
/// The returns in a row that take it there without any hit. It is also their mask in a ghost.
const RETURNS_MAX: u8 = 3;
/// The evictions whose ages are averaged.
const AGE_WINDOW: f32 = 64.0;

/// A value in the table.
pub(super) struct Kept<V> {
    pub(super) key: CacheKey,
    pub(super) value: Arc<V>,
    uses: AtomicU8,
    class: Class,
    site: Option<SiteId>,
    serial: u32,
}

#[derive(Clone, Copy)]
enum Queue {
    Small,
    Main,
    Duplicates,
}

/// The queue of a value, its ownership, and its returns to a ghost: a table entry has one byte left.
#[derive(Clone, Copy)]
struct Class(u8);

impl Class {
    fn new(queue: Queue, ownership: Ownership, returns: u8) -> Class {
        Class((queue as u8) << 3 | (ownership as u8) << 2 | returns.min(RETURNS_MAX))
    }

    fn queue(self) -> Queue {
        [Queue::Small, Queue::Main, Queue::Duplicates][usize::from(self.0 >> 3)]
    }

    fn ownership(self) -> Ownership {
        [Ownership::Owned, Ownership::Duplicate][usize::from(self.0 >> 2 & 1)]
    }

    fn returns(self) -> u8 {
        self.0 & RETURNS_MAX
    }
}

/// A place in a queue. It is void once its value was replaced or removed.
#[derive(Clone, Copy)]
pub(super) struct Ticket {
    print: u64,
    serial: u32,
    /// The second in which the value was stored.
    stored_at: u32,
}

/// The queues for some of the keys of a table, which only they change.
#[derive(Default)]
pub(super) struct Queues {
    tickets: [VecDeque<Ticket>; 3],
    bytes: [u64; 3],
    /// By [`Ownership`].
    pub(super) tallies: [Tally; 2],
    /// The second in which the last value was stored.
    pub(super) now: u32,
    len: usize,
    serial: u32,
    /// 30 bits of the print of evicted values, and their returns; each overwrites an earlier one.
    ghosts: Vec<u32>,
    pub(super) usage: Usage,
}

impl<V> Kept<V> {
    pub(super) fn ownership(&self) -> Ownership {
        self.class.ownership()
    }

    /// Notes a request. It writes nothing if the value is popular already.
    pub(super) fn note_use(&self) {
        let uses = self.uses.load(Relaxed);
        if uses < USES_MAX {
            self.uses.store(uses + 1, Relaxed);
        }
    }
}

impl<V: Weigh> Kept<V> {
    /// Whether it has earned another round. Look-ups are uses too, and one request for a slice
    /// makes several, so a duplicate also needs hits.
    fn is_popular(&self) -> bool {
        let has_hits = || {
            let hits = self.value.hits();
            let is_awaited = hits == 0 && !matches!(self.class.queue(), Queue::Duplicates);
            is_awaited || hits + self.class.returns() >= DUPLICATE_HITS_MIN
        };
        self.uses.load(Relaxed) > 0 && (self.ownership() == Ownership::Owned || has_hits())
    }
}

impl Queues {
    /// Bytes of all values.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.iter().sum()
    }

    /// Stores `value`, which must fit into `budget` beside what is reserved. Returns the value that
    /// it replaces, and whose popularity it takes over, and those that were evicted for it.
    pub(super) fn insert<V: Weigh>(
        &mut self,
        table: &Table<Kept<V>>,
        (key, value): (CacheKey, Arc<V>),
        Demand { ownership, requests }: Demand,
        budget: u64,
    ) -> (Option<Arc<V>>, Vec<Arc<V>>) {
        self.serial = self.serial.wrapping_add(1);
        let (print, serial, bytes) = (key.ring_point(), self.serial, weigh(&*value));
        let site = self.usage.find(value.distribution()).map(|(id, _)| *id);
        let earlier = *self.ghost(print) ^ (print as u32) << 2;
        let returns = if earlier <= RETURNS_MAX.into() { earlier as u8 + 1 } else { 0 };
        let first = match (ownership, returns) {
            (Ownership::Duplicate, RETURNS_MAX..) => (Queue::Main, 0),
            // One that is fetched in advance must stay until it is read.
            (Ownership::Duplicate, _) if requests > 0 => (Queue::Duplicates, 0),
            _ if value.is_versioned() => (Queue::Main, USES_MAX),
            (_, 0) => (Queue::Small, 0),
            (_, _) => (Queue::Main, 0),
        };
        let (queue, old) = table.update(print, |slot| {
            let earned = slot.as_ref().map(|old| (old.class.queue(), old.uses.load(Relaxed)));
            let earned = earned.filter(|(queue, _)| !matches!(queue, Queue::Duplicates));
            let (queue, uses) = earned.unwrap_or(first);
            let class = Class::new(queue, ownership, returns.max(slot.is_some().into()));
            (queue, slot.replace(Kept { key, value, uses: uses.into(), class, site, serial }))
        });
        let replaced = old.map(|old| self.release(old));
        let evicted = self.shrink(table, budget - bytes);
        self.tickets.iter_mut().for_each(|tickets| drop_void(tickets, self.len, table));
        let ticket = Ticket { print, serial, stored_at: self.now };
        if let Some(id) = site {
            let part = self.usage.part(id);
            drop_void(&mut part.tickets, part.len, table);
            self.usage.add(id, ticket, bytes);
        }
        self.tickets[queue as usize].push_back(ticket);
        self.bytes[queue as usize] += bytes;
        self.tallies[ownership as usize].bytes += bytes;
        self.len += 1;
        (replaced, evicted)
    }

    /// Evicts values until the rest fit into `budget`.
    pub(super) fn shrink<V: Weigh>(&mut self, table: &Table<Kept<V>>, budget: u64) -> Vec<Arc<V>> {
        let mut evicted = Vec::new();
        while self.bytes() > budget.max(self.usage.reserved()) {
            evicted.extend(self.turn(table, budget));
        }
        evicted
    }

    /// Stops counting a value that was taken out of the table.
    pub(super) fn release<V: Weigh>(&mut self, kept: Kept<V>) -> Arc<V> {
        let bytes = weigh(&*kept.value);
        self.bytes[kept.class.queue() as usize] -= bytes;
        self.tallies[kept.ownership() as usize].bytes -= bytes;
        self.len -= 1;
        kept.site.into_iter().for_each(|id| self.usage.subtract(id, bytes));
        kept.value
    }

    /// Changes the ownership of a value, which stays in its queue.
    pub(super) fn set_ownership<V: Weigh>(&mut self, kept: &mut Kept<V>, ownership: Ownership) {
        let bytes = weigh(&*kept.value);
        self.tallies[kept.ownership() as usize].bytes -= bytes;
        self.tallies[ownership as usize].bytes += bytes;
        kept.class = Class::new(kept.class.queue(), ownership, kept.class.returns());
    }

    /// Counts all values towards the shares of `sites` from now on.
    pub(super) fn set_sites<V: Weigh>(&mut self, table: &Table<Kept<V>>, sites: Arc<Sites>) {
        self.usage = Usage::of(sites);
        for ticket in self.tickets.iter().rev().flatten() {
            table.update(ticket.print, |slot| {
                let kept = slot.as_mut().filter(|kept| kept.serial == ticket.serial)?;
                kept.site = self.usage.find(kept.value.distribution()).map(|(id, _)| *id);
                self.usage.add(kept.site?, *ticket, weigh(&*kept.value));
                Some(())
            });
        }
    }

    /// Evicts the oldest value of one site that was not requested lately.
    pub(super) fn evict_of<V: Weigh>(
        &mut self,
        table: &Table<Kept<V>>,
        site: SiteId,
    ) -> Option<Arc<V>> {
        let tickets = &mut self.usage.part(site).tickets;
        loop {
            let ticket = tickets.pop_front()?;
            let evicted = table.update(ticket.print, |slot| {
                let kept = slot.as_mut().filter(|kept| kept.serial == ticket.serial)?;
                match kept.uses.get_mut() {
                    0 => return slot.take(),
                    uses => *uses -= 1,
                }
                tickets.push_back(ticket);
                None
            });
            if let Some(evicted) = evicted {
                return Some(self.release(evicted));
            }
        }
    }

    /// Evicts the value whose turn it is, or gives it another round.
    fn turn<V: Weigh>(&mut self, table: &Table<Kept<V>>, budget: u64) -> Option<Arc<V>> {
        let from = self.next_queue(budget);
        let ticket = self.tickets[from as usize].pop_front().expect("each value has a ticket");
        let (print, mut pays) = (ticket.print, None);
        let evicted = table.update(print, |slot| {
            let kept = slot.as_mut().filter(|kept| kept.serial == ticket.serial)?;
            let with_minimum = kept.site.filter(|id| self.usage.part(*id).has_minimum());
            let is_protected = with_minimum.is_some_and(|id| self.usage.part(id).is_protected());
            let is_popular = kept.is_popular();
            match from {
                Queue::Main if !is_popular && !is_protected => return slot.take(),
                Queue::Main => *kept.uses.get_mut() = kept.uses.get_mut().saturating_sub(1),
                _ if !is_popular && with_minimum.is_none() => return slot.take(),
                Queue::Small | Queue::Duplicates => {
                    // Its site evicts an older value instead. Otherwise a neighbour's scan would
                    // push out all its new values, and its minimum would keep those of last week.
                    pays = with_minimum.filter(|_| !is_popular && !is_protected);
                    let bytes = weigh(&*kept.value);
                    self.bytes[from as usize] -= bytes;
                    self.bytes[Queue::Main as usize] += bytes;
                    kept.class = Class::new(Queue::Main, kept.ownership(), kept.class.returns());
                }
            }
            self.tickets[Queue::Main as usize].push_back(ticket);
            None
        });
        let Some(evicted) = evicted else { return self.evict_of(table, pays?) };
        if let Queue::Small | Queue::Duplicates = from {
            *self.ghost(print) = (print as u32) << 2 | u32::from(evicted.class.returns());
        }
        let age = Duration::from_secs(self.now.saturating_sub(ticket.stored_at).into());
        self.tallies[evicted.ownership() as usize].eviction_age.add(age, AGE_WINDOW);
        Some(self.release(evicted))
    }

    fn next_queue(&self, budget: u64) -> Queue {
        let [small, main, duplicates] = self.bytes;
        // So the main queue only has its turn while it has values that no minimum covers.
        let small_max = budget.saturating_sub(self.usage.reserved()) / SMALL_SHARE;
        if duplicates > small_max {
            Queue::Duplicates
        } else if small > small_max || main == 0 {
            Queue::Small
        } else {
            Queue::Main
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

/// Looks for void tickets while most are, among those for `len` values: in a cache that is not
/// full, their turn never comes.
fn drop_void<V>(tickets: &mut VecDeque<Ticket>, len: usize, table: &Table<Kept<V>>) {
    for _ in 0..tickets.len().saturating_sub(2 * len).min(4) {
        let is_valid = |ticket: &Ticket| {
            table.get(ticket.print, |kept| Some(kept.serial)) == Some(ticket.serial)
        };
        let valid = tickets.pop_front().filter(is_valid);
        tickets.extend(valid);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWNED: Demand = Demand { ownership: Ownership::Owned, requests: 1 };

    impl Weigh for () {
        fn weight(&self) -> u64 {
            0
        }
    }

    fn entry(id: u64) -> (CacheKey, Arc<()>) {
        (CacheKey::of(&[&id.to_le_bytes()]), Arc::new(()))
    }

    #[test]
    fn a_table_entry_has_48_bytes() {
        assert_eq!(size_of::<Option<Kept<()>>>(), 48);
    }

    #[test]
    fn values_that_are_replaced_again_and_again_leave_few_tickets() {
        let (table, mut queues) = (Table::default(), Queues::default());
        for id in (0..100).chain((0..10).cycle().take(5_000)) {
            queues.insert(&table, entry(id), OWNED, u64::MAX);
            assert!(queues.tickets.iter().map(VecDeque::len).sum::<usize>() <= 300);
        }
    }

    #[test]
    fn a_value_that_comes_back_soon_outlasts_a_scan() {
        let (table, mut queues) = (Table::default(), Queues::default());
        for id in (0..=100).chain([0]).chain(200..500) {
            queues.insert(&table, entry(id), OWNED, 100 * weigh(&()));
        }
        let has = |id| table.get(entry(id).0.ring_point(), |_| Some(())).is_some();
        assert!(has(0) && !has(100));
    }

    /// A value with so many hits.
    impl Weigh for u8 {
        fn weight(&self) -> u64 {
            0
        }

        fn hits(&self) -> u8 {
            *self
        }
    }

    #[test]
    fn only_popular_duplicates_stay_and_no_owned_value_leaves_for_the_others() {
        let table = Table::default();
        let mut queues = Queues::default();
        for id in 0..1_000 {
            let (ownership, hits) = match id {
                0..80 => (Ownership::Owned, 0),
                80..85 => (Ownership::Duplicate, DUPLICATE_HITS_MIN),
                _ => (Ownership::Duplicate, DUPLICATE_HITS_MIN - 1),
            };
            queues.insert(
                &table,
                (entry(id).0, Arc::new(hits)),
                Demand { ownership, ..OWNED },
                100 * weigh(&()),
            );
            table.get(entry(id).0.ring_point(), |kept| (hits > 0).then(|| kept.note_use()));
        }
        let has = |id| table.get(entry(id).0.ring_point(), |_| Some(())).is_some();
        assert!((0..85).all(has) && !(85..900).any(has));
        assert_eq!(queues.tallies.map(|it| it.bytes / weigh(&())), [80, 20]);
    }

    #[test]
    fn popular_duplicates_that_exceed_their_queue_replace_unused_values() {
        let table = Table::default();
        let mut queues = Queues::default();
        let has = |id: &u64| table.get(entry(*id).0.ring_point(), |_| Some(())).is_some();
        for id in (1_000..2_000).chain((0..200).cycle().take(1_600)).filter(|id| !has(id)) {
            let ownership = if id < 200 { Ownership::Duplicate } else { Ownership::Owned };
            queues.insert(&table, entry(id), Demand { ownership, ..OWNED }, 1_000 * weigh(&()));
        }
        assert!((0..200).all(|id| has(&id)));
    }
}
