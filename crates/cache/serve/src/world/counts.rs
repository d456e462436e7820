//! What a node has counted for each site since it started.

use std::collections::BTreeMap;

use model::DistributionName;
use model::limits::DISTRIBUTIONS_MAX;
use parking_lot::Mutex;

/// Counts of the type `T`, by site.
#[derive(Default)]
pub struct SiteCounts<T>(Mutex<BTreeMap<DistributionName, T>>);

impl<T: Clone + Default> SiteCounts<T> {
    /// The counts of all sites that have any.
    pub fn all(&self) -> Vec<(DistributionName, T)> {
        self.0.lock().iter().map(|(site, counts)| (site.clone(), counts.clone())).collect()
    }

    /// Changes those of `site`.
    pub fn add(&self, site: &DistributionName, change: impl FnOnce(&mut T)) {
        let mut all = self.0.lock();
        if all.len() < DISTRIBUTIONS_MAX || all.contains_key(site) {
            change(all.entry(site.clone()).or_default());
        }
    }
}
