//! Latencies: how long an origin usually takes, over the last half minute or so.
//!
//! Durations are counted in steps of a fifth, so that one origin costs half a kilobyte, however
//! many requests it gets.

use std::time::Duration;

use model::Moment;

/// The upper end of the first step.
const FIRST: Duration = Duration::from_millis(1);
/// How much longer each step is than the one before.
const GROWTH: f64 = 1.2;
/// The number of steps: the last one begins at two minutes, which no response may take.
const STEPS: usize = 66;
/// How long counts are collected before they begin to count as old; those before are dropped then.
const HALF: Duration = Duration::from_secs(15);
/// Fewer samples say nothing about the slowest of them.
const SAMPLES_MIN: u64 = 20;

/// The latencies of the recent requests to one origin.
#[derive(Clone, Debug)]
pub struct Latencies {
    began: Moment,
    current: [u32; STEPS],
    previous: [u32; STEPS],
}

impl Default for Latencies {
    fn default() -> Latencies {
        Latencies { began: Moment::START, current: [0; STEPS], previous: [0; STEPS] }
    }
}

impl Latencies {
    /// Counts a response that took `latency`.
    pub fn note(&mut self, now: Moment, latency: Duration) {
        self.turn(now);
        let count = &mut self.current[step_of(latency)];
        *count = count.saturating_add(1);
    }

    /// The time within which `share` of the recent responses arrived, rounded up to a step; `None`
    /// if there were too few of them.
    pub fn within(&mut self, now: Moment, share: f64) -> Option<Duration> {
        self.turn(now);
        let both = || self.previous.iter().zip(&self.current);
        let counts = || both().map(|(old, new)| u64::from(*old) + u64::from(*new));
        let total: u64 = counts().sum();
        let wanted = (total as f64 * share).ceil() as u64;
        let mut seen = 0;
        let step = counts().position(|count| {
            seen += count;
            seen >= wanted
        });
        step.filter(|_| total >= SAMPLES_MIN).map(end_of)
    }

    /// Forgets what is too old.
    fn turn(&mut self, now: Moment) {
        let age = now.since(self.began);
        if age < HALF {
            return;
        }
        let current = std::mem::replace(&mut self.current, [0; STEPS]);
        self.previous = if age < 2 * HALF { current } else { [0; STEPS] };
        self.began = now;
    }
}

fn step_of(latency: Duration) -> usize {
    let ratio = latency.as_secs_f64() / FIRST.as_secs_f64();
    let step = ratio.max(1.0).log(GROWTH).ceil() as usize;
    step.min(STEPS - 1)
}

fn end_of(step: usize) -> Duration {
    FIRST.mul_f64(GROWTH.powi(step as i32))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::at(Duration::from_secs(seconds))
    }

    #[test]
    fn the_slowest_twentieth_is_found_to_within_a_fifth() {
        let mut latencies = Latencies::default();
        for millis in 1..=1_000 {
            latencies.note(at(1), Duration::from_millis(millis));
        }
        for (share, millis) in [(0.5, 500), (0.95, 950), (1.0, 1_000)] {
            let found = latencies.within(at(2), share).unwrap().as_millis();
            assert!((millis..millis * 6 / 5 + 1).contains(&found), "{share}: {found} ms");
        }
    }

    #[test]
    fn few_or_old_samples_say_nothing() {
        let mut latencies = Latencies::default();
        for _ in 1..SAMPLES_MIN {
            latencies.note(at(1), Duration::from_millis(5));
        }
        assert_eq!(latencies.within(at(1), 0.95), None);
        latencies.note(at(1), Duration::from_millis(5));
        assert!(latencies.within(at(1), 0.95).is_some());
        assert!(latencies.within(at(20), 0.95).is_some());
        assert_eq!(latencies.within(at(50), 0.95), None);
    }

    #[test]
    fn every_duration_has_a_step() {
        let mut latencies = Latencies::default();
        for _ in 0..SAMPLES_MIN {
            latencies.note(at(0), Duration::ZERO);
        }
        assert_eq!(latencies.within(at(0), 1.0), Some(FIRST));
        latencies.note(at(0), Duration::MAX);
        assert!(latencies.within(at(0), 1.0).unwrap() > Duration::from_secs(120));
    }
}
