//! The last evictions, so that operators can see why a URL is no longer in memory.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Evictions that are remembered, each in 16 bytes.
const REMEMBERED_MAX: usize = 32_768;

/// An eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Eviction {
    /// How long ago it was, in whole seconds.
    pub ago: Duration,
    /// How many requests the value had answered.
    pub hits: u8,
}

/// The last evictions, by URL.
pub(crate) struct Evicted {
    /// URLs are hashed: their length is chosen by viewers.
    hasher: RandomState,
    began: Instant,
    last: Mutex<VecDeque<Noted>>,
}

struct Noted {
    url: u64,
    second: u32,
    hits: u8,
}

impl Default for Evicted {
    fn default() -> Evicted {
        Evicted { hasher: RandomState::new(), began: now(), last: Mutex::default() }
    }
}

impl Evicted {
    /// Notes that a value was evicted that had answered `hits` requests.
    pub(crate) fn note(&self, url: (&str, &str), hits: u8) {
        let noted = Noted { url: self.hasher.hash_one(url), second: self.second(), hits };
        let mut last = self.last.lock();
        if last.len() >= REMEMBERED_MAX {
            last.pop_front();
        }
        last.push_back(noted);
    }

    /// The last eviction of a value with this URL.
    pub(crate) fn find(&self, url: (&str, &str)) -> Option<Eviction> {
        let url = self.hasher.hash_one(url);
        let last = self.last.lock();
        let found = last.iter().rev().find(|noted| noted.url == url)?;
        let ago = Duration::from_secs(self.second().saturating_sub(found.second).into());
        Some(Eviction { ago, hits: found.hits })
    }

    /// Seconds since the start.
    pub(crate) fn second(&self) -> u32 {
        u32::try_from(now().duration_since(self.began).as_secs()).unwrap_or(u32::MAX)
    }
}

#[expect(clippy::disallowed_methods, reason = "only people are told these times")]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_eviction_of_a_url_is_known_and_memory_stays_bounded() {
        let evicted = Evicted::default();
        evicted.note(("a.example", "/"), 1);
        evicted.note(("a.example", "/"), 2);
        evicted.note(("a.example", "/x"), 3);
        assert_eq!(evicted.find(("a.example", "/")).unwrap().hits, 2);
        assert_eq!(evicted.find(("b.example", "/")), None);
        (0..REMEMBERED_MAX).for_each(|at| evicted.note(("c.example", &at.to_string()), 0));
        assert_eq!(evicted.find(("a.example", "/")), None);
        assert_eq!(evicted.last.lock().len(), REMEMBERED_MAX);
    }
}
