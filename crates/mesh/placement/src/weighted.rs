//! A ring on which each member's share of the keys follows the size of its cache.
//!
//! The owner of a key is the member with the least distance to its next token, divided by its size
//! (Schindelhauer and Schomaker, SPAA 2005). Sizes may differ a thousandfold without more tokens.
//! Equal members own what they would on a plain ring, and a member that joins or changes its size
//! moves no key between others.

use std::collections::BTreeMap;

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

/// A ring for each size.
pub(crate) struct WeightedRing(Vec<(u64, Ring)>);

impl WeightedRing {
    pub(crate) fn build(members: Vec<(Seat, &Member)>, sizes: &CacheSizes) -> WeightedRing {
        let known = members.iter().filter_map(|(_, member)| sizes.get(&member.name).copied());
        let mean = known.clone().fold(0, u64::saturating_add) / known.count().max(1) as u64;
        let mut by_size = BTreeMap::<u64, Vec<_>>::new();
        for (seat, member) in members {
            let size = sizes.get(&member.name).copied().unwrap_or(mean).max(1);
            let dropped_bits = (size.ilog2() + 1).saturating_sub(SIZE_BITS);
            by_size.entry(size >> dropped_bits << dropped_bits).or_default().push((seat, member));
        }
        WeightedRing(by_size.into_iter().map(|(size, all)| (size, Ring::build(all))).collect())
    }

    pub(crate) fn owners(&self, key: &CacheKey) -> Owners {
        if let [(_, ring)] = &self.0[..] {
            return ring.owners(key).iter().copied().collect();
        }
        let mut nearest = ArrayVec::<(f64, Seat), { OWNERS_MAX + 1 }>::new();
        for (size, ring) in &self.0 {
            for (seat, distance) in ring.distances(key) {
                let cost = f64::from(distance) / *size as f64;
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
        let members = (0..sizes.len()).map(|at| member(&format!("node-{at}"), "eu", "shield", 100));
        let members: Vec<_> = members.collect();
        let known = members.iter().zip(sizes).filter(|(_, size)| **size > 0);
        let sizes = known.map(|(member, size)| (member.name.clone(), size << 20)).collect();
        let ring = WeightedRing::build((0..).map(Seat).zip(&members).collect(), &sizes);
        (0..KEYS).map(|number| ring.owners(&CacheKey::of(&[&number.to_le_bytes()]))).collect()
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
