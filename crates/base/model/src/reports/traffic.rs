//! Figures about the requests of viewers, which nodes tell each other while somebody looks.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Upper bounds of the time until a response begins, in milliseconds. The last class has the rest.
const TIMES_MS: [u64; 11] = [1, 3, 10, 30, 100, 200, 500, 1_000, 3_000, 10_000, 60_000];

/// Requests slower than this are slow.
pub const SLOW: Duration = Duration::from_secs(1);

/// Counts of requests whose responses have ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// All of them.
    pub requests: u64,
    /// Those that an edge answered from its cache.
    pub hits: u64,
    /// Those with a status from 500 to 599.
    pub errors: u64,
    /// Bytes of their bodies.
    pub bytes: u64,
    /// Requests that the node sent to origins, for its own viewers and for those of others.
    pub fetches: u64,
    /// How many began within each of the times.
    pub times: Times,
    /// The same for those that were no hits.
    pub miss_times: Times,
}

/// Numbers of responses, by the time until they began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times([u64; TIMES_MS.len()]);

impl Times {
    /// Counts a response that took so long.
    #[inline]
    pub fn add(&mut self, took: Duration) {
        let took = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let class = TIMES_MS.iter().position(|bound| took <= bound * 1_000);
        self.0[class.unwrap_or(TIMES_MS.len() - 1)] += 1;
    }

    /// Adds the numbers of `other`.
    pub fn join(&mut self, other: &Times) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, more)| *sum += more);
    }

    /// All responses.
    pub fn count(&self) -> u64 {
        self.0.iter().sum()
    }

    /// Those that took longer than [`SLOW`] to begin.
    pub fn slow(&self) -> u64 {
        const FIRST: usize = {
            let mut class = 0;
            while TIMES_MS[class] as u128 <= SLOW.as_millis() {
                class += 1;
            }
            class
        };
        self.0[FIRST..].iter().sum()
    }

    /// The time within which `share` of them began, rounded up; none without any.
    pub fn within(&self, share: f64) -> Option<Duration> {
        let wanted = (self.count() as f64 * share).ceil().max(1.0) as u64;
        let mut so_far = 0;
        let reached = TIMES_MS.iter().zip(self.0).find(|(_, count)| {
            so_far += count;
            so_far >= wanted
        });
        reached.map(|(bound, _)| Duration::from_millis(*bound))
    }
}

impl Counts {
    /// Adds the counts of `other`.
    pub fn add(&mut self, other: &Counts) {
        self.requests += other.requests;
        self.hits += other.hits;
        self.errors += other.errors;
        self.bytes += other.bytes;
        self.fetches += other.fetches;
        self.times.join(&other.times);
        self.miss_times.join(&other.miss_times);
    }
}

/// Counts of some minutes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// When it began, in seconds since 1970.
    pub began: u64,
    /// What was counted.
    pub counts: Counts,
    /// The share of the machine's processors that the node needed, in percent: more than 100 if it
    /// had to wait for them.
    pub load: u16,
}

/// The requests that a node itself has refused in this minute and the one before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusals {
    /// All requests of that time, refused or not.
    pub requests: u64,
    /// The same by site.
    pub distributions: Vec<(String, u64)>,
    /// The number of refused ones, by cause.
    pub causes: Vec<(RefusalCause, u64)>,
}

/// Why requests were refused.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RefusalCause {
    /// Their site, if they have one.
    pub distribution: Option<String>,
    /// The status of the responses.
    pub status: u16,
    /// The `detail` of their `Cache-Status`.
    pub detail: String,
}

/// The requests that one rule has matched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleCounts {
    /// Its site.
    pub distribution: String,
    /// Its name.
    pub rule: String,
    /// Requests that met its conditions.
    pub matches: u64,
    /// Those that it refused or challenged; in the mode `count`, would have.
    pub refusals: u64,
}

/// By what URLs are ranked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Rank {
    /// Requests.
    #[default]
    Requests,
    /// Requests that the cache of an edge could not answer.
    Misses,
    /// Bytes sent.
    Bytes,
    /// Responses with a status from 500 to 599.
    Errors,
    /// Responses that took longer than a second to begin.
    Slow,
}

impl Rank {
    /// All of them, in the order of their declaration.
    pub const ALL: [Rank; 5] =
        [Rank::Requests, Rank::Misses, Rank::Bytes, Rank::Errors, Rank::Slow];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rounded_up_to_their_class() {
        let mut times = Times::default();
        assert_eq!(times.within(0.5), None);
        for ms in [1, 2, 2, 50, 1_000, 1_001, 90_000] {
            times.add(Duration::from_millis(ms));
        }
        let found = [0.1, 0.5, 0.7, 0.8, 1.0].map(|share| times.within(share).unwrap());
        assert_eq!(found.map(|time| time.as_millis()), [1, 100, 1_000, 3_000, 60_000]);
        let mut twice = times;
        twice.join(&times);
        assert_eq!((times.slow(), twice.slow(), twice.count()), (2, 4, 14));
        assert_eq!(twice.within(0.5), times.within(0.5));
    }
}
