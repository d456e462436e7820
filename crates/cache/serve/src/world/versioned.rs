//! The work of one node on dictionaries and deltas, and its counts of versioned files.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use model::DistributionName;
use model::limits::DISTRIBUTIONS_MAX;
use model::limits::versioned::{DELTA_INPUT_BYTES_MAX, DELTA_JOBS_MAX};
use wire::versioned::Counts;

use crate::quota::Quota;
use crate::world::standing::lock;

/// The work of one node on dictionaries and deltas, and its counts of versioned files.
pub struct Versioned {
    counts: Mutex<BTreeMap<DistributionName, Counts>>,
    pub(crate) jobs: Arc<Quota>,
    pub(crate) input_bytes: Arc<Quota>,
}

impl Default for Versioned {
    fn default() -> Versioned {
        Versioned {
            counts: Mutex::default(),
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
}
