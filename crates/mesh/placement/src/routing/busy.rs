//! How busy an edge is, and how often it fails: what it says about itself, smoothed.

use std::collections::VecDeque;
use std::time::Duration;

/// Up to this load, an edge takes all viewers.
const FULL_FROM: f32 = 0.7;
/// Viewers come with a delay: DNS answers are valid for a while. If the load that edges report did
/// not change more slowly, too many viewers would be sent away before the first had left.
const SMOOTHED_OVER: Duration = Duration::from_secs(150);
/// The time for which failures count.
const RECENT: Duration = Duration::from_secs(30);

/// The share of networks that an edge with this load hands over to the next best edge.
pub(crate) fn share_handed_over(load: f32) -> f32 {
    ((load - FULL_FROM) / (1.0 - FULL_FROM)).clamp(0.0, 1.0)
}

/// The load of an edge over the last minutes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Busy(f32);

impl Busy {
    /// Notes the load during the last `time`, and returns the smoothed one.
    pub fn note(&mut self, load: f32, time: Duration) -> f32 {
        let weight = 1.0 - (-time.as_secs_f32() / SMOOTHED_OVER.as_secs_f32()).exp();
        self.0 += (load - self.0) * weight;
        self.0
    }
}

/// What was counted in the last half minute.
#[derive(Clone, Debug, Default)]
pub struct Recent(VecDeque<(Duration, [u64; 2])>);

impl Recent {
    /// Notes the numbers of responses and errors since the start, and returns the share of errors.
    pub fn failing(&mut self, now: Duration, counts: [u64; 2]) -> f32 {
        self.0.push_back((now, counts));
        while self.0.len() > 2 && now.saturating_sub(self.0[1].0) >= RECENT {
            self.0.pop_front();
        }
        let first = self.0.front().map_or(counts, |(_, first)| *first);
        let [responses, errors] = [0, 1].map(|at| counts[at].saturating_sub(first[at]) as f32);
        if responses > 0.0 { (errors / responses).min(1.0) } else { 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn viewers_are_handed_over_from_70_percent_on() {
        for (load, expect) in [(0.0, 0.0), (0.7, 0.0), (0.85, 0.5), (1.0, 1.0), (3.0, 1.0)] {
            assert!((share_handed_over(load) - expect).abs() < 0.001, "{load}");
        }
    }

    #[test]
    fn a_load_is_noticed_within_minutes() {
        let mut busy = Busy::default();
        let ten = Duration::from_secs(10);
        let after = |busy: &mut Busy, minutes: usize| {
            (0..6 * minutes).map(|_| busy.note(1.0, ten)).last().unwrap_or_default()
        };
        assert!((0.2..0.4).contains(&after(&mut busy, 1)));
        assert!(after(&mut busy, 5) > 0.8);
    }

    #[test]
    fn failures_count_for_half_a_minute() {
        let mut recent = Recent::default();
        for (second, counts, expect) in [
            (0, [0, 0], 0.0),
            (10, [10, 5], 0.5),
            (20, [20, 5], 0.25),
            (40, [20, 5], 0.0),
            (50, [20, 5], 0.0),
            (90, [21, 6], 1.0),
        ] {
            let found = recent.failing(Duration::from_secs(second), counts);
            assert!((found - expect).abs() < 0.001, "{second}: {found}");
        }
    }
}
