//! A consistent-hash ring of the members that serve one tier in one region.
//!
//! Each member has a number of tokens in proportion to its capacity; the first token at or after a
//! key's point determines the owner. The library `hashring` finds the token. Its
//! `get_with_replicas` clones the whole ring and may return a node twice, so each token stores its
//! own list of owners: the first distinct members from there on, computed when the ring is built. A
//! lookup is one binary search, without allocation. Points depend only on names, so a ring does not
//! depend on the order of its members, and a change of members moves as few keys as possible.

use std::hash::{BuildHasherDefault, Hash, Hasher};

use hashring::HashRing;
use model::limits::{CAPACITY_MAX, OWNERS_MAX};
use model::{CacheKey, Member};
use xxhash_rust::xxh3::xxh3_64;

use crate::seat::Seat;

/// Tokens of a member of ordinary capacity. Shares deviate from the mean by about 1/sqrt(tokens),
/// the largest of 20 by twice that. Measured over 200 sets of names, the largest share of 20 equal
/// members relative to the mean was (median, 95th percentile): 160 tokens 1.15, 1.24; 400 tokens
/// 1.09, 1.14; 512 tokens 1.08, 1.12. So with 512, nearly every mesh of 20 stays below 1.15, and a
/// ring of 500 members is still built in tens of milliseconds.
const TOKENS: u32 = 512;
/// The capacity of a member that sets none.
pub const CAPACITY_ORDINARY: u32 = 100;

/// A ring, ready for lookups.
pub(crate) struct Ring {
    tokens: HashRing<Token, BuildHasherDefault<Verbatim>>,
    owners: usize,
}

impl Ring {
    /// The ring of `members`, in any order.
    pub(crate) fn build<'a>(members: impl IntoIterator<Item = (Seat, &'a Member)>) -> Ring {
        let mut points: Vec<(u64, Seat)> = members
            .into_iter()
            .flat_map(|(seat, member)| points(member).map(move |point| (point, seat)))
            .collect();
        points.sort_unstable();

        // The first pass goes backwards around the ring, to find what follows the last token. The
        // second one creates the tokens.
        let mut row = Row::default();
        points.iter().rev().for_each(|&(point, seat)| row.lead_with(seat, point));
        let token = |&(point, seat)| {
            row.lead_with(seat, point);
            Token { point, owners: row.seats, points: row.points }
        };
        let tokens = points.iter().rev().map(token).collect();
        let owners = row.len;

        let mut ring = HashRing::with_hasher(BuildHasherDefault::default());
        ring.batch_add(tokens);
        Ring { tokens: ring, owners }
    }

    /// The owner of `key`, then its successors: distinct, at most [`OWNERS_MAX`], and empty if the
    /// ring is empty.
    pub(crate) fn owners(&self, key: &CacheKey) -> &[Seat] {
        self.tokens.get(&key.ring_point()).map_or(&[], |token| &token.owners[..self.owners])
    }

    /// The same, each with the distance from `key` to its next token.
    pub(crate) fn distances(&self, key: &CacheKey) -> impl Iterator<Item = (Seat, u32)> {
        let from = (key.ring_point() >> 32) as u32;
        let token = self.tokens.get(&key.ring_point()).into_iter();
        let owners = token.flat_map(|token| token.owners.into_iter().zip(token.points));
        owners.take(self.owners).map(move |(seat, point)| (seat, point.wrapping_sub(from)))
    }
}

/// The points of a member's tokens. Every node must compute the same ones, in every build. The
/// hashed bytes are the name and a four-byte number, so no two members hash the same bytes.
fn points(member: &Member) -> impl Iterator<Item = u64> {
    let share = member.capacity.min(CAPACITY_MAX) * TOKENS;
    let mut preimage = member.name.as_str().as_bytes().to_vec();
    let name_bytes = preimage.len();
    (0..share.div_ceil(CAPACITY_ORDINARY)).map(move |number| {
        preimage.truncate(name_bytes);
        preimage.extend(number.to_le_bytes());
        xxh3_64(&preimage)
    })
}

/// A point on the ring, and the first distinct members from there on.
struct Token {
    point: u64,
    owners: [Seat; OWNERS_MAX],
    /// The upper halves of their points.
    points: [u32; OWNERS_MAX],
}

impl Hash for Token {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.point.hash(state);
    }
}

/// The first distinct members from a point of the ring on.
#[derive(Default)]
struct Row {
    seats: [Seat; OWNERS_MAX],
    points: [u32; OWNERS_MAX],
    len: usize,
}

impl Row {
    /// Moves back to the previous token: its seat comes first, then the others in their order.
    fn lead_with(&mut self, seat: Seat, point: u64) {
        let held = self.seats[..self.len].iter().position(|held| *held == seat);
        self.len = if held.is_some() { self.len } else { OWNERS_MAX.min(self.len + 1) };
        let end = held.map_or(self.len, |at| at + 1);
        self.seats[..end].rotate_right(1);
        self.seats[0] = seat;
        self.points[..end].rotate_right(1);
        self.points[0] = (point >> 32) as u32;
    }
}

/// A hasher that returns the `u64` it is given, since points are hashes already.
#[derive(Default)]
struct Verbatim(u64);

