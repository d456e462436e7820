//! What edges count for both versions during one stage of a rollout.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Bucket `n` has times below 2ⁿ ms, and the last one all longer ones.
const BUCKETS: usize = 16;
/// The same for sizes in bytes.
const SIZE_BUCKETS: usize = 32;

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
    /// How they ended. It travels beside the other counts.
    #[serde(skip)]
    pub endings: Endings,
}

/// How the requests under one version ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endings {
    /// Those that have ended, in whatever way.
    pub ended: u64,
    /// Those that still wait for the head of their response.
    pub waiting: u64,
    /// Those whose response broke off, or whose viewer left before its end.
    pub incomplete: u64,
    /// Those of the incomplete ones whose method is `GET` or `HEAD`.
    pub incomplete_reads: u64,
    /// Those with a 3xx other than 304.
    pub redirects: u64,
    /// Complete responses to a `GET` with the status 200, by their size.
    pub sizes: [u64; SIZE_BUCKETS],
}

impl Endings {
    /// Counts the size of a response.
    pub fn add_size(&mut self, bytes: u64) {
        self.sizes[((u64::BITS - bytes.leading_zeros()) as usize).min(SIZE_BUCKETS - 1)] += 1;
    }

    /// The number of sizes.
    pub fn sized(&self) -> u64 {
        self.sizes.iter().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// The median size, rounded up to a power of two.
    pub fn median_bytes(&self) -> Option<u64> {
        let half = Some(self.sized().div_ceil(2)).filter(|half| *half > 0)?;
        let mut below = 0_u64;
        let reaches_half = |count: &u64| {
            below = below.saturating_add(*count);
            below >= half
        };
        self.sizes.iter().position(reaches_half).map(|bucket| 1 << bucket)
    }

    /// The sizes that differ from `bytes`, a power of two, by more than `factor`.
    pub fn far_from(&self, bytes: u64, factor: u64) -> u64 {
        let is_far = |size: u64| size.max(bytes) / size.min(bytes) > factor;
        let far = self.sizes.iter().enumerate().filter(|(bucket, _)| is_far(1 << bucket));
        far.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }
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
            (&mut self.endings.ended, other.endings.ended),
            (&mut self.endings.waiting, other.endings.waiting),
            (&mut self.endings.incomplete, other.endings.incomplete),
            (&mut self.endings.incomplete_reads, other.endings.incomplete_reads),
            (&mut self.endings.redirects, other.endings.redirects),
        ];
        let latencies = self.latencies.iter_mut().zip(other.latencies);
        let sizes = self.endings.sizes.iter_mut().zip(other.endings.sizes);
        for (own, more) in counters.into_iter().chain(latencies).chain(sizes) {
            *own = own.saturating_add(more);
        }
    }
}
