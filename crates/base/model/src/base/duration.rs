//! Durations as people type and read them: `500ms`, `1m30s`, `1.5h`, `2 days`, `1w`, or plain seconds.

use std::time::Duration;

use crate::name::Invalid;

/// The names of each unit, and its milliseconds.
const UNITS: [(&[&str], u64); 7] = [
    (&["ms", "msec", "millisecond", "milliseconds"], 1),
    (&["s", "sec", "secs", "second", "seconds"], 1_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000),
    (&["d", "day", "days"], 86_400_000),
    (&["w", "week", "weeks"], 7 * 86_400_000),
    (&["y", "year", "years"], 365 * 86_400_000),
];

/// The pause of an exponential back-off: `first`, doubled so many `times`, but at most `longest`.
pub fn back_off(first: Duration, times: u32, longest: Duration) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(times)).min(longest)
}

/// Parses a duration of whole milliseconds. Its units go from the largest to the smallest.
pub fn parse(given: &str) -> Result<Duration, Invalid> {
    let refuse = |expected| Invalid::new("duration", given, expected);
    let text = given.trim();
    if text.strip_suffix('M').is_some_and(|number| number.trim_end().chars().all(is_numeric)) {
        // nginx and systemd read `1M` as a month.
        return Err(refuse("m for minutes, or d for days: M could also mean months"));
    }
    let millis = if text.chars().all(is_numeric) { scale(text, 1_000) } else { sum(text) };
    let expected = "a time such as 30s, 2m, 1m30s, 500ms, 1h, 7d, 1w or 30 (seconds)";
    millis.map(Duration::from_millis).ok_or_else(|| refuse(expected))
}

/// Parses a duration of whole seconds.
pub fn seconds(given: &str) -> Result<u64, Invalid> {
    let parsed = parse(given)?;
    match parsed.subsec_millis() {
        0 => Ok(parsed.as_secs()),
        _ => Err(Invalid::new("duration", given, "whole seconds")),
    }
}

/// Formats `time` in one unit, rounded down: `90 s`, `5 min`, `3 h` or `2 days`. `limits` has the
/// numbers of seconds, minutes and hours from which the next unit is used.
pub fn format(time: Duration, limits: [u64; 3]) -> String {
    let seconds = time.as_secs();
    let units = [(seconds, "s"), (seconds / 60, "min"), (seconds / 3_600, "h")];
    let fitting = units.into_iter().zip(limits).find(|((count, _), limit)| count < limit);
    let (count, unit) = fitting.map_or((seconds / 86_400, "days"), |(found, _)| found);
    format!("{count} {unit}")
}

/// Formats `time` in two units, for logs: `3h 5m`, `4m 12s` or `9s`.
pub fn format_compact(time: Duration) -> String {
    let seconds = time.as_secs();
    match (seconds / 3_600, seconds / 60 % 60, seconds % 60) {
        (0, 0, 0) => "less than 1s".to_owned(),
        (0, 0, seconds) => format!("{seconds}s"),
        (0, minutes, seconds) => format!("{minutes}m {seconds}s"),
        (hours, minutes, _) => format!("{hours}h {minutes}m"),
    }
}

/// The milliseconds of a sequence of numbers with units.
fn sum(mut rest: &str) -> Option<u64> {
    let (mut total, mut previous_unit) = (0_u64, u64::MAX);
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|letter| !is_numeric(letter))?);
        let (name, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        let name = name.trim().to_ascii_lowercase();
        let (_, unit) = UNITS.into_iter().find(|(names, _)| names.contains(&name.as_str()))?;
        if unit >= previous_unit {
            return None;
        }
        (total, previous_unit, rest) = (total.checked_add(scale(number, unit)?)?, unit, after);
    }
    Some(total)
}

/// A decimal `number` times `unit`, if that is a whole number.
pub(crate) fn scale(number: &str, unit: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let divisor = 10_u64.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let product = [whole, fraction].concat().parse::<u64>().ok()?.checked_mul(unit)?;
    product.is_multiple_of(divisor).then_some(product / divisor)
}

pub(crate) fn is_numeric(letter: char) -> bool {
    letter.is_ascii_digit() || letter == '.'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_are_whole() {
        assert_eq!(["10", "10s", "1m"].map(seconds), [Ok(10), Ok(10), Ok(60)]);
        assert_eq!(seconds("1500ms").unwrap_err().expected, "whole seconds");
    }

    #[test]
    fn duration_is_the_sum_of_its_parts() {
        for (given, millis) in [
            ("7", 7_000),
            ("0.25", 250),
            ("500MS", 500),
            ("2min", 120_000),
            ("1m30s", 90_000),
            (" 1 Minute 30 s ", 90_000),
            ("1H30M", 5_400_000),
            ("1.5h", 5_400_000),
            ("2d", 172_800_000),
            ("1w", 604_800_000),
            ("1y", 31_536_000_000),
        ] {
            assert_eq!(parse(given), Ok(Duration::from_millis(millis)), "{given}");
        }
    }

    #[test]
    fn format_changes_unit_at_each_limit() {
        let shown = [119, 120, 7_199, 7_200, 172_799, 172_800]
            .map(|seconds| format(Duration::from_secs(seconds), [120, 120, 48]));
        assert_eq!(shown, ["119 s", "2 min", "119 min", "2 h", "47 h", "2 days"]);
        let shown = [0, 9, 252, 11_100].map(|seconds| format_compact(Duration::from_secs(seconds)));
        assert_eq!(shown, ["less than 1s", "9s", "4m 12s", "3h 5m"]);
    }

    #[test]
    fn invalid_or_ambiguous_duration_is_refused() {
        let huge = ["99999999999999999999", "1000000000000000000m"];
        let bad = ["", ".", "s", "-1s", "1h30", "1s1m", "1 1s", "1.2.3s", "0.5ms", "1x", "é"];
        for given in bad.into_iter().chain(huge) {
            assert!(parse(given).unwrap_err().expected.contains("such as 30s"), "{given}");
        }
        assert!(parse("1M").unwrap_err().expected.contains("months"));
    }
}
