//! What edges count for both versions during one stage of a rollout.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Bucket `n` has times below 2ⁿ ms, and the last one all longer ones.
const BUCKETS: usize = 16;

/// The counts of one distribution.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// Under the current version.
    pub current: Counts,
    /// Under the candidate.
    pub candidate: Counts,
    /// Failed reads of the candidate that were repeated under the current version.
    pub probes: u64,
    /// Those that failed there too.
    pub probe_failures: u64,
}

/// The requests of viewers under one version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// All of them.
    pub requests: u64,
    /// Those whose function has failed.
    pub function_failures: u64,
    /// Others with a 5xx.
    pub errors: u64,
    /// Those of the errors whose method is `GET` or `HEAD`.
    pub read_errors: u64,
    /// Those with a 4xx.
    pub refusals: u64,
    /// Those on which a cold cache has no effect: passes, and keys that the edge has had before.
    pub warm: u64,
    /// Those of the warm ones that the edge could not answer by itself.
    pub warm_misses: u64,
    /// The warm ones by their time to the first byte.
    pub latencies: [u64; BUCKETS],
}

impl Comparison {
    /// Adds the counts of another edge.
    pub fn add(&mut self, other: &Comparison) {
        self.current.add(&other.current);
        self.candidate.add(&other.candidate);
        self.probes = self.probes.saturating_add(other.probes);
        self.probe_failures = self.probe_failures.saturating_add(other.probe_failures);
    }
}

impl Counts {
    /// Counts the time to the first byte of a warm request.
    pub fn add_latency(&mut self, time: Duration) {
        let bucket = (u128::BITS - time.as_millis().leading_zeros()) as usize;
        self.latencies[bucket.min(BUCKETS - 1)] += 1;
    }

    /// Requests without an error.
    pub fn answered(&self) -> u64 {
        self.requests.saturating_sub(self.errors).saturating_sub(self.function_failures)
    }

    /// Requests that took at least `ms`, which is a power of two.
    pub fn slower_than(&self, ms: u64) -> u64 {
        let skipped = (u64::BITS - ms.leading_zeros()) as usize;
        self.latencies.iter().skip(skipped).fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// The p95 in milliseconds, rounded up to a power of two.
    pub fn p95_ms(&self) -> Option<u64> {
        let all = Some(self.slower_than(0)).filter(|all| *all > 0)?;
        (0..=BUCKETS).map(|bucket| 1 << bucket).find(|ms| self.slower_than(*ms) <= all / 20)
    }

    fn add(&mut self, other: &Counts) {
        let counters = [
            (&mut self.requests, other.requests),
            (&mut self.function_failures, other.function_failures),
            (&mut self.errors, other.errors),
            (&mut self.read_errors, other.read_errors),
            (&mut self.refusals, other.refusals),
            (&mut self.warm, other.warm),
            (&mut self.warm_misses, other.warm_misses),
        ];
        for (own, more) in
            counters.into_iter().chain(self.latencies.iter_mut().zip(other.latencies))
        {
            *own = own.saturating_add(more);
        }
    }
}
