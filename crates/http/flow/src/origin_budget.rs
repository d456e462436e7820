//! The budget of an origin, as a generic cell rate algorithm (ITU-T I.371) with two classes.
//!
//! Unknown viewers only get what is left now. Known ones may wait for what is to come, and while
//! they do, nothing is left.

use std::time::Duration;

use model::Moment;
use model::limits::rules::{ORIGIN_BUDGET_BURST, ORIGIN_BUDGET_WAIT};

/// Whose request it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// That of a viewer about whom nothing is known.
    Unknown,
    /// That of a viewer with a pass or of a verified crawler, or one that continues a response.
    Known,
    /// It was sent already, and is only counted.
    Sent,
}

/// How much of a budget is used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bucket {
    /// When all granted requests will have been paid for.
    paid_at: Moment,
}

impl Bucket {
    /// Grants a request: returns how long it has to wait. Or else, after what time there is room.
    pub fn take(
        &mut self,
        interval: Duration,
        class: Class,
        now: Moment,
    ) -> Result<Duration, Duration> {
        let paid_at = self.paid_at.max(now).plus(interval);
        let wait = paid_at.since(now).saturating_sub(ORIGIN_BUDGET_BURST.max(interval));
        match class {
            Class::Unknown if !wait.is_zero() => return Err(wait),
            Class::Known if wait > ORIGIN_BUDGET_WAIT => return Err(wait - ORIGIN_BUDGET_WAIT),
            Class::Unknown | Class::Known | Class::Sent => self.paid_at = paid_at,
        }
        Ok(wait)
    }

    /// Whether more than half of the burst is left.
    pub fn is_calm(&self, now: Moment) -> bool {
        self.paid_at.since(now) < ORIGIN_BUDGET_BURST / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_millis(20);

    fn at(ms: u64) -> Moment {
        Moment::at(Duration::from_millis(ms))
    }

    #[test]
    fn flood_gets_the_rate_and_one_burst() {
        let mut bucket = Bucket::default();
        let granted =
            (0..=20_000).filter(|ms| bucket.take(INTERVAL, Class::Unknown, at(*ms)).is_ok());
        assert_eq!(granted.count(), 20 * 50 + 50);
    }

    #[test]
    fn known_viewers_wait_in_turn_and_unknown_ones_get_nothing_meanwhile() {
        let mut bucket = Bucket::default();
        while bucket.take(INTERVAL, Class::Unknown, at(0)).is_ok() {}
        let waits: Vec<_> =
            std::iter::from_fn(|| bucket.take(INTERVAL, Class::Known, at(0)).ok()).collect();
        assert_eq!((waits[0], waits.last()), (INTERVAL, Some(&ORIGIN_BUDGET_WAIT)));
        assert!(bucket.take(INTERVAL, Class::Unknown, at(4_000)).is_err());
        assert!(bucket.take(INTERVAL, Class::Unknown, at(4_020)).is_ok());
        assert!(!bucket.is_calm(at(4_020)) && bucket.is_calm(at(4_600)));
    }
}
