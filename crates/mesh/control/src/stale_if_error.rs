//! What distributions with `when_fenced = "stale-if-error"` require of all members (R23).
//!
//! A node serves their copies without a lease while the origin fails, even after a restart. So no
//! time limit fences a purge of one: every member must have applied it, or else the change with
//! which the distribution left the mode. The leader logs how far all members have come, so that
//! its successor need not hear that from a node that has stopped since.

use imbl::OrdMap;
use model::{DistributionName, LogPosition};
use serde::{Deserialize, Serialize};

use crate::maps;

/// Purges that are remembered one by one while a member is behind.
const PURGES_MAX: usize = 10_000;

/// The distributions in this mode, and their purges that some member may not have applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StaleIfError {
    /// With the position at which each has left the mode, if it has.
    #[serde(deserialize_with = "maps::read")]
    sites: OrdMap<DistributionName, Option<LogPosition>>,
    /// For the position of each purge, the one that all members must have applied.
    #[serde(deserialize_with = "maps::read")]
    purges: OrdMap<LogPosition, LogPosition>,
    /// Any entry up to here may be a purge that was dropped from `purges`.
    dropped_through: LogPosition,
    applied_by_all: LogPosition,
    changed_at: LogPosition,
}

impl StaleIfError {
    /// The position that every member must have applied before the entry at `position` is fenced.
    pub fn required(&self, position: LogPosition) -> Option<LogPosition> {
        let dropped = (position <= self.dropped_through).then_some(position);
        let required = dropped.or_else(|| self.purges.get(&position).copied());
        required.filter(|required| *required > self.applied_by_all)
    }

    /// The last entry that a node must not forget once it has acknowledged it.
    pub fn changed_at(&self) -> LogPosition {
        self.changed_at
    }

    /// Whether anything waits for all members.
    pub fn is_waiting(&self) -> bool {
        self.changed_at > self.applied_by_all
    }

    /// Whether something that waits is over if all members have applied `position`.
    pub fn is_relieved_by(&self, position: LogPosition) -> bool {
        let left = self.sites.values().flatten();
        let mut awaited = left.chain(self.purges.values()).chain([&self.changed_at]);
        position > self.applied_by_all && awaited.any(|awaited| *awaited <= position)
    }

    /// Whether the purges of the distribution `name` wait for all members.
    pub(crate) fn has_site(&self, name: &DistributionName) -> bool {
        self.sites.contains_key(name)
    }

    /// Notes whether the distribution `name` is in the mode from `at` on.
    pub(crate) fn set(&mut self, at: LogPosition, name: &DistributionName, is_in_mode: bool) {
        let was_in_mode = self.sites.get(name) == Some(&None);
        if is_in_mode != was_in_mode {
            self.sites.insert(name.clone(), was_in_mode.then_some(at));
            self.changed_at = at;
        }
    }

    /// Notes a purge of the distribution `name`.
    pub(crate) fn purge(&mut self, at: LogPosition, name: &DistributionName) {
        let Some(left_at) = self.sites.get(name) else { return };
        let required = left_at.unwrap_or(at).max(self.purges.get(&at).copied().unwrap_or_default());
        self.purges.insert(at, required);
        self.changed_at = self.changed_at.max(required);
        if self.purges.len() > PURGES_MAX
            && let Some((oldest, _)) = self.purges.get_min().copied()
        {
            self.purges.remove(&oldest);
            self.dropped_through = oldest;
        }
    }

    /// Notes that every member has applied `position`.
    pub(crate) fn note_applied_by_all(&mut self, position: LogPosition) {
        self.applied_by_all = self.applied_by_all.max(position);
        let sites = std::mem::take(&mut self.sites).into_iter();
        self.sites = sites.filter(|(_, left)| left.is_none_or(|at| at > position)).collect();
        let purges = std::mem::take(&mut self.purges).into_iter();
        self.purges = purges.filter(|(_, required)| *required > position).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> LogPosition {
        LogPosition::new(0, index)
    }

    #[test]
    fn purges_wait_for_all_members_until_these_know_that_the_mode_was_left() {
        let [shop, blog] = ["shop", "blog"].map(|name| name.parse().unwrap());
        let mut all = StaleIfError::default();
        all.set(at(1), &blog, false);
        all.purge(at(2), &blog);
        assert_eq!(all, StaleIfError::default(), "other meshes write no such section");

        all.set(at(3), &shop, true);
        all.purge(at(4), &shop);
        all.purge(at(5), &blog);
        all.set(at(6), &shop, false);
        all.purge(at(7), &shop);
        let required = |all: &StaleIfError| [4, 5, 7, 8].map(|index| all.required(at(index)));
        assert_eq!(required(&all), [Some(at(4)), None, Some(at(6)), None]);
        assert_eq!(all.changed_at(), at(6));

        assert!(!all.is_relieved_by(at(3)) && all.is_relieved_by(at(5)));
        all.note_applied_by_all(at(5));
        assert_eq!(required(&all), [None, None, Some(at(6)), None]);
        assert!(all.is_waiting() && !all.is_relieved_by(at(5)));
        all.note_applied_by_all(at(6));
        all.purge(at(8), &shop);
        assert_eq!((required(&all), all.is_waiting()), ([None; 4], false));
    }

    #[test]
    fn a_purge_that_is_no_longer_listed_still_waits() {
        let shop = "shop".parse().unwrap();
        let mut all = StaleIfError::default();
        all.set(at(1), &shop, true);
        (2..PURGES_MAX as u64 + 10).for_each(|index| all.purge(at(index), &shop));
        assert_eq!((all.purges.len(), all.required(at(2))), (PURGES_MAX, Some(at(2))));
    }
}
