//! Minimum and maximum shares of memory.

use std::ops::Range;

use model::CacheKey;
use proptest::prelude::*;

use super::*;
use crate::memory::{ENTRY_BYTES, Memory};
use crate::weigh::Weigh;

const GIB: u64 = 1 << 30;
/// A thousand of these fill a GiB.
const UNIT: u64 = GIB / 1_000;

struct Blob(DistributionName, u64);

impl Weigh for Blob {
    fn weight(&self) -> u64 {
        self.1 - ENTRY_BYTES
    }

    fn distribution(&self) -> Option<&DistributionName> {
        Some(&self.0)
    }
}

fn key(site: &str, id: u64) -> CacheKey {
    CacheKey::of(&[site.as_bytes(), &id.to_le_bytes()])
}

fn share(site: &str, min: u8, max: u8) -> (DistributionName, Percentages) {
    (site.parse().unwrap(), Percentages { min, max })
}

fn keep(memory: &Memory<Blob>, site: &str, id: u64, bytes: u64) {
    memory.keep(key(site, id), Arc::new(Blob(site.parse().unwrap(), bytes)));
}

/// Stores values that are each requested again.
fn flood(memory: &Memory<Blob>, site: &str, ids: Range<u64>) {
    for id in ids {
        keep(memory, site, id, UNIT);
        memory.find(&key(site, id));
    }
}

fn count(memory: &Memory<Blob>, site: &str, ids: Range<u64>) -> usize {
    ids.filter(|id| memory.has_start(key(site, *id).ring_point())).count()
}

#[test]
fn a_busy_neighbour_evicts_a_site_down_to_its_minimum_only() {
    for (min, expect) in [(0, 0), (20, 200)] {
        let memory = Memory::new(GIB, 4);
        (0..500).for_each(|id| keep(&memory, "quiet", id, UNIT));
        memory.set_shares([share("quiet", min, 100)]);
        flood(&memory, "busy", 0..5_000);
        assert_eq!((count(&memory, "quiet", 0..500), memory.len()), (expect, 1_000));
    }
}

#[test]
fn an_unused_minimum_is_free_for_others_until_it_is_needed() {
    let memory = Memory::new(GIB, 1);
    memory.set_shares([share("quiet", 80, 100)]);
    flood(&memory, "busy", 0..2_000);
    assert_eq!(count(&memory, "busy", 0..2_000), 1_000);
    (0..800).for_each(|id| keep(&memory, "quiet", id, UNIT));
    flood(&memory, "busy", 2_000..4_000);
    assert_eq!(count(&memory, "quiet", 0..800), 800);
    keep(&memory, "busy", 9_999, 201 * UNIT);
    assert_eq!((count(&memory, "quiet", 0..800), memory.len()), (800, 1_000));
}

#[test]
fn a_minimum_keeps_the_newest_values_during_a_scan() {
    let memory = Memory::new(GIB, 1);
    memory.set_shares([share("quiet", 10, 100)]);
    for id in 0..300 {
        keep(&memory, "quiet", id, UNIT);
        (0..200).for_each(|step| keep(&memory, "busy", id * 200 + step, UNIT));
    }
    assert_eq!(count(&memory, "quiet", 200..300), 100);
}

#[test]
fn a_site_at_its_maximum_evicts_its_own_unpopular_values() {
    let memory = Memory::new(GIB, 4);
    memory.set_shares([share("busy", 0, 10)]);
    (0..700).for_each(|id| keep(&memory, "quiet", id, UNIT));
    for id in 0..5_000 {
        keep(&memory, "busy", id, UNIT);
        assert!(memory.find(&key("busy", 0)).is_some(), "{id}");
    }
    assert_eq!((count(&memory, "quiet", 0..700), count(&memory, "busy", 0..5_000)), (700, 100));
    memory.set_shares([share("busy", 0, 5)]);
    assert_eq!(memory.usage(), [("busy".parse().unwrap(), 50 * UNIT)]);
    memory.set_shares([]);
    flood(&memory, "busy", 5_000..5_100);
    assert_eq!(count(&memory, "busy", 0..5_100), 150);
}

#[test]
fn a_value_may_be_as_large_as_the_maximum() {
    let memory = Memory::new(GIB, 4);
    memory.set_shares([share("busy", 0, 2)]);
    flood(&memory, "busy", 0..20);
    keep(&memory, "busy", 20, GIB / 50 + 1);
    assert_eq!((count(&memory, "busy", 0..20), memory.len()), (20, 20));
    keep(&memory, "busy", 20, GIB / 50);
    assert_eq!((count(&memory, "busy", 20..21), memory.len()), (1, 1));
}

proptest! {
    #[test]
    fn budget_and_maximums_hold_and_usage_is_exact(
        steps in proptest::collection::vec((0..3_usize, 0..60_u64, 1..150_u64, 0..20_u8), 1..400),
    ) {
        let (memory, names) = (Memory::new(GIB, 4), ["a", "b", "c"]);
        memory.set_shares([share("a", 50, 100), share("b", 30, 30)]);
        for (site, id, units, action) in steps {
            match action {
                0 => memory.set_shares([share("b", id as u8 / 2, 30), share("a", 50, 100)]),
                1..4 => memory.remove(&key(names[site], id), |_| true),
                4..8 => drop(memory.find(&key(names[site], id))),
                _ => keep(&memory, names[site], id, units * UNIT),
            }
            let all = memory.page(None, usize::MAX);
            for (name, bytes) in memory.usage() {
                let own = all.iter().filter(|(_, blob)| blob.0 == name);
                prop_assert_eq!(bytes, own.map(|(_, blob)| blob.1).sum::<u64>());
                prop_assert!(name.as_str() != "b" || bytes <= GIB * 3 / 10);
            }
            prop_assert!(memory.bytes() <= GIB);
        }
    }
}
