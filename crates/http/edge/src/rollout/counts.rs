//! An edge's counts for the present stages of rollouts.

use std::collections::BTreeMap;

use control::State;
use model::limits::rollouts::TRACKED_KEYS_MAX;
use model::rollout::{Comparison, Counts, RolloutId};
use model::{DistributionName, Moment};
use parking_lot::Mutex;
use ports::account::Side;
use wire::rollouts::StageCounts;

/// Answers for a key after which its misses are not blamed on a cold cache. It is more than one,
/// since `Vary` may select several copies.
const WARM_AFTER: u8 = 2;

/// An edge's counts for the distributions that are in a rollout.
#[derive(Default)]
pub struct RolloutCounts(Mutex<BTreeMap<DistributionName, Tally>>);

#[derive(Default)]
pub(crate) struct Tally {
    stage: (RolloutId, u32),
    pub(crate) comparison: Comparison,
    /// How often each key was answered, up to [`WARM_AFTER`].
    keys: BTreeMap<(Side, u64), u8>,
    pub(crate) is_probing: bool,
    pub(crate) next_probe: Moment,
}

impl RolloutCounts {
    /// The counts of all distributions.
    pub fn all<T: From<StageCounts>>(&self) -> Vec<T> {
        let of = |(name, tally): (&DistributionName, &Tally)| StageCounts {
            distribution: name.clone(),
            stage: tally.stage,
            comparison: tally.comparison,
        };
        self.0.lock().iter().map(of).map(T::from).collect()
    }

    /// Frees those of rollouts that have ended.
    pub fn forget_ended(&self, state: &State) {
        self.0.lock().retain(|name, _| state.candidate(name).is_some());
    }

    /// Changes the counts of `stage`, unless a later one has begun.
    pub(crate) fn update<T>(
        &self,
        name: &DistributionName,
        stage: (RolloutId, u32),
        change: impl FnOnce(&mut Tally) -> T,
    ) -> Option<T> {
        let mut all = self.0.lock();
        let tally = all.entry(name.clone()).or_default();
        if tally.stage < stage {
            *tally = Tally { stage, ..Tally::default() };
        }
        (tally.stage == stage).then(|| change(tally))
    }
}

impl Tally {
    /// Those of one version.
    pub(crate) fn of(&mut self, side: Side) -> &mut Counts {
        match side {
            Side::Current => &mut self.comparison.current,
            Side::Candidate | Side::Chosen => &mut self.comparison.candidate,
        }
    }

    /// Notes an answer for `key`, and returns whether a cache would have been warm for it.
    pub(crate) fn is_warm(&mut self, key: (Side, u64)) -> bool {
        if self.keys.len() >= TRACKED_KEYS_MAX && !self.keys.contains_key(&key) {
            return false;
        }
        let answers = self.keys.entry(key).or_default();
        let was_warm = *answers == WARM_AFTER;
        *answers = WARM_AFTER.min(*answers + 1);
        was_warm
    }
}
