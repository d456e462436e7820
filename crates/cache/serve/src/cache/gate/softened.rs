//! The time from which a copy counts as stale after a soft purge (rule R20).

use std::time::Duration;

use caching::Validity;
use model::{LogPosition, Moment};
use ports::CachedResponse;

use super::Judge;

impl Judge<'_> {
    /// The validity of a `copy` that a soft purge covers. The log does not say whether that came
    /// with a change of settings, so any change since the fetch counts (R34).
    pub(super) fn softened(&self, copy: &CachedResponse) -> Validity {
        let since = self.now.since(self.softened_since(copy));
        let site = &self.request.resolved.distribution;
        let changed_at = self.known.state.settings_changed_at(site, self.request.behavior());
        match copy.object.head.as_of < changed_at {
            true => Validity::Outdated(since),
            false => Validity::Softened(since),
        }
    }

    /// Since when a soft purge has made `copy` stale. One from a disk has forgotten that, so it is
    /// the time at which this node applied the purge, or else that at which the copy was made.
    fn softened_since(&self, copy: &CachedResponse) -> Moment {
        if !copy.is_restored() {
            return copy.softened_since(self.now);
        }
        let mut before = copy.born_at;
        let mut after = self.now;
        let mut known = before;
        while after.since(before) > Duration::from_secs(1) {
            let middle = before.plus(after.since(before) / 2);
            match self.world.ledger.applied_at(middle) {
                LogPosition::ZERO => before = middle,
                applied if self.is_good(applied, &copy.object.tags) => after = middle,
                _ => {
                    before = middle;
                    known = middle;
                }
            }
        }
        known
    }
}
