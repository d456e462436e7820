//! Points in time as people and logs write them: in UTC, with the Gregorian calendar.

use std::time::Duration;

use time::UtcDateTime;

/// The date and time at whole seconds since 1970; at most the end of the year 9999.
pub fn utc(since_1970: Duration) -> UtcDateTime {
    let seconds = i64::try_from(since_1970.as_secs()).unwrap_or(i64::MAX);
    UtcDateTime::from_unix_timestamp(seconds).unwrap_or(UtcDateTime::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leap_days_are_where_they_belong() {
        for (seconds, expect) in [
            (0, ("1970-01-01", (0, 0, 0))),
            (951_782_399, ("2000-02-28", (23, 59, 59))),
            (951_782_400, ("2000-02-29", (0, 0, 0))),
            (1_440_938_160, ("2015-08-30", (12, 36, 0))),
            (4_107_542_400, ("2100-03-01", (0, 0, 0))),
            (u64::MAX, ("9999-12-31", (23, 59, 59))),
        ] {
            let at = utc(Duration::from_secs(seconds));
            assert_eq!((at.date().to_string().as_str(), at.as_hms()), expect);
        }
    }
}
