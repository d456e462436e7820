//! The rate limit on reloads: how often viewers' `Cache-Control` sends a request for one object to
//! the origin although the cache could answer it.
//!
//! Half of the limit is for reloads as they are. The other half is for the revalidations that all
//! further ones share, so that no flood of reloads that cannot be shared keeps others waiting.

use model::Moment;
use model::limits::origins::{RELOAD_WINDOW, RELOADS_MAX};

const HALF: usize = RELOADS_MAX / 2;

/// The last reloads of one object.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reloads {
    /// Until when each of them counts, the oldest first.
    counts_until: [Moment; HALF],
    /// When the next shared revalidation may begin.
    pub next_shared: Moment,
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

    /// The same with a shared revalidation at `now`; `None` if that is too early.
    pub fn and_shared(self, now: Moment) -> Option<Reloads> {
        let next_shared = now.plus(RELOAD_WINDOW / HALF as u32);
        (now >= self.next_shared).then_some(Reloads { next_shared, ..self })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn no_second_has_more_than_ten_reloads() {
        let mut reloads = Reloads::default();
        let obeyed = (950..2_950).filter(|ms| {
            let now = Moment::at(Duration::from_millis(*ms));
            let next = reloads.and_one(now).or_else(|| reloads.and_shared(now));
            next.map(|next| reloads = next).is_some()
        });
        let first = [950, 951, 952, 953, 954, 955, 1_155, 1_355, 1_555, 1_755];
        let expected = [first, first.map(|ms| ms + 1_000)].concat();
        assert_eq!(obeyed.collect::<Vec<u64>>(), expected);
    }
}
