//! A ring on which each member's share of the keys follows the size of its cache.
//!
//! The owner of a key is the member with the least distance to its next token, divided by its size
//! (Schindelhauer and Schomaker, SPAA 2005). Sizes may differ a thousandfold without more tokens.
//! Equal members own what they would on a plain ring, and a member that joins or changes its size
//! moves no key between others. A drained member comes after all that are not.

use std::collections::{BTreeMap, BTreeSet};

use arrayvec::ArrayVec;
use model::limits::OWNERS_MAX;
use model::{CacheKey, Member, NodeName};

use crate::ring::Ring;
use crate::seat::Seat;

/// Sizes are rounded to so many bits, since a lookup searches one ring for each.
const SIZE_BITS: u32 = 5;

/// Bytes that members can cache. One that is missing counts as the mean of its ring.
pub type CacheSizes = BTreeMap<NodeName, u64>;

/// The owner of a key, then its successors.
pub type Owners = ArrayVec<Seat, OWNERS_MAX>;

/// What decides about the members' shares of the keys, besides the roster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Weights {
    /// The sizes of their caches.
    pub sizes: CacheSizes,
    /// Those that only own what no other can take.
    pub drained: BTreeSet<NodeName>,
}

/// A ring for each weight.
pub(crate) struct WeightedRing(Vec<(Weight, Ring)>);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Weight {
    size: u64,
    is_drained: bool,
}

impl WeightedRing {
    pub(crate) fn build(members: Vec<(Seat, &Member)>, weights: &Weights) -> WeightedRing {
        let Weights { sizes, drained } = weights;
        let known = members.iter().filter_map(|(_, member)| sizes.get(&member.name).copied());
        let mean = known.clone().fold(0, u64::saturating_add) / known.count().max(1) as u64;
        let mut by_weight = BTreeMap::<Weight, Vec<_>>::new();
        for (seat, member) in members {
            let size = sizes.get(&member.name).copied().unwrap_or(mean).max(1);
            let dropped_bits = (size.ilog2() + 1).saturating_sub(SIZE_BITS);
            let size = size >> dropped_bits << dropped_bits;
            let weight = Weight { size, is_drained: drained.contains(&member.name) };
            by_weight.entry(weight).or_default().push((seat, member));
        }
        WeightedRing(by_weight.into_iter().map(|(it, all)| (it, Ring::build(all))).collect())
    }

    pub(crate) fn owners(&self, key: &CacheKey) -> Owners {
        self.owners_by(key, |weight| weight)
    }

    /// The owners as they are, as they were before any drain, and as they were with equal sizes.
    pub(crate) fn past_owners(&self, key: &CacheKey) -> [Owners; 3] {
        [
            self.owners(key),
            self.owners_by(key, |weight| Weight { is_drained: false, ..weight }),
            self.owners_by(key, |_| Weight { size: 1, is_drained: false }),
        ]
    }

    fn owners_by(&self, key: &CacheKey, change: impl Fn(Weight) -> Weight) -> Owners {
        if let [(_, ring)] = &self.0[..] {
            return ring.owners(key).iter().copied().collect();
        }
        let mut nearest = ArrayVec::<((bool, f64), Seat), { OWNERS_MAX + 1 }>::new();
        for (weight, ring) in &self.0 {
            let Weight { size, is_drained } = change(*weight);
            for (seat, distance) in ring.distances(key) {
                let cost = (is_drained, f64::from(distance) / size as f64);
                nearest.insert(nearest.partition_point(|(other, _)| *other <= cost), (cost, seat));
                nearest.truncate(OWNERS_MAX);
            }
        }
        nearest.into_iter().map(|(_, seat)| seat).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::tests::member;

    const KEYS: u32 = 40_000;

    /// The owners of many keys, among members with these sizes in MiB; 0 is an unknown one.
    fn owners(sizes: &[u64]) -> Vec<Owners> {
        let ring = ring(sizes, 0);
        keys().map(|key| ring.owners(&key)).collect()
    }

    fn keys() -> impl Iterator<Item = CacheKey> {
        (0..KEYS).map(|number| CacheKey::of(&[&number.to_le_bytes()]))
    }

    /// The first members are `drained`.
    fn ring(sizes: &[u64], drained: usize) -> WeightedRing {
        let members = (0..sizes.len()).map(|at| member(&format!("node-{at}"), "eu", "shield", 100));
        let members: Vec<_> = members.collect();
        let known = members.iter().zip(sizes).filter(|(_, size)| **size > 0);
        let sizes = known.map(|(member, size)| (member.name.clone(), size << 20)).collect();
        let drained = members[..drained].iter().map(|it| it.name.clone()).collect();
        WeightedRing::build((0..).map(Seat).zip(&members).collect(), &Weights { sizes, drained })
    }

    #[test]
    fn drained_members_own_nothing_while_there_is_another() {
        let sizes = [1, 9, 1, 1, 1, 1];
        let [before, most, all] = [0, 5, 6].map(|drained| ring(&sizes, drained));
        let equal = ring(&[0; 6], 0);
        for key in keys().take(500) {
            assert_eq!(all.owners(&key), before.owners(&key));
            let firsts = [Seat(5), before.owners(&key)[0], equal.owners(&key)[0]];
            assert_eq!(most.past_owners(&key).map(|it| it[0]), firsts);
        }
    }

    #[test]
    fn share_follows_size_and_an_unknown_size_is_the_mean() {
        for (sizes, shares) in [
            ([1_024, 1_024, 10_240], [1.0, 1.0, 10.0]),
            ([10_240, 192, 192], [53.3, 1.0, 1.0]),
            ([100, 0, 300], [1.0, 2.0, 3.0]),
        ] {
            let owners = owners(&sizes);
            for (at, share) in shares.iter().enumerate() {
                let owned = owners.iter().filter(|it| it[0].index() == at).count() as f64;
                let fair = f64::from(KEYS) * share / shares.iter().sum::<f64>();
                assert!(
                    (owned / fair - 1.0).abs() < 0.15,
                    "{sizes:?}: {at} owns {owned} for {fair}"
                );
            }
        }
    }

    #[test]
    fn equal_sizes_move_no_key() {
        assert!(owners(&[0; 5]) == owners(&[700, 700, 0, 700, 700]));
    }

    #[test]
    fn member_of_any_size_leaves_the_order_of_the_others() {
        let before = owners(&[1, 1, 1, 1, 1, 30]);
        for size in [1, 7, 1 << 24] {
            for (mut after, before) in owners(&[1, 1, 1, 1, 1, 30, size]).into_iter().zip(&before) {
                assert_eq!(after.len(), OWNERS_MAX);
                after.retain(|seat| seat.index() != 6);
                assert!(before.starts_with(&after));
            }
        }
    }
}
