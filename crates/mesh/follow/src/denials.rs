//! The attempts that this node has refused for lack of a token or a right. They stay on this node:
//! strangers must not be able to write to the log.

use std::collections::VecDeque;
use std::net::IpAddr;

use model::limits::management::{DENIALS_MAX, DENIALS_PER_MINUTE_MAX};
use parking_lot::Mutex;

/// Characters of a text that the caller has chosen.
const TEXT_CHARS_MAX: usize = 300;

/// One refused attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denied {
    /// When, in seconds since 1970.
    pub time: u64,
    /// The caller's token or node, if that is known.
    pub actor: Option<String>,
    /// The caller's address.
    pub address: Option<IpAddr>,
    /// What was attempted.
    pub request: String,
    /// Why it was refused.
    pub reason: String,
}

/// The last refused attempts.
#[derive(Default)]
pub struct Denials(Mutex<Recent>);

#[derive(Default)]
struct Recent {
    denials: VecDeque<Denied>,
    /// How many were ever recorded.
    recorded: u64,
    dropped: u64,
    minute: u64,
    /// Those of that minute without an actor, and with one: strangers cannot hide the latter.
    in_minute: [u64; 2],
}

impl Denials {
    /// Records an attempt, or only counts it if there were too many in its minute.
    pub fn record(&self, mut denied: Denied) {
        let mut recent = self.0.lock();
        if recent.minute != denied.time / 60 {
            (recent.minute, recent.in_minute) = (denied.time / 60, [0; 2]);
        }
        let count = &mut recent.in_minute[usize::from(denied.actor.is_some())];
        *count += 1;
        if *count > DENIALS_PER_MINUTE_MAX {
            recent.dropped += 1;
            return;
        }
        for text in [&mut denied.request, &mut denied.reason] {
            *text = text.chars().filter(|it| !it.is_control()).take(TEXT_CHARS_MAX).collect();
        }
        if recent.denials.len() == DENIALS_MAX {
            recent.denials.pop_front();
        }
        recent.denials.push_back(denied);
        recent.recorded += 1;
    }

    /// Those after the first `seen`, oldest first, and how many were ever recorded.
    pub fn after(&self, seen: u64) -> (Vec<Denied>, u64) {
        let recent = self.0.lock();
        let new = usize::try_from(recent.recorded.saturating_sub(seen)).unwrap_or(usize::MAX);
        let skipped = recent.denials.len().saturating_sub(new);
        (recent.denials.iter().skip(skipped).cloned().collect(), recent.recorded)
    }

    /// How many were only counted.
    pub fn dropped(&self) -> u64 {
        self.0.lock().dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn denied(time: u64, actor: Option<&str>) -> Denied {
        let (actor, request) = (actor.map(str::to_owned), "GET /\n".repeat(1_000));
        Denied { time, actor, address: None, request, reason: String::new() }
    }

    #[test]
    fn flood_from_strangers_does_not_hide_a_known_caller() {
        let denials = Denials::default();
        (0..500).for_each(|_| denials.record(denied(0, None)));
        denials.record(denied(0, Some("deploy")));
        let (last, recorded) = denials.after(DENIALS_PER_MINUTE_MAX);
        assert_eq!((recorded, denials.dropped()), (61, 440));
        assert_eq!(last[0].actor.as_deref(), Some("deploy"));
        assert_eq!(last[0].request, "GET /".repeat(60));
    }

    #[test]
    fn only_the_last_attempts_are_kept() {
        let denials = Denials::default();
        (0..=DENIALS_MAX as u64).for_each(|minute| denials.record(denied(minute * 60, None)));
        let (kept, _) = denials.after(0);
        assert_eq!((kept.len(), kept[0].time), (DENIALS_MAX, 60));
    }
}
