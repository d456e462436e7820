//! The requests in progress on one node that may change something at an origin.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use model::limits::CHANGES_MAX;

/// The changes in progress on one node.
#[derive(Clone, Default)]
pub struct Changes {
    running: Arc<AtomicUsize>,
}

/// A change in progress.
pub(super) struct UnderWay(Changes);

impl Changes {
    /// Starts a change, unless there are too many.
    pub(super) fn begin(&self) -> Option<UnderWay> {
        let before = self.running.fetch_add(1, Ordering::AcqRel);
        let underway = UnderWay(self.clone());
        (before < CHANGES_MAX).then_some(underway)
    }

    /// The number of changes in progress.
    pub fn running(&self) -> usize {
        self.running.load(Ordering::Acquire)
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn so_many_changes_are_under_way_at_once_and_no_more() {
        let changes = Changes::default();
        let mut all: Vec<UnderWay> = (0..CHANGES_MAX).filter_map(|_| changes.begin()).collect();
        assert_eq!(all.len(), CHANGES_MAX);
        assert!(changes.begin().is_none());
        assert_eq!(changes.running(), CHANGES_MAX);
        all.pop();
        assert!(changes.begin().is_some());
    }
}
