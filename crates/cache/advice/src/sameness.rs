//! Whether responses are the same: two requests for one URL are a pair if the origin was asked for
//! both within a minute.

use std::collections::HashMap;

use crate::trace::Request;

/// Between two requests that are compared, in milliseconds. Content may have changed after more.
const TOGETHER_MS: u64 = 60_000;
/// Pairs without which nothing is concluded.
pub(crate) const PAIRS_MIN: u64 = 30;

/// How often the content of pairs was the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pairs {
    /// The same.
    pub(crate) same: u64,
    /// Not the same.
    pub(crate) different: u64,
}

impl Pairs {
    /// Counts one pair.
    pub(crate) fn count(&mut self, is_same: bool) {
        match is_same {
            true => self.same += 1,
            false => self.different += 1,
        }
    }

    /// All pairs.
    pub(crate) fn all(self) -> u64 {
        self.same + self.different
    }

    /// The share with different content.
    pub(crate) fn differing(self) -> f64 {
        self.different as f64 / self.all().max(1) as f64
    }
}

/// Calls `each` with every two consecutive fetches that have the same `group`, and with whether
/// their content is the same.
pub(crate) fn pairs<'a>(
    fetches: &[&'a Request],
    group: impl Fn(&Request) -> u64,
    mut each: impl FnMut(&'a Request, &'a Request, bool),
) {
    let mut last = HashMap::<u64, &Request>::new();
    for fetch in fetches {
        let Some((at, content)) = fetch.fetched() else { continue };
        if let Some(before) = last.insert(group(fetch), fetch)
            && let Some((then, earlier)) = before.fetched()
            && at.abs_diff(then) <= TOGETHER_MS
        {
            each(before, fetch, content == earlier);
        }
    }
}
