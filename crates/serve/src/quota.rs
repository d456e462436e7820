//! Counts what each site holds of a limit that all sites share, by the rule in `flow::quota`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use model::DistributionName;

/// A limit that no site can use up for the others.
#[derive(Debug)]
pub struct Quota {
    limit: u64,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    total: u64,
    by_site: BTreeMap<DistributionName, u64>,
}

/// One unit of a quota, until this is dropped.
pub struct QuotaPermit {
    quota: Arc<Quota>,
    site: DistributionName,
}

impl Quota {
    /// A quota of which one site can have `limit`.
    pub fn new(limit: u64) -> Quota {
        Quota { limit, usage: Mutex::default() }
    }

    /// One unit for `site`, if it may have one more.
    pub fn permit(self: &Arc<Self>, site: &DistributionName) -> Option<QuotaPermit> {
        self.reserve(site, 1).then(|| QuotaPermit { quota: self.clone(), site: site.clone() })
    }

    /// Reserves `amount` for `site`, and returns whether it may have that much more.
    pub(crate) fn reserve(&self, site: &DistributionName, amount: u64) -> bool {
        let mut usage = self.lock();
        let own = usage.by_site.get(site).copied().unwrap_or_default();
        let fits = flow::quota::admits(self.limit, usage.total, own, amount);
        if fits && amount > 0 {
            usage.total += amount;
            usage.by_site.insert(site.clone(), own + amount);
        }
        fits
    }

    /// Releases `amount` of what `site` has reserved.
    pub(crate) fn release(&self, site: &DistributionName, amount: u64) {
        if amount == 0 {
            return;
        }
        let mut usage = self.lock();
        usage.total -= amount;
        match usage.by_site.get_mut(site) {
            Some(own) if *own > amount => *own -= amount,
            Some(_) | None => drop(usage.by_site.remove(site)),
        }
    }

    /// What all sites hold together.
    pub fn total(&self) -> u64 {
        self.lock().total
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for QuotaPermit {
    fn drop(&mut self) {
        self.quota.release(&self.site, 1);
    }
}
