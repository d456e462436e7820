//! What the distance and the load of a pool's member add to a request.

use std::time::Duration;

use model::Moment;

/// How long a measured RTT holds, and how soon a measurement that has failed is repeated.
const MEASURED_FOR: Duration = Duration::from_secs(5 * 60);
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// Stands for an RTT that is not known. Any measured member is nearer.
const UNKNOWN_RTT: Duration = Duration::from_secs(10);
/// With fewer requests in progress, a slow response is no sign of load.
const BUSY_REQUESTS: u32 = 8;
/// What a request waits at least once the adaptive limit is reached.
const QUEUED: Duration = Duration::from_secs(1);
/// The last response is one of so many in a mean latency.
const MEAN_OF: u32 = 8;

/// What one node has measured of one member.
#[derive(Debug, Default)]
pub struct Delay {
    rtt: Option<Duration>,
    measure_at: Moment,
    /// The mean latencies with fewer than [`BUSY_REQUESTS`] in progress, and with more.
    idle_latency: Option<Duration>,
    busy_latency: Option<Duration>,
}

impl Delay {
    /// Whether the RTT is to be measured now. The next time is then set.
    pub fn take_measurement(&mut self, now: Moment) -> bool {
        let is_due = self.measure_at <= now;
        if is_due {
            self.measure_at = now.plus(RETRY_AFTER);
        }
        is_due
    }

    /// Notes the result of a measurement that has succeeded.
    pub fn note_rtt(&mut self, now: Moment, rtt: Duration) {
        self.rtt = Some(rtt);
        self.measure_at = now.plus(MEASURED_FOR);
    }

    /// Notes the `latency` of a response that has begun with so many requests in progress.
    pub fn note_latency(&mut self, in_progress: u32, latency: Duration) {
        let mean = match in_progress < BUSY_REQUESTS {
            true => &mut self.idle_latency,
            false => &mut self.busy_latency,
        };
        *mean = Some(mean.map_or(latency, |mean| (mean * (MEAN_OF - 1) + latency) / MEAN_OF));
    }

    /// The RTT, or a very long time if it is not known.
    pub fn rtt(&self) -> Duration {
        self.rtt.unwrap_or(UNKNOWN_RTT)
    }

    /// The RTT, and the time that a further request would wait for those `in_progress` or `waiting`.
    pub fn estimate(&self, in_progress: u32, waiting: u32) -> Duration {
        let latencies = self.busy_latency.zip(self.idle_latency);
        let at_member = match latencies.filter(|_| in_progress >= BUSY_REQUESTS) {
            Some((busy, idle)) => busy.saturating_sub(idle),
            None => Duration::ZERO,
        };
        self.rtt() + at_member + if waiting > 0 { QUEUED } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_counts_only_as_far_as_it_raises_the_latency() {
        let ms = Duration::from_millis;
        let mut delay = Delay::default();
        delay.note_rtt(Moment::START, ms(2));
        delay.note_latency(1, ms(300));
        delay.note_latency(100, ms(300));
        assert_eq!(delay.estimate(100, 0), ms(2));
        delay.note_latency(100, ms(1_900));
        assert_eq!(delay.estimate(100, 0), ms(202));
        assert_eq!(delay.estimate(7, 0), ms(2));
        assert_eq!(delay.estimate(7, 1), ms(1_002));
    }
}
