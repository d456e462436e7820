//! Leftovers: the rest of a response after all requests for it have been cancelled.
//!
//! The rest is useful if it may be cached, but easy for clients to cause, so each viewer address
//! has a budget for it. Beyond the budget, the fetch is aborted and its connection closed.

use std::collections::BTreeMap;

use model::limits::{LEFTOVERS_BYTES_MAX, LEFTOVERS_WINDOW};
use model::{Moment, Party};
use parking_lot::Mutex;

/// The number of addresses with a budget in one window; further ones have none.
const PARTIES_MAX: usize = 16_384;

/// The bytes that were fetched for the cache alone, by viewer address.
#[derive(Debug, Default)]
pub(crate) struct Leftovers(Mutex<Window>);

#[derive(Debug, Default)]
struct Window {
    until: Moment,
    bytes: BTreeMap<Party, u64>,
}

impl Leftovers {
    /// Whether to take `bytes` more of a response that has `left` bytes left, if that is known.
    pub(crate) fn take(&self, party: Party, bytes: u64, left: Option<u64>, now: Moment) -> bool {
        let mut window = self.0.lock();
        if now >= window.until {
            *window = Window { until: now.plus(LEFTOVERS_WINDOW), bytes: BTreeMap::new() };
        }
        if window.bytes.len() == PARTIES_MAX && !window.bytes.contains_key(&party) {
            return false;
        }
        let taken = window.bytes.entry(party).or_default();
        // Takes nothing if the rest of the response would not fit.
        let fits = *taken + left.unwrap_or(bytes).max(bytes) <= LEFTOVERS_BYTES_MAX;
        *taken += if fits { bytes } else { 0 };
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_so_much_in_a_while_and_begins_nothing_that_it_cannot_end() {
        let (leftovers, now) = (Leftovers::default(), Moment::at(LEFTOVERS_WINDOW * 7));
        let [one, other] = [1, 2].map(|last| Party::of([192, 0, 2, last].into()));
        let half = LEFTOVERS_BYTES_MAX / 2;
        assert!(!leftovers.take(one, 1, Some(LEFTOVERS_BYTES_MAX + 1), now));
        assert!(leftovers.take(one, half, None, now));
        assert!(!leftovers.take(one, 1, Some(half + 1), now));
        assert!(leftovers.take(one, half, Some(half), now));
        assert!(!leftovers.take(one, 1, None, now));
        assert!(leftovers.take(other, half, None, now));
        assert!(leftovers.take(one, half, None, now.plus(LEFTOVERS_WINDOW)));
    }
}
