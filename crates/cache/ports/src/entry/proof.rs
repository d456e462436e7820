//! Proof: the time as of which no purge covers some content, counting all purges committed before
//! that time.

use std::time::Duration;

use model::Moment;
use model::object::Head;

/// When content was last proven, as an age at a moment of this node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proof {
    age: Duration,
    at: Moment,
}

impl Proof {
    /// Proven at that moment.
    pub fn at(at: Moment) -> Proof {
        Proof { age: Duration::ZERO, at }
    }

    /// Proven `age` before the moment `at`.
    pub fn aged(age: Duration, at: Moment) -> Proof {
        Proof { age, at }
    }

    /// The proof in the head of a response.
    pub fn of<F>(head: &Head<F>) -> Proof {
        Proof { age: head.proof_age, at: head.requested_at }
    }

    /// The age of the proof at `now`.
    pub fn age_at(self, now: Moment) -> Duration {
        self.age.saturating_add(now.since(self.at))
    }

    /// Whichever of the two is older at `now`.
    pub fn older(self, other: Proof, now: Moment) -> Proof {
        if other.age_at(now) > self.age_at(now) { other } else { self }
    }

    /// Makes the proof in `head` at least as old as this one.
    pub fn weaken(self, head: &mut Head, now: Moment) {
        let older = self.age_at(now).saturating_sub(head.proof_age_at(now));
        head.proof_age = head.proof_age.saturating_add(older);
    }
}