impl Hasher for Verbatim {
    fn write_u64(&mut self, point: u64) {
        self.0 = point;
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("only tokens and ring points are hashed, and both write one u64");
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::view::tests::member;

    const KEYS: u32 = 100_000;

    fn key(number: u32) -> CacheKey {
        CacheKey::of(&[&number.to_le_bytes()])
    }

    fn fleet(capacities: &[u32]) -> Vec<Member> {
        let name = |at: usize| format!("shield-{at}");
        let one = |(at, capacity): (usize, &u32)| member(&name(at), "here", "shield", *capacity);
        capacities.iter().enumerate().map(one).collect()
    }

    fn ring(fleet: &[Member]) -> Ring {
        Ring::build((0..).map(Seat).zip(fleet))
    }

    fn ring_without(fleet: &[Member], gone: usize) -> Ring {
        Ring::build((0..).map(Seat).zip(fleet).filter(|(seat, _)| seat.index() != gone))
    }

    fn owner(ring: &Ring, number: u32) -> usize {
        ring.owners(&key(number))[0].index()
    }

    fn keys_owned(fleet: &[Member]) -> Vec<u32> {
        let ring = ring(fleet);
        let mut owned = vec![0; fleet.len()];
        (0..KEYS).for_each(|number| owned[owner(&ring, number)] += 1);
        owned
    }

    #[test]
    fn no_node_of_20_equal_ones_owns_more_than_1_15_of_the_mean() {
        for name in ["shield-", "n", "fra-edge-0", "cdn-us-east-1-cache-"] {
            let named = |at| member(&format!("{name}{at}"), "here", "shield", 100);
            let owned = keys_owned(&(0..20).map(named).collect::<Vec<_>>());
            let most = owned.iter().copied().max().unwrap();
            let spread = f64::from(most) / (f64::from(KEYS) / 20.0);
            assert!(spread <= 1.15, "max/mean {spread:.3} for {name}*: {owned:?}");
        }
    }

    #[test]
    fn a_node_that_leaves_moves_its_own_keys_and_no_others() {
        let fleet = fleet(&[100; 20]);
        let full = ring(&fleet);
        for gone in [0, 7, 19] {
            let rest = ring_without(&fleet, gone);
            let moved: Vec<u32> =
                (0..KEYS).filter(|number| owner(&full, *number) != owner(&rest, *number)).collect();
            assert!(moved.iter().all(|number| owner(&full, *number) == gone));
            let share = moved.len() as f64 / f64::from(KEYS);
            assert!(share <= 1.3 / 20.0, "{gone} left: {share:.4} moved, 1/n is {:.4}", 1.0 / 20.0);
        }
    }

    #[test]
    fn a_key_of_a_node_that_leaves_goes_to_the_successor_that_was_next() {
        let fleet = fleet(&[100; 6]);
        let (full, rest) = (ring(&fleet), ring_without(&fleet, 3));
        for key in (0..2_000).map(key) {
            let before: Vec<Seat> =
                full.owners(&key).iter().copied().filter(|seat| seat.index() != 3).collect();
            assert_eq!(before, rest.owners(&key)[..before.len()], "{key}");
        }
    }

    #[test]
    fn capacity_sets_the_share_of_keys() {
        let capacities = [100, 200, 50, 100, 400, 0];
        let owned = keys_owned(&fleet(&capacities));
        let total: u32 = capacities.iter().sum();
        for (capacity, owned) in capacities.iter().zip(&owned) {
            let fair = f64::from(KEYS) * f64::from(*capacity) / f64::from(total);
            let off = (f64::from(*owned) - fair).abs();
            assert!(off <= fair * 0.15, "capacity {capacity} owns {owned}, fair is {fair:.0}");
        }
    }

    #[test]
    fn capacity_counts_up_to_its_limit_and_no_further() {
        let tokens = |capacity| points(&member("a", "here", "shield", capacity)).count();
        assert_eq!(tokens(0), 0);
        assert_eq!(tokens(1), 6);
        assert_eq!(tokens(CAPACITY_MAX), 10 * tokens(CAPACITY_ORDINARY));
        assert_eq!(tokens(CAPACITY_MAX + 1), tokens(CAPACITY_MAX));
        assert_eq!(tokens(u32::MAX), tokens(CAPACITY_MAX));
    }

    #[test]
    fn owners_are_distinct_and_as_many_as_there_are_up_to_the_limit() {
        for size in 0..=OWNERS_MAX + 1 {
            let ring = ring(&fleet(&vec![100; size]));
            for key in (0..2_000).map(key) {
                let owners = ring.owners(&key);
                let distinct: BTreeSet<Seat> = owners.iter().copied().collect();
                assert_eq!(owners.len(), size.min(OWNERS_MAX), "{size} nodes, {key}");
                assert_eq!(distinct.len(), owners.len(), "{size} nodes, {key}: {owners:?}");
            }
        }
    }

    #[test]
    fn a_token_lists_the_members_that_follow_it_on_the_ring() {
        let fleet = fleet(&[10, 1, 3, 300, 1, 2]);
        let ring = ring(&fleet);
        let mut tokens: Vec<(u64, Seat)> = (0..)
            .map(Seat)
            .zip(&fleet)
            .flat_map(|(seat, member)| points(member).map(move |point| (point, seat)))
            .collect();
        tokens.sort();
        for key in (0..2_000).map(key) {
            let start = tokens.partition_point(|(point, _)| *point < key.ring_point());
            let mut found = Vec::new();
            for (_, seat) in tokens[start..].iter().chain(&tokens[..start]) {
                if !found.contains(seat) {
                    found.push(*seat);
                }
            }
            assert_eq!(ring.owners(&key), &found[..OWNERS_MAX], "{key}");
        }
    }

    #[test]
    fn points_are_the_same_in_every_build() {
        let first: Vec<u64> = points(&member("edge-1", "here", "shield", 100)).take(2).collect();
        assert_eq!(first, [9_464_140_461_346_231_182, 14_804_546_521_882_688_916]);
    }
}
