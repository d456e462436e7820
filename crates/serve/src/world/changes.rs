//! The requests in progress on one node that may change something at an origin.

use std::sync::Arc;

use model::DistributionName;
use model::limits::CHANGES_MAX;

use crate::quota::{Quota, QuotaPermit};

/// The changes in progress on one node.
#[derive(Clone)]
pub struct Changes(Arc<Quota>);

impl Default for Changes {
    fn default() -> Changes {
        Changes(Arc::new(Quota::new(CHANGES_MAX as u64)))
    }
}

impl Changes {
    /// Starts a change at `site`, unless there are too many.
    pub fn begin(&self, site: &DistributionName) -> Option<QuotaPermit> {
        self.0.permit(site)
    }

    /// The number of changes in progress.
    pub fn running(&self) -> usize {
        self.0.total() as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_at_the_limit_of_changes_does_not_block_others() {
        let (changes, [shop, blog]) =
            (Changes::default(), ["shop", "blog"].map(|name| name.parse().unwrap()));
        let mut all: Vec<_> = (0..CHANGES_MAX).filter_map(|_| changes.begin(&shop)).collect();
        assert_eq!(all.len(), CHANGES_MAX);
        assert!(changes.begin(&shop).is_none());
        assert!(changes.begin(&blog).is_some());
        assert_eq!(changes.running(), CHANGES_MAX);
        all.pop();
        assert!(changes.begin(&shop).is_some());
    }
}
