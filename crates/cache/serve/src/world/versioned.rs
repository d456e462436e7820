//! The work of one node on dictionaries and deltas, and its counts of versioned files.

use std::sync::Arc;

use model::limits::versioned::{DELTA_INPUT_BYTES_MAX, DELTA_JOBS_MAX};
use wire::versioned::VersionedSite;

use crate::quota::Quota;
use crate::world::counts::SiteCounts;

pub struct Versioned {
    pub counts: SiteCounts<VersionedSite>,
    pub(crate) jobs: Arc<Quota>,
    pub(crate) input_bytes: Arc<Quota>,
}

impl Default for Versioned {
    fn default() -> Versioned {
        Versioned {
            counts: SiteCounts::default(),
            jobs: Arc::new(Quota::new(DELTA_JOBS_MAX)),
            input_bytes: Arc::new(Quota::new(DELTA_INPUT_BYTES_MAX)),
        }
    }
}
