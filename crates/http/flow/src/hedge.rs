//! Hedging: when a request takes longer than nearly all others, a second one is sent, and the first
//! response wins.

use std::time::Duration;

use model::Moment;

use crate::latency::Latencies;

/// The share of requests that are not hedged.
const USUAL: f64 = 0.95;
/// No request is hedged earlier. An origin that takes half a second for a new object must get one
/// request for it, even if it answers most others at once.
const SOONEST: Duration = Duration::from_secs(1);

/// How long an origin may take of which too little is known, before its substitute is asked, too.
const UNKNOWN: Duration = Duration::from_secs(3);

/// How long to wait for a response before a second request is sent; `None` if too little is known
/// about the origin.
pub fn hedge_after(latencies: &mut Latencies, now: Moment) -> Option<Duration> {
    latencies.within(now, USUAL).map(|usual| usual.max(SOONEST))
}

/// The same for an origin with a substitute, which is asked instead of sending a second request.
pub fn substitute_after(latencies: &mut Latencies, now: Moment) -> Duration {
    hedge_after(latencies, now).unwrap_or(UNKNOWN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_slowest_requests_are_hedged_and_never_within_a_second() {
        for (millis, expect) in [(5, 1_000), (3_000, 3_000)] {
            let (mut latencies, now) = (Latencies::default(), Moment::START);
            assert_eq!(hedge_after(&mut latencies, now), None);
            assert_eq!(substitute_after(&mut latencies, now), UNKNOWN);
            for _ in 0..100 {
                latencies.note(now, Duration::from_millis(millis));
            }
            let wait = hedge_after(&mut latencies, now).unwrap().as_millis();
            assert!((expect..expect * 6 / 5 + 1).contains(&wait), "{wait}");
        }
    }
}
