//! Counts what each site holds of a limit that all sites share, by the rule in `flow::quota`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use model::DistributionName;

/// A limit that no site can use up for the others.
#[derive(Debug)]
pub struct Quota<K = DistributionName> {
    limit: u64,
    usage: Mutex<Usage<K>>,
}

#[derive(Debug)]
struct Usage<K> {
    total: u64,
    by_site: BTreeMap<K, u64>,
}

/// A part of a quota, until this is dropped.
pub struct QuotaPermit<K: Ord + Clone = DistributionName> {
    quota: Arc<Quota<K>>,
    site: K,
    amount: u64,
}

impl<K: Ord + Clone> Quota<K> {
    /// A quota of which one site can have `limit`.
    pub fn new(limit: u64) -> Quota<K> {
        Quota { limit, usage: Mutex::new(Usage { total: 0, by_site: BTreeMap::new() }) }
    }

    /// One unit for `site`, if it may have one more.
    pub fn permit(self: &Arc<Self>, site: &K) -> Option<QuotaPermit<K>> {
        self.permit_for(site, 1)
    }

    /// The same for any `amount`.
    pub(crate) fn permit_for(self: &Arc<Self>, site: &K, amount: u64) -> Option<QuotaPermit<K>> {
        self.reserve(site, amount).then(|| QuotaPermit {
            quota: self.clone(),
            site: site.clone(),
            amount,
        })
    }

    /// Reserves `amount` for `site`, and returns whether it may have that much more.
    pub(crate) fn reserve(&self, site: &K, amount: u64) -> bool {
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
    pub(crate) fn release(&self, site: &K, amount: u64) {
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

    fn lock(&self) -> MutexGuard<'_, Usage<K>> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord + Clone> Drop for QuotaPermit<K> {
    fn drop(&mut self) {
        self.quota.release(&self.site, self.amount);
    }
}
