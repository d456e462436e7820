//! The lowest RTT of the last seconds. quinn's minimum never rises when a route gets longer, and
//! its average rises with the load of either machine.

use std::time::{Duration, Instant};

/// A sample counts for one to two of these.
const PERIOD: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(super) struct RecentRtt {
    period_end: Instant,
    current: Duration,
    previous: Duration,
}

impl RecentRtt {
    pub(super) fn new(now: Instant) -> RecentRtt {
        RecentRtt { period_end: now, current: Duration::MAX, previous: Duration::MAX }
    }

    pub(super) fn record(&mut self, now: Instant, rtt: Duration) {
        if now >= self.period_end {
            *self = RecentRtt { period_end: now + PERIOD, current: rtt, previous: self.current };
        }
        self.current = self.current.min(rtt);
    }

    pub(super) fn lowest(&self) -> Option<Duration> {
        Some(self.current.min(self.previous)).filter(|rtt| *rtt < Duration::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_rise_counts() {
        let start = tokio::time::Instant::now().into_std();
        let mut recent = RecentRtt::new(start);
        assert_eq!(recent.lowest(), None);
        for (second, ms, expect) in [(0, 9, 9), (1, 2, 2), (10, 95, 2), (19, 90, 2), (20, 99, 90)] {
            recent.record(start + Duration::from_secs(second), Duration::from_millis(ms));
            assert_eq!(recent.lowest(), Some(Duration::from_millis(expect)), "{second}");
        }
    }
}
