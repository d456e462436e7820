//! The sites with a minimum or a maximum share of one disk, and how much they use of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::DistributionName;
use model::cache_share::Percentages;

/// The shares of the sites that have one.
pub(crate) type Shares = BTreeMap<DistributionName, Percentages>;

/// The same in bytes of one disk.
pub(crate) type Sites = BTreeMap<DistributionName, Arc<Site>>;

/// A site at its maximum evicts this part of it at once, since that takes reading rows.
const TRIMMED_SHARE: u64 = 16;

/// A site with a share of a disk.
#[derive(Debug)]
pub(crate) struct Site {
    /// Bytes that others cannot evict.
    min: AtomicU64,
    /// Bytes that it may have.
    max: AtomicU64,
    /// Bytes of its records, which `places` counts.
    pub(super) bytes: AtomicU64,
    /// The number of the segment from which it evicts its own records next.
    pub(super) hand: AtomicU64,
}

/// The sites with these `shares` of `bytes`. Those of `before` keep their records.
pub(super) fn sites(shares: &Shares, bytes: u64, before: &Sites) -> Sites {
    // Records may still refer to a site whose share is gone.
    for (_, gone) in before.iter().filter(|(name, _)| !shares.contains_key(*name)) {
        gone.set(Percentages { min: 0, max: 100 }, bytes);
    }
    let site = |(name, share): (&DistributionName, &Percentages)| {
        let site = before.get(name).cloned().unwrap_or_else(|| {
            let (min, max, bytes, hand) = Default::default();
            Arc::new(Site { min, max, bytes, hand })
        });
        site.set(*share, bytes);
        (name.clone(), site)
    };
    shares.iter().map(site).collect()
}

impl Site {
    /// Bytes of its records.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Bytes that it may have.
    pub(super) fn max(&self) -> u64 {
        self.max.load(Relaxed)
    }

    /// Bytes that it keeps when it has reached its maximum.
    pub(super) fn trimmed(&self) -> u64 {
        self.max() - self.max() / TRIMMED_SHARE
    }

    /// Bytes that it has beyond its minimum.
    pub(super) fn surplus(&self) -> u64 {
        self.bytes().saturating_sub(self.min.load(Relaxed))
    }

    /// Whether it has less than its minimum.
    pub(crate) fn is_below_minimum(&self) -> bool {
        self.bytes() < self.min.load(Relaxed)
    }

    /// Whether it has had to evict its own records, and still has about as many as it may.
    pub(crate) fn is_at_maximum(&self) -> bool {
        self.hand.load(Relaxed) > 0 && self.bytes() >= self.max() / 2
    }

    fn set(&self, share: Percentages, bytes: u64) {
        self.min.store(share.min_of(bytes), Relaxed);
        self.max.store(share.max_of(bytes).unwrap_or(u64::MAX), Relaxed);
    }
}
