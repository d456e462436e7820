//! Runs: consecutive slices of a large object that have the same owners.
//!
//! Each run has its own point on the rings, so the load of one object is spread over all nodes of a
//! tier. The object's owners keep its first run, so a viewer's first bytes take no further hop.
//! They also keep the two slices that tell whether a download of it is worth resuming.

use model::CacheKey;
use model::limits::RESUMED_SLICES_MIN;

/// The slices of a run. Every node must use the same number, or slices are fetched twice.
pub const RUN_SLICES: u64 = 4;

/// The key by which the run with slice `number` of the object under `key` is placed. It does not
/// depend on the object's version, so a node can compute it before it has the manifest.
pub fn run_key(key: &CacheKey, number: u64) -> CacheKey {
    CacheKey::of(&[b"run", key.as_bytes(), &(number / RUN_SLICES).to_le_bytes()])
}

/// Whether slice `number` of an object that ends with slice `last` belongs to the owners of its
/// run, and not to those of the object.
pub fn is_spread(number: u64, last: u64) -> bool {
    number >= RUN_SLICES && number != RESUMED_SLICES_MIN && number != last
}

#[cfg(test)]
mod tests {
    use model::{LogPosition, Tier};

    use super::*;
    use crate::View;
    use crate::view::tests::member;

    #[test]
    fn slices_of_one_run_share_a_key() {
        let key = CacheKey::of(&[b"film"]);
        assert_eq!(run_key(&key, RUN_SLICES), run_key(&key, 2 * RUN_SLICES - 1));
        assert_ne!(run_key(&key, RUN_SLICES), run_key(&key, 2 * RUN_SLICES));
        assert_ne!(run_key(&key, RUN_SLICES), run_key(&CacheKey::of(&[b"other"]), RUN_SLICES));
    }

    #[test]
    fn object_owners_keep_the_first_run_and_the_slices_that_decide_on_resuming() {
        let kept: Vec<u64> = (0..=99).filter(|number| !is_spread(*number, 99)).collect();
        assert_eq!(kept, [0, 1, 2, 3, RESUMED_SLICES_MIN, 99]);
    }

    #[test]
    fn runs_of_one_object_are_spread_evenly_over_both_rings() {
        let members = ["a", "b", "c", "d"].map(|name| member(name, "eu", "regional,shield", 100));
        let (view, key) = (View::build(LogPosition::ZERO, members), CacheKey::of(&[b"film"]));
        for tier in [Tier::Regional, Tier::Shield] {
            let mut slices = [0; 4];
            for number in 0..4_000 {
                let owners = view.owners(tier, &"eu".parse().unwrap(), &run_key(&key, number));
                slices[owners[0].index()] += 1;
            }
            assert!(slices.iter().all(|share| (750..1_250).contains(share)), "{slices:?}");
        }
    }
}
