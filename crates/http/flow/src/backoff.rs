//! The wait before a request is repeated.

use std::time::Duration;

/// The longest wait before the first repetition.
const FIRST: Duration = Duration::from_millis(100);
/// The longest wait at all: a viewer waits too.
const LONGEST: Duration = Duration::from_secs(2);

/// How long to wait before the repetition number `repeated`, which begins at 0. `dice` is random,
/// so that requests that failed together are not repeated together.
pub fn backoff(repeated: u32, dice: u64) -> Duration {
    let longest = model::duration::back_off(FIRST, repeated, LONGEST);
    longest / 2 + scaled(longest / 2, dice)
}

/// A random part of `duration`.
pub(crate) fn scaled(duration: Duration, dice: u64) -> Duration {
    duration.mul_f64((dice >> 11) as f64 / (1_u64 << 53) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_and_differ() {
        for (repeated, shortest, longest) in [(0, 50, 100), (1, 100, 200), (99, 1_000, 2_000)] {
            let wait = |dice| backoff(repeated, dice).as_millis();
            assert_eq!((wait(0), wait(u64::MAX)), (shortest, longest), "{repeated}");
        }
    }
}
