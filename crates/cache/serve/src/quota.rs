//! Counts what each site holds of a limit that all sites share, by the rule in `flow::quota`.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::DistributionName;
use parking_lot::{Mutex, MutexGuard};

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
        let mut permit = self.empty_permit(site);
        permit.resize(1).then_some(permit)
    }

    /// A permit for nothing yet.
    pub fn empty_permit(self: &Arc<Self>, site: &K) -> QuotaPermit<K> {
        QuotaPermit { quota: self.clone(), site: site.clone(), amount: 0 }
    }

    /// What all sites hold together.
    pub fn total(&self) -> u64 {
        self.lock().total
    }

    /// The sites that hold any of it.
    pub fn holders(&self) -> Vec<K> {
        self.lock().by_site.keys().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, Usage<K>> {
        self.usage.lock()
    }
}

impl<K: Ord + Clone> QuotaPermit<K> {
    /// Makes it one for `amount`, if its site may have that much.
    pub fn resize(&mut self, amount: u64) -> bool {
        if amount == self.amount {
            return true;
        }
        let mut usage = self.quota.lock();
        let own = usage.by_site.get(&self.site).copied().unwrap_or_default();
        let more = amount.saturating_sub(self.amount);
        if more > 0 && !flow::quota::admits(self.quota.limit, usage.total, own, more) {
            return false;
        }
        usage.total = usage.total - self.amount + amount;
        match own - self.amount + amount {
            0 => usage.by_site.remove(&self.site),
            own => usage.by_site.insert(self.site.clone(), own),
        };
        self.amount = amount;
        true
    }
}

impl<K: Ord + Clone> Drop for QuotaPermit<K> {
    fn drop(&mut self) {
        self.resize(0);
    }
}
