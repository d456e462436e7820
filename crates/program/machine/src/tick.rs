//! One clock tick for all loops that poll, so that an idle node wakes once for all of them.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::Instant;

const TICK: Duration = Duration::from_millis(250);

/// Differs between nodes, so that they do not all act at the same instant.
static FIRST_TICK: LazyLock<Instant> = LazyLock::new(Instant::now);

/// When a pause of `interval` that begins now ends.
pub(super) fn deadline(interval: Duration) -> Instant {
    let first = *FIRST_TICK;
    let now = Instant::now();
    now + shortened(interval, now - first)
}

/// A pause of whole ticks ends on a tick, and so up to one early. Any other is exact.
fn shortened(interval: Duration, since_first_tick: Duration) -> Duration {
    let rest = |time: Duration| Duration::from_nanos_u128(time.as_nanos() % TICK.as_nanos());
    match rest(interval).is_zero() {
        true => interval.saturating_sub(rest(since_first_tick)),
        false => interval,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pauses_of_whole_ticks_end_on_a_tick() {
        for (interval, now, end) in [
            (250, 0, 250),
            (250, 251, 500),
            (250, 499, 500),
            (1_000, 260, 1_250),
            (0, 260, 260),
            (100, 260, 360),
            (300, 260, 560),
        ] {
            let [interval, now, end] = [interval, now, end].map(Duration::from_millis);
            assert_eq!(now + shortened(interval, now), end, "{interval:?} at {now:?}");
        }
    }
}
