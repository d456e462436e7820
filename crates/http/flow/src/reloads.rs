//! The rate limit on reloads: how often viewers' `Cache-Control` sends a request for one object to
//! the origin although the cache could answer it.

use model::Moment;
use model::limits::origins::{RELOAD_WINDOW, RELOADS_MAX};

/// The last reloads of one object.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reloads {
    /// Until when each of them counts, the oldest first.
    counts_until: [Moment; RELOADS_MAX],
}

impl Reloads {
    /// The same with one more at `now`; `None` if that is one too many.
    pub fn and_one(mut self, now: Moment) -> Option<Reloads> {
        if now < self.counts_until[0] {
            return None;
        }
        self.counts_until[0] = now.plus(RELOAD_WINDOW);
        self.counts_until.rotate_left(1);
        Some(self)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn no_second_has_more_than_ten_reloads() {
        let mut reloads = Reloads::default();
        let obeyed = (950..3_000).filter(|ms| {
            let next = reloads.and_one(Moment::at(Duration::from_millis(*ms)));
            next.map(|next| reloads = next).is_some()
        });
        let expected: Vec<u64> = (950..960).chain(1_950..1_960).chain(2_950..2_960).collect();
        assert_eq!(obeyed.collect::<Vec<u64>>(), expected);
    }
}
