//! The work of one node on dictionaries and deltas, and its counts of versioned files.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use model::limits::DISTRIBUTIONS_MAX;
use model::limits::versioned::{DELTA_INPUT_BYTES_MAX, DELTA_JOBS_MAX};
use model::{CacheKey, DistributionName, Moment};
use wire::versioned::Counts;

use crate::quota::{Quota, QuotaPermit};
use crate::world::marks::Marks;
use crate::world::standing::lock;

/// The work of one node on dictionaries and deltas, and its counts of versioned files.
pub struct Versioned {
    counts: Mutex<BTreeMap<DistributionName, Counts>>,
    begun: Mutex<Marks<CacheKey>>,
    jobs: Arc<Quota>,
    pub(crate) input_bytes: Arc<Quota>,
}

impl Default for Versioned {
    fn default() -> Versioned {
        Versioned {
            counts: Mutex::default(),
            begun: Mutex::default(),
            jobs: Arc::new(Quota::new(DELTA_JOBS_MAX)),
            input_bytes: Arc::new(Quota::new(DELTA_INPUT_BYTES_MAX)),
        }
    }
}

impl Versioned {
    /// The counts of all sites that have any.
    pub fn counts(&self) -> Vec<(DistributionName, Counts)> {
        lock(&self.counts).iter().map(|(site, counts)| (site.clone(), *counts)).collect()
    }

    pub(crate) fn count(&self, site: &DistributionName, add: impl FnOnce(&mut Counts)) {
        let mut all = lock(&self.counts);
        if all.len() < DISTRIBUTIONS_MAX || all.contains_key(site) {
            add(all.entry(site.clone()).or_default());
        }
    }

    /// Admits the job `key`, unless there are too many, or it was begun less than a `pause` ago.
    pub(crate) fn begin(
        &self,
        site: &DistributionName,
        key: CacheKey,
        now: Moment,
        pause: Duration,
    ) -> Option<QuotaPermit> {
        let mut begun = lock(&self.begun);
        let permit = (!begun.has(&key, now)).then(|| self.jobs.permit(site))??;
        begun.set(key, (), now.plus(pause));
        Some(permit)
    }

    /// Replaces the pause of the job `key`.
    pub(crate) fn pause(&self, key: CacheKey, until: Moment) {
        lock(&self.begun).set(key, (), until);
    }
}
