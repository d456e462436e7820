//! How urgent a response is to its viewer (RFC 9218).

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Mutex, PoisonError};

use model::limits::streams::VIEWER_STREAMS_MAX;
use sfv::{Dictionary, ListEntry, Parser};

/// Streams that are ranked apart within one urgency; all later ones share a rank.
const RANKS: i32 = 1 << 24;

/// The priority of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Priority {
    /// From 0, the most urgent, to 7.
    urgency: u8,
    /// Whether the viewer can use a part of it.
    is_incremental: bool,
}

impl Default for Priority {
    fn default() -> Priority {
        Priority { urgency: 3, is_incremental: false }
    }
}

impl Priority {
    /// Parses a `Priority` field. What is not valid counts as not said (RFC 9218 §4).
    pub(crate) fn parse(field: &[u8]) -> Priority {
        let Ok(given) = Parser::new(field).parse::<Dictionary>() else {
            return Priority::default();
        };
        let item = |name| match given.get(name) {
            Some(ListEntry::Item(item)) => Some(&item.bare_item),
            Some(ListEntry::InnerList(_)) | None => None,
        };
        let urgency = item("u").and_then(|urgency| urgency.as_integer());
        let urgency = urgency.and_then(|urgency| u8::try_from(urgency).ok());
        Priority {
            urgency: urgency.filter(|urgency| *urgency < 8).unwrap_or(3),
            is_incremental: item("i").and_then(|given| given.as_boolean()).unwrap_or(false),
        }
    }

    /// The rank of the response on the request stream `index`; higher ones are sent first. A
    /// response about whose priority nobody said anything has the rank 0.
    ///
    /// Of one urgency, responses that are only useful as a whole go first, one after the other;
    /// then the others share what is left (RFC 9218 §10).
    pub(crate) fn rank(self, index: u64) -> i32 {
        let within = match self.is_incremental {
            true => 0,
            false => RANKS - i32::try_from(index).unwrap_or(RANKS).min(RANKS - 1),
        };
        (3 - i32::from(self.urgency)) * 2 * RANKS + within
    }
}

/// Priorities that the viewer changed, until their responses know.
#[derive(Default)]
pub(crate) struct Urgencies {
    count: AtomicUsize,
    changed: Mutex<VecDeque<(u64, Priority)>>,
}

impl Urgencies {
    /// The new rank of the response on the stream `index`, if it changed since the last call.
    pub(crate) fn changed(&self, index: u64) -> Option<i32> {
        if self.count.load(SeqCst) == 0 {
            return None;
        }
        let mut changed = self.changed.lock().unwrap_or_else(PoisonError::into_inner);
        let place = changed.iter().position(|(changed, _)| *changed == index)?;
        let (_, priority) = changed.remove(place)?;
        self.count.store(changed.len(), SeqCst);
        Some(priority.rank(index))
    }

    pub(crate) fn change(&self, index: u64, priority: Priority) {
        let mut changed = self.changed.lock().unwrap_or_else(PoisonError::into_inner);
        changed.retain(|(known, _)| *known != index);
        changed.push_back((index, priority));
        // The oldest are about responses that are long over.
        if changed.len() > VIEWER_STREAMS_MAX as usize {
            changed.pop_front();
        }
        self.count.store(changed.len(), SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_states_urgency_and_whether_parts_are_useful() {
        for (field, urgency, is_incremental) in [
            ("", 3, false),
            ("u=0", 0, false),
            ("u=7, i", 7, true),
            ("i=?1;x, foo=bar, u=1", 1, true),
            ("i=?0", 3, false),
            ("u=8", 3, false),
            ("u=-1, i", 3, true),
            ("u=1.0", 3, false),
            ("u=\"1\", i=1", 3, false),
            ("u=1,", 3, false),
            ("u=(1)", 3, false),
        ] {
            let expect = Priority { urgency, is_incremental };
            assert_eq!(Priority::parse(field.as_bytes()), expect, "{field}");
        }
    }

    #[test]
    fn urgent_ones_go_first_and_whole_ones_one_by_one() {
        let rank = |field: &str, index| Priority::parse(field.as_bytes()).rank(index);
        let order = [
            rank("u=0", 9),
            rank("u=0, i", 0),
            rank("u=3", 0),
            rank("", 1),
            rank("", 1 << 23),
            rank("", u64::MAX),
            0,
            rank("u=7", 0),
            rank("u=7, i", 0),
        ];
        assert!(order.is_sorted_by(|one, next| one > next), "{order:?}");
        assert_eq!([rank("i", 0), rank("i", 9)], [0, 0]);
    }

    #[test]
    fn a_response_learns_its_new_priority_once() {
        let urgencies = Urgencies::default();
        let priority = Priority::parse(b"u=1");
        urgencies.change(2, Priority::default());
        urgencies.change(2, priority);
        assert_eq!(urgencies.changed(1), None);
        assert_eq!(urgencies.changed(2), Some(Priority::parse(b"u=1").rank(2)));
        assert_eq!(urgencies.changed(2), None);
        (0..1_000).for_each(|index| urgencies.change(index, priority));
        assert_eq!(urgencies.count.load(SeqCst), VIEWER_STREAMS_MAX as usize);
    }
}
