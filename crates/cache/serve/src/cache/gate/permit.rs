//! The permit that the gate issues, and that sending a body needs (rule R5).

use control::PurgeStatus;
use model::object::Head;
use model::{LogPosition, Moment, Tags};
use ports::entry::proof::Proof;

use super::Judge;

/// The permission to send content. Only the gate can create it.
#[derive(Clone, Debug)]
pub(crate) struct ServePermit {
    pub(super) judged_at: LogPosition,
    pub(super) proof: Proof,
    pub(super) runs_from: Proof,
    pub(super) vouched_until: Moment,
    pub(super) is_private: bool,
    /// Whether it is for a copy of this node that is served stale.
    pub(crate) is_stale: bool,
}

impl ServePermit {
    /// Whether the origin has made the content for this request alone. No purge stops it (R28).
    pub(crate) fn is_private(&self) -> bool {
        self.is_private
    }

    /// No purge up to this log position forbids sending the content.
    pub(crate) fn judged_at(&self) -> LogPosition {
        self.judged_at
    }

    /// The proof of the content: as of when no purge covers it.
    pub(crate) fn proof(&self) -> Proof {
        self.proof
    }

    /// The time from which a node without a lease counts how long it may continue to send.
    pub(crate) fn runs_from(&self) -> Proof {
        self.runs_from
    }

    /// The same for a running response that the answer with `head` confirms. Unlike a new one, it
    /// gets no extra time if that answer was slow.
    pub(crate) fn renews_from(&self, head: &Head) -> Proof {
        if self.runs_from == self.proof { self.proof } else { Proof::at(head.requested_at) }
    }

    /// Makes it hold no longer than `other`, whose response has led to this content.
    pub(crate) fn limit_to(&mut self, other: &ServePermit, now: Moment) {
        self.judged_at = self.judged_at.min(other.judged_at);
        self.runs_from = self.runs_from.older(other.runs_from, now);
        self.vouched_until = self.vouched_until.min(other.vouched_until);
    }

    /// When the current lease ends.
    pub(crate) fn vouched_until(&self) -> Moment {
        self.vouched_until
    }
}

impl Judge<'_> {
    /// Whether content with `tags` may still be sent under a `permit` that was issued earlier.
    pub(crate) fn still_admits(&self, permit: &ServePermit, tags: &Tags) -> bool {
        let status = self.request.purge_status(&self.known.state, tags, permit.judged_at);
        status != PurgeStatus::Hard && !(self.needs_proof() && self.is_spent(permit.runs_from))
    }
}
