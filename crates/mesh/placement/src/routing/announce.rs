//! Whether routers should lead viewers to this edge, by what its door says.
//!
//! Only an edge that does not answer is withdrawn. One that should not get viewers stays the last
//! resort, so that a fault of all edges leaves viewers with slow ones, and not with none.

use std::time::Duration;

/// An edge that is silent so often in a row is gone.
const SILENT_MAX: u32 = 2;

/// What the door for viewers says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Door {
    /// Viewers are served.
    Serving,
    /// They are, but the origin is asked each time.
    Fenced,
    /// They should go elsewhere, once resolvers have forgotten this edge, after this time.
    Draining(Duration),
    /// Nothing, in the time that it had.
    Silent,
    /// Nobody listens.
    Closed,
}

/// How an edge is announced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stand {
    /// Not at all.
    #[default]
    Nowhere,
    /// As one of many.
    Ordinary,
    /// For those who find no other.
    LastResort,
}

/// Decides how an edge is announced.
#[derive(Clone, Copy, Debug, Default)]
pub struct Announcer {
    stand: Stand,
    silent: u32,
    draining_since: Option<Duration>,
}

impl Announcer {
    /// Hears what the door says at the time `now`.
    pub fn hear(&mut self, now: Duration, door: Door) -> Stand {
        self.silent = if door == Door::Silent { self.silent + 1 } else { 0 };
        if !matches!(door, Door::Draining(_) | Door::Silent) {
            self.draining_since = None;
        }
        self.stand = match door {
            Door::Serving => Stand::Ordinary,
            Door::Fenced => Stand::LastResort,
            Door::Draining(after) => {
                let since = *self.draining_since.get_or_insert(now);
                let is_new = self.stand == Stand::Ordinary && now < since + after;
                if is_new { Stand::Ordinary } else { Stand::LastResort }
            }
            Door::Silent if self.silent < SILENT_MAX => self.stand,
            Door::Silent | Door::Closed => Stand::Nowhere,
        };
        self.stand
    }
}

impl Door {
    /// Reads an answer of the door.
    pub fn read(answer: &str) -> Door {
        let mut words = answer.split_ascii_whitespace();
        match (words.next(), words.next()) {
            (Some("fenced"), _) => Door::Fenced,
            (Some("draining"), seconds) => {
                let seconds = seconds.and_then(|word| word.parse().ok()).unwrap_or_default();
                Door::Draining(Duration::from_secs(seconds))
            }
            _ => Door::Serving,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_does_not_answer_is_withdrawn() {
        use Stand::{LastResort, Nowhere, Ordinary};
        let draining = Door::read("draining 20\n");
        let mut announcer = Announcer::default();
        for (second, door, expect) in [
            (0, Door::Silent, Nowhere),
            (1, Door::read("serving\n"), Ordinary),
            (2, Door::Silent, Ordinary),
            (3, Door::Silent, Nowhere),
            (4, Door::Serving, Ordinary),
            (5, Door::read("fenced\n"), LastResort),
            (6, Door::Closed, Nowhere),
            (7, Door::Serving, Ordinary),
            (8, draining, Ordinary),
            (27, draining, Ordinary),
            (28, draining, LastResort),
            (29, Door::Serving, Ordinary),
            (30, Door::Closed, Nowhere),
            (31, draining, LastResort),
        ] {
            assert_eq!(announcer.hear(Duration::from_secs(second), door), expect, "{second}");
        }
    }
}
