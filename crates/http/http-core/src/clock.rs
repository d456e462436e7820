//! The time for `Date` and for ages. It is that of the other nodes if this machine's clock is wrong.

use std::time::{Duration, SystemTime};

use parking_lot::RwLock;
use tokio::time::Instant;

/// The corrected time at some instant. It runs on with the monotonic clock, so it stays right when
/// the wall clock is set.
static CORRECTED: RwLock<Option<(Instant, SystemTime)>> = RwLock::new(None);

/// The present time.
pub fn now() -> SystemTime {
    let corrected = *CORRECTED.read();
    corrected.map_or_else(wall, |(at, time)| time + at.elapsed())
}

/// From now on, the time is so far ahead of the wall clock as it is now. `None` ends that.
pub fn correct(offset_ms: Option<i64>) {
    let shifted = |offset_ms: i64| {
        let offset = Duration::from_millis(offset_ms.unsigned_abs());
        if offset_ms < 0 { wall().checked_sub(offset) } else { wall().checked_add(offset) }
    };
    let is_date = |time: &SystemTime| {
        time.duration_since(SystemTime::UNIX_EPOCH).is_ok_and(|since| since < LAST_DATE)
    };
    let corrected = offset_ms.and_then(shifted).filter(is_date).map(|time| (Instant::now(), time));
    *CORRECTED.write() = corrected;
}

/// The year 9000: `Date` has four digits for years.
const LAST_DATE: Duration = Duration::from_secs(221_845_392_000);

#[expect(clippy::disallowed_methods, reason = "this is the clock that the others ask")]
fn wall() -> SystemTime {
    SystemTime::now()
}
