//! What the health checks of one origin say, at this node and at the nodes that send them.
//!
//! A breaker closes as soon as viewers' requests work. A member of a pool that fails its checks
//! stays out all the same, so that it can ask to be left alone.

use std::time::Duration;

use model::Moment;

use crate::fault::Fault;

/// Failed checks in a row that eject a member.
const IN_A_ROW: u8 = 2;
/// Intervals after which a result no longer counts: another node may send the checks by now.
const INTERVALS_MAX: u32 = 3;

/// The health checks of one origin.
#[derive(Clone, Debug, Default)]
pub struct Checks {
    failed: u8,
    /// The last failure, and until when it counts.
    own: Option<(Fault, Moment)>,
    heard: Option<Fault>,
    recovered_at: Option<Moment>,
}

impl Checks {
    /// Notes the result of a check that this node sends once in each `interval`.
    pub fn note(&mut self, now: Moment, fault: Option<Fault>, interval: Duration) {
        if fault.is_none() && self.own_fault(now).is_some() {
            self.recovered_at = Some(now);
        }
        self.failed = fault.map_or(0, |_| self.failed.saturating_add(1));
        let lasts = interval * INTERVALS_MAX;
        self.own = fault.filter(|_| self.failed >= IN_A_ROW).map(|it| (it, now.plus(lasts)));
    }

    /// Notes what other nodes say.
    pub fn hear(&mut self, now: Moment, fault: Option<Fault>) {
        if std::mem::replace(&mut self.heard, fault).is_some() && fault.is_none() {
            self.recovered_at = Some(now);
        }
    }

    /// Why the checks of this node fail, if they do.
    pub fn own_fault(&self, now: Moment) -> Option<Fault> {
        self.own.filter(|(_, until)| now < *until).map(|(fault, _)| fault)
    }

    /// Why those of any node fail, if they do.
    pub fn fault(&self, now: Moment) -> Option<Fault> {
        self.own_fault(now).or(self.heard)
    }

    /// How long ago they began to pass again, if they have ever failed.
    pub fn recovered(&self, now: Moment) -> Option<Duration> {
        self.recovered_at.map(|then| now.since(then))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn two_failures_eject_until_a_check_passes_or_none_is_sent() {
        let at = |seconds| Moment::at(SECOND * seconds);
        let mut checks = Checks::default();
        checks.note(at(1), Some(Fault::Status), SECOND);
        assert_eq!(checks.fault(at(1)), None);
        checks.note(at(2), Some(Fault::Status), SECOND);
        assert_eq!([checks.fault(at(4)), checks.fault(at(5))], [Some(Fault::Status), None]);
        checks.note(at(3), None, SECOND);
        assert_eq!((checks.fault(at(4)), checks.recovered(at(4))), (None, Some(SECOND)));
    }
}
