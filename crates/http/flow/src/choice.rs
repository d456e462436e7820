//! The choice between the two origins of a group, or whether to ask an only origin at all.

use std::time::Duration;

use crate::breaker::Admission;
use crate::fault::Fault;

/// How long a request that finds out whether an origin works again may take before the other origin
/// is asked too: viewers should not notice it.
const PATIENCE: Duration = Duration::from_millis(250);

/// Whom to ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// The preferred or only origin. If it fails, the other one may be asked.
    First,
    /// The same, but the other one is asked as well if there is no response after this time.
    FirstThenBoth(Duration),
    /// The other one, since the first fails.
    Second,
    /// Nobody: no request would get through, for this reason.
    Nobody(Fault),
}

/// Chooses by what the breakers of the two origins say; `second` is `None` if there is only one, or
/// if the request must not be repeated.
///
/// An only origin is asked although its breaker is open, unless that costs time: it may work again,
/// its errors may be those of one page, and a slow response is better than none.
pub fn choose(first: Admission, second: Option<Admission>) -> Choice {
    match (first, second) {
        (Admission::Go, _) => Choice::First,
        (Admission::Probe, Some(Admission::Go | Admission::Probe)) => {
            Choice::FirstThenBoth(PATIENCE)
        }
        (Admission::Probe, Some(Admission::Spare | Admission::Avoid(_)) | None) => Choice::First,
        (Admission::Spare | Admission::Avoid(_), Some(Admission::Go | Admission::Probe)) => {
            Choice::Second
        }
        (Admission::Spare, Some(Admission::Spare | Admission::Avoid(_)) | None) => Choice::First,
        (Admission::Avoid(_), Some(Admission::Spare)) => Choice::Second,
        (Admission::Avoid(Fault::Unconnected), None) => Choice::Nobody(Fault::Unconnected),
        (Admission::Avoid(Fault::Unconnected), Some(Admission::Avoid(fault))) => match fault {
            Fault::Unconnected => Choice::Nobody(fault),
            Fault::Unreachable | Fault::Silent | Fault::Status | Fault::Slow | Fault::Broken => {
                Choice::Second
            }
        },
        (Admission::Avoid(_), Some(Admission::Avoid(_)) | None) => Choice::First,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_works_is_asked_and_an_open_breaker_alone_refuses_nobody() {
        use Admission::{Avoid, Go, Probe, Spare};
        let (dead, bad) = (Avoid(Fault::Unconnected), Avoid(Fault::Status));
        let (both, nobody) = (Choice::FirstThenBoth(PATIENCE), Choice::Nobody(Fault::Unconnected));
        let (one, two) = (Choice::First, Choice::Second);
        for (first, alone, expect) in [
            (Go, one, [one, one, one, one, one]),
            (Probe, one, [both, both, one, one, one]),
            (Spare, one, [two, two, one, one, one]),
            (bad, one, [two, two, two, one, one]),
            (dead, nobody, [two, two, two, two, nobody]),
        ] {
            assert_eq!(choose(first, None), alone, "{first:?}");
            for (second, expect) in [Go, Probe, Spare, bad, dead].into_iter().zip(expect) {
                assert_eq!(choose(first, Some(second)), expect, "{first:?} {second:?}");
            }
        }
    }
}
