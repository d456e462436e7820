//! Detects a follower whose log is older than what it acknowledged to this leader.
//!
//! That happens when a machine is restored from a snapshot of its disk, which the follower itself
//! cannot see. The leader sees it when the follower no longer has an entry that it had confirmed,
//! and then tells it to give up its id. What an earlier leader was told is not known.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Instance;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;

use crate::raft::{TypeConfig, Vote};
use crate::rpc::Appended;

/// The last entry that each follower has confirmed in this leader's term. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Confirmed(Arc<Mutex<InTerm>>);

/// The leader's vote, and the index that each follower has confirmed under it.
type InTerm = (Option<Vote>, BTreeMap<Instance, u64>);

/// An append that waits for its answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent {
    to: Instance,
    /// The leader's vote.
    pub(crate) vote: Vote,
    last: Option<u64>,
    /// Whether the follower had confirmed the entry before the new ones when this was sent.
    follows_confirmed: bool,
}

impl Confirmed {
    /// Called before `append` is sent.
    pub(crate) fn send(&self, to: Instance, append: &AppendEntriesRequest<TypeConfig>) -> Sent {
        let (vote, indexes) = &mut *self.0.lock();
        if *vote != Some(append.vote) {
            (*vote, *indexes) = (Some(append.vote), BTreeMap::new());
        }
        let previous = append.prev_log_id.map(|id| id.index);
        let last = append.entries.last().map(|entry| entry.log_id.index).or(previous);
        let follows_confirmed = previous.is_some() && previous <= indexes.get(&to).copied();
        Sent { to, vote: append.vote, last, follows_confirmed }
    }

    /// Records the `answer`. Returns whether it shows that confirmed entries are gone.
    pub(crate) fn is_contradicted(&self, sent: Sent, answer: &Appended) -> bool {
        let confirmed = match answer {
            Appended::Success => sent.last,
            Appended::PartialSuccess(matched) => matched.map(|id| id.index),
            Appended::Conflict => return sent.follows_confirmed,
            Appended::HigherVote(_) => None,
        };
        let (vote, indexes) = &mut *self.0.lock();
        if let Some(index) = confirmed.filter(|_| *vote == Some(sent.vote)) {
            let known = indexes.entry(sent.to).or_default();
            *known = index.max(*known);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use Appended::{Conflict, Success};

    use super::*;
    use crate::raft::log_id;

    #[test]
    fn only_a_conflict_at_an_entry_confirmed_before_and_in_this_term_is_a_rollback() {
        let confirmed = Confirmed::default();
        let send = |term, previous| {
            let append = AppendEntriesRequest {
                vote: Vote::new_committed(term, 1),
                prev_log_id: Some(log_id(1, 1, previous)),
                entries: Vec::new(),
                leader_commit: None,
            };
            confirmed.send(Instance(2), &append)
        };
        let overtaken = send(1, 5);
        assert!(!confirmed.is_contradicted(send(1, 5), &Success));
        assert!(!confirmed.is_contradicted(overtaken, &Conflict));
        assert!(!confirmed.is_contradicted(send(1, 6), &Conflict));
        assert!(confirmed.is_contradicted(send(1, 5), &Conflict));
        assert!(!confirmed.is_contradicted(send(2, 5), &Conflict));
    }
}
