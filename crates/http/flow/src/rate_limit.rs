//! Counters for rate limits: the time of each request in the last period, so that a limit is exact
//! for every window. Edges count their own requests, and the owner of a key those of all edges.
//!
//! A site may take as much memory as is still free. Beyond that, its keys with the fewest requests
//! are dropped, but never one that is refused.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::Moment;

/// What a key and the time of one request take, with the spare room of their containers.
const KEY_BYTES: usize = 160;
const TIME_BYTES: usize = 12;
/// How often expired keys are dropped.
const SWEEP: Duration = Duration::from_secs(10);
/// How long a site whose keys are all refused is not searched for room again.
const FULL: Duration = Duration::from_secs(1);

/// At most so many requests in any period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// At least 1.
    pub requests: u32,
    /// The period.
    pub per: Duration,
}

/// One client of one limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// A hash of the distribution.
    pub site: u32,
    /// A hash of the distribution, the limit and the client.
    pub client: u64,
}

/// The counters of all sites.
#[derive(Debug)]
pub struct Counters {
    sites: BTreeMap<u32, Site>,
    bytes: usize,
    bytes_max: usize,
    swept_at: Moment,
}

#[derive(Debug, Default)]
struct Site {
    clients: BTreeMap<u64, Counter>,
    bytes: usize,
    full_until: Moment,
}

#[derive(Debug, Default)]
struct Counter {
    /// When each counted request leaves the period, earliest first.
    expiries: VecDeque<Moment>,
    refused_until: Moment,
}

impl Counters {
    /// Counters that take at most `bytes_max`.
    pub fn new(bytes_max: usize) -> Counters {
        Counters { sites: BTreeMap::new(), bytes: 0, bytes_max, swept_at: Moment::START }
    }

    /// Until when `key` is refused, if it is at `now`.
    pub fn refused_until(&self, key: Key, now: Moment) -> Option<Moment> {
        let counter = self.sites.get(&key.site)?.clients.get(&key.client)?;
        Some(counter.refused_until).filter(|until| now < *until)
    }

    /// Counts a request that was made `age` ago. Returns until when the key is refused, if it has
    /// reached its limit. Without room, nothing is counted.
    pub fn count(&mut self, key: Key, limit: Limit, age: Duration, now: Moment) -> Option<Moment> {
        let expiry = now.plus(limit.per.saturating_sub(age));
        self.edit(key, now, |Counter { expiries, refused_until }| {
            expiries.insert(expiries.partition_point(|other| *other <= expiry), expiry);
            let expired = expiries.partition_point(|expiry| *expiry <= now);
            expiries.drain(..expired.max(expiries.len().saturating_sub(limit.requests as usize)));
            if let Some(first) =
                expiries.front().filter(|_| expiries.len() == limit.requests as usize)
            {
                *refused_until = (*first).max(*refused_until);
            }
        });
        self.refused_until(key, now)
    }

    /// Refuses `key` at least `until` then.
    pub fn refuse(&mut self, key: Key, until: Moment, now: Moment) {
        self.edit(key, now, |counter| counter.refused_until = counter.refused_until.max(until));
    }

    /// The bytes that they take.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    fn edit(&mut self, key: Key, now: Moment, edit: impl FnOnce(&mut Counter)) {
        if now.since(self.swept_at) >= SWEEP {
            self.sites.values_mut().for_each(|site| site.expire(now));
            self.sites.retain(|_, site| !site.clients.is_empty());
            (self.bytes, self.swept_at) = (self.sites.values().map(|it| it.bytes).sum(), now);
        }
        let site = self.sites.entry(key.site).or_default();
        let others = self.bytes - site.bytes;
        let share = self.bytes_max.saturating_sub(others) / 2;
        if site.bytes + KEY_BYTES + TIME_BYTES > share && site.full_until <= now {
            site.evict(share / 4 * 3, now);
        }
        if site.bytes + KEY_BYTES + TIME_BYTES <= share {
            site.bytes -= site.clients.get(&key.client).map_or(0, Counter::bytes);
            let counter = site.clients.entry(key.client).or_default();
            edit(counter);
            site.bytes += counter.bytes();
        }
        self.bytes = others + site.bytes;
    }
}

