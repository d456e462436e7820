//! Formats points in time for people: the date, and how long ago that was.
//!
//! Dates are in UTC, as in the log: the nodes of a mesh are in several time zones.

use std::time::Duration;

/// Formats a time since 1970: `23 Dec 2026 12:24:10`.
pub(crate) fn date(at: Duration) -> String {
    let at = model::date::utc(at);
    let (hour, minute, second) = at.as_hms();
    format!("{:02} {:.3} {} {hour:02}:{minute:02}:{second:02}", at.day(), at.month(), at.year())
}

/// Parses a time range of up to `days_max` into minutes.
pub(crate) fn minutes(given: &str, days_max: u32) -> Result<u32, String> {
    let minutes = model::duration::parse(given)
        .map_err(|invalid| invalid.to_string())?
        .as_secs()
        .div_ceil(60);
    let minutes = u32::try_from(minutes).ok().filter(|it| (1..=days_max * 1_440).contains(it));
    minutes.ok_or_else(|| format!("{given:?}: expected 1m to {days_max}d"))
}

/// Formats how long before `now` it was: `3 min ago`.
pub(crate) fn ago(at: Duration, now: Duration) -> String {
    match now.saturating_sub(at) {
        time if time.as_secs() < 2 => "just now".to_owned(),
        time => format!("{} ago", model::duration::format(time, [100, 100, 48])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_a_date_and_an_age() {
        let at = Duration::from_secs(1_798_028_650);
        assert_eq!(date(at), "23 Dec 2026 12:24:10");
        assert_eq!(date(Duration::MAX), "31 Dec 9999 23:59:59");
        for (later, expected) in [
            (0, "just now"),
            (99, "99 s ago"),
            (100, "1 min ago"),
            (5_999, "99 min ago"),
            (6_000, "1 h ago"),
            (172_799, "47 h ago"),
            (172_800, "2 days ago"),
        ] {
            assert_eq!(ago(at, at + Duration::from_secs(later)), expected);
        }
        assert_eq!(ago(at, Duration::ZERO), "just now", "another machine's clock");
    }
}
