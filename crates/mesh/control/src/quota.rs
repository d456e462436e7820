//! How distributions share the memory for purge records (rule R30), and the flushes that free it.

use model::limits::{DISTRIBUTIONS_MAX, EPOCHS_MAX, EPOCHS_TOTAL_MAX, SCOPES_MAX};
use model::{DistributionName, LogPosition};

/// Records that a distribution may always have, whatever the others have.
const RESERVED: usize = 50;
/// Above the threshold, a distribution may have one in so many of the records that are still free,
/// so that those who purge in bulk leave some for those who purge little.
const SHARE: usize = 8;

/// How many purge records a distribution may have after a purge of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PurgeQuota {
    threshold: usize,
}

impl PurgeQuota {
    /// The lowest threshold: one purge of the largest size.
    pub const THRESHOLD_MIN: usize = SCOPES_MAX;
    /// The highest threshold, and the default: the total stays below [`EPOCHS_TOTAL_MAX`], where
    /// `apply` would flush a distribution that has not purged.
    pub const THRESHOLD_MAX: usize = 3_000_000;

    /// The quota that applies from `threshold` records in the whole mesh on, if that is in range.
    pub fn new(threshold: usize) -> Option<PurgeQuota> {
        let range = PurgeQuota::THRESHOLD_MIN..=PurgeQuota::THRESHOLD_MAX;
        range.contains(&threshold).then_some(PurgeQuota { threshold })
    }

    /// Whether the quota applies while the mesh has `total` records.
    pub(crate) fn applies_at(self, total: usize) -> bool {
        total > self.threshold
    }

    /// Whether a distribution may keep its `records` while the mesh has `total`, these included.
    pub(crate) fn allows(self, records: usize, total: usize) -> bool {
        let free = self.ceiling().saturating_sub(total);
        !self.applies_at(total) || records <= RESERVED.max(free / SHARE)
    }

    /// The total beyond which only reserved records are added.
    const fn ceiling(self) -> usize {
        self.threshold + self.threshold / 25 * 4
    }
}

impl Default for PurgeQuota {
    fn default() -> PurgeQuota {
        PurgeQuota { threshold: PurgeQuota::THRESHOLD_MAX }
    }
}

const _: () = {
    let ceiling = PurgeQuota { threshold: PurgeQuota::THRESHOLD_MAX }.ceiling();
    assert!(ceiling + RESERVED * DISTRIBUTIONS_MAX + SCOPES_MAX <= EPOCHS_TOTAL_MAX);
    assert!(EPOCHS_MAX < PurgeQuota::THRESHOLD_MAX, "one site alone never meets the quota");
};

/// Records of a distribution were dropped to free memory, so copies that nobody purged count as
/// purged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flush {
    /// The distribution.
    pub distribution: DistributionName,
    /// The entry that caused it.
    pub position: LogPosition,
    /// The limit that was exceeded.
    pub reason: FlushReason,
}

/// Why a distribution was flushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushReason {
    /// Its own purge exceeded [`EPOCHS_MAX`].
    DistributionLimit,
    /// Its own purge exceeded the [`PurgeQuota`].
    Quota,
    /// The mesh exceeded a limit of all distributions together, and this one had the most records.
    MeshLimit,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quota_shrinks_from_the_threshold_on_and_never_below_the_reserve() {
        let quota = PurgeQuota::default();
        assert!(quota.allows(EPOCHS_MAX, 3_000_000));
        for (total, most) in [(3_000_008, 59_999), (3_400_000, 10_000), (3_900_000, RESERVED)] {
            assert!(quota.allows(most, total) && !quota.allows(most + 1, total), "{total}");
        }
    }

    #[test]
    fn a_threshold_is_accepted_only_within_its_range() {
        let given = [2_999, 3_000, 3_000_000, 3_000_001];
        assert_eq!(given.map(|one| PurgeQuota::new(one).is_some()), [false, true, true, false]);
    }
}