impl Site {
    fn expire(&mut self, now: Moment) {
        self.clients.retain(|_, Counter { expiries, refused_until }| {
            expiries.drain(..expiries.partition_point(|expiry| *expiry <= now));
            expiries.shrink_to_fit();
            !expiries.is_empty() || now < *refused_until
        });
        self.bytes = self.clients.values().map(Counter::bytes).sum();
    }

    /// Drops keys until it takes at most `bytes_max`, or all are refused.
    fn evict(&mut self, bytes_max: usize, now: Moment) {
        self.expire(now);
        let free = self.clients.iter().filter(|(_, counter)| counter.refused_until <= now);
        let rank =
            |(key, it): (&u64, &Counter)| (it.expiries.len(), it.expiries.back().copied(), *key);
        let mut candidates: Vec<_> = free.map(rank).collect();
        candidates.sort_unstable_by(|one, other| other.cmp(one));
        while self.bytes > bytes_max
            && let Some((.., key)) = candidates.pop()
        {
            self.bytes -= self.clients.remove(&key).as_ref().map_or(0, Counter::bytes);
        }
        if self.bytes > bytes_max {
            self.full_until = now.plus(FULL);
        }
    }
}

impl Counter {
    fn bytes(&self) -> usize {
        KEY_BYTES + TIME_BYTES * self.expiries.len()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LIMIT: Limit = Limit { requests: 3, per: Duration::from_secs(60) };
    const BYTES: usize = 64 * 1024;

    fn admits(counters: &mut Counters, (site, client): (u32, u64), limit: Limit, ms: u64) -> bool {
        let (key, now) = (Key { site, client }, Moment::at(Duration::from_millis(ms)));
        let is_free = counters.refused_until(key, now).is_none();
        if is_free {
            counters.count(key, limit, Duration::ZERO, now);
        }
        is_free
    }

    proptest! {
        #[test]
        fn request_is_refused_exactly_if_the_last_period_is_full(
            requests in 1..6_u32,
            pauses in prop::collection::vec(0..30_000_u64, 1..60),
        ) {
            let (mut counters, mut admitted, mut now) = (Counters::new(BYTES), Vec::new(), 0);
            for pause in pauses {
                now += pause;
                let recent = admitted.iter().filter(|at| now < **at + 60_000).count();
                let is_admitted = admits(&mut counters, (1, 1), Limit { requests, ..LIMIT }, now);
                prop_assert_eq!(is_admitted, recent < requests as usize);
                admitted.extend(is_admitted.then_some(now));
            }
        }
    }

    #[test]
    fn flood_of_new_keys_frees_no_refused_key_and_resets_no_busy_one() {
        let mut counters = Counters::new(BYTES);
        for client in [1, 1, 1, 2, 2] {
            assert!(admits(&mut counters, (1, client), LIMIT, 0));
        }
        for client in 10..50_000 {
            assert!(admits(&mut counters, (1, client), LIMIT, client));
            assert!(counters.bytes() <= BYTES / 2);
        }
        let later = [1, 2, 2].map(|client| admits(&mut counters, (1, client), LIMIT, 55_000));
        assert_eq!(later, [false, true, false]);
    }

    #[test]
    fn site_that_is_full_of_refused_keys_leaves_room_for_others() {
        let (mut counters, one) = (Counters::new(BYTES), Limit { requests: 1, ..LIMIT });
        for client in 0..5_000 {
            assert!(admits(&mut counters, (1, client), one, 0));
        }
        assert!(!admits(&mut counters, (1, 0), one, 1));
        assert_eq!([1, 2].map(|ms| admits(&mut counters, (2, 0), one, ms)), [true, false]);
        assert!(admits(&mut counters, (3, 0), one, 70_000));
        assert_eq!(counters.bytes(), KEY_BYTES + TIME_BYTES, "the expired keys are gone");
    }
}
