//! What a part of the store is filled with, and for how long it keeps that.

use std::time::Duration;

use wire::caches::{ByOwnership, Copies};

/// The owned or the duplicate copies in a shard of memory, or on a disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) bytes: u64,
    pub(crate) eviction_age: MeanAge,
}

/// A moving average.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MeanAge(Option<f32>);

impl MeanAge {
    /// Adds `age` to an average of about the last `window` ones.
    pub(crate) fn add(&mut self, age: Duration, window: f32) {
        let mean = self.0.get_or_insert(age.as_secs_f32());
        *mean += (age.as_secs_f32() - *mean) / window;
    }
}

/// All `parts` together, each of which is indexed by [`ports::Ownership`].
pub(crate) fn total(parts: &[[Tally; 2]]) -> ByOwnership {
    let [owned, duplicate] = [0, 1].map(|ownership| {
        let tallies = parts.iter().map(|part| part[ownership]);
        let ages: Vec<f32> = tallies.clone().filter_map(|it| it.eviction_age.0).collect();
        Copies {
            bytes: tallies.map(|it| it.bytes).sum(),
            eviction_age_seconds: (ages.iter().sum::<f32>() as u64).checked_div(ages.len() as u64),
        }
    });
    ByOwnership { owned, duplicate }
}
