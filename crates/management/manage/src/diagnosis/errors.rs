//! Whether the viewers of a site get errors now. Each site is judged alone, by its requests at all
//! nodes.
//!
//! A *run* begins with a step in which too many requests fail. It is over when so many have worked
//! since its last such step that this is no chance. So a busy site recovers within seconds, and a
//! quiet one does not between two of its errors.

use std::collections::BTreeMap;
use std::fmt;

use wire::site_errors::{STEP_SECONDS, SiteErrors, WINDOW_SECONDS};

use super::ONE_IN;

/// The errors beyond one in [`ONE_IN`] from which a run is a problem.
const EXCESS_MIN: u64 = 4;
/// A shorter run may be a restart of the origin, or one page that fails with all its files.
const LASTING_SECONDS: u64 = 2 * STEP_SECONDS;
/// A run is over after as many good requests as had this many errors before.
const MISSING_ERRORS: u64 = 8;
/// Before that, it is no longer listed after so long without an error, and as many good requests.
const LISTED_SECONDS: u64 = 120;

/// The present run of one site.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ErrorRun {
    /// The beginnings of its first and its last step, in seconds since 1970.
    began: u64,
    last: u64,
    requests: u64,
    errors: u64,
    /// The requests after its last step.
    good: u64,
    /// The most frequent status and path.
    worst: Option<(u16, String)>,
    /// Whether a function has failed in it.
    pub(super) is_of_function: bool,
}

impl ErrorRun {
    /// The run in what the `nodes` have counted from the time `from` on, unless it is over.
    pub(super) fn of(nodes: &[&SiteErrors], from: u64) -> Option<ErrorRun> {
        let mut steps = BTreeMap::<u64, [u64; 2]>::new();
        for step in nodes.iter().flat_map(|it| &it.steps).filter(|it| it.began >= from) {
            let [requests, errors] = steps.entry(step.began).or_default();
            *requests += u64::from(step.requests);
            *errors += u64::from(step.errors);
        }
        let mut run = None::<ErrorRun>;
        let mut good = 0;
        for (began, [requests, errors]) in steps {
            // Half as many errors keep a run going, so that one at the threshold does not flap.
            let one_in = if run.is_some() { 2 * ONE_IN } else { ONE_IN };
            if errors * one_in > requests {
                let run = run.get_or_insert_with(|| ErrorRun { began, ..ErrorRun::default() });
                run.last = began;
                run.requests += std::mem::take(&mut good) + requests;
                run.errors += errors;
            } else {
                good += requests;
            }
            run.take_if(|it| {
                good >= MISSING_ERRORS * (it.requests / it.errors)
                    || it.errors * ONE_IN <= it.requests
            });
            good = if run.is_some() { good } else { 0 };
        }
        let run = run?;
        let is_of_function = nodes.iter().any(|it| it.function_failed_at >= run.began);
        Some(ErrorRun { good, worst: worst(nodes, run.began), is_of_function, ..run })
    }

    pub(super) fn is_problem(&self, now: u64) -> bool {
        let is_past = self.good >= MISSING_ERRORS && now >= self.last + LISTED_SECONDS;
        !is_past
            && self.errors * ONE_IN >= self.requests + EXCESS_MIN * ONE_IN
            && self.last - self.began >= LASTING_SECONDS
    }

    /// Its beginning, unless that may be before the window.
    pub(super) fn since(&self, now: u64) -> Option<u64> {
        Some(self.began).filter(|began| began + WINDOW_SECONDS > now + 60)
    }
}

impl fmt::Display for ErrorRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} requests failed", self.errors, self.requests)?;
        self.worst
            .iter()
            .try_for_each(|(status, path)| write!(f, ", most often with {status} at {path}"))
    }
}

fn worst(nodes: &[&SiteErrors], from: u64) -> Option<(u16, String)> {
    let mut weights = BTreeMap::<_, u64>::new();
    for it in nodes.iter().flat_map(|it| &it.paths).filter(|it| it.last_step >= from) {
        *weights.entry((it.status, &it.path)).or_default() += u64::from(it.weight);
    }
    let ((status, path), _) = weights.into_iter().max_by_key(|(_, weight)| *weight)?;
    Some((status, path.clone()))
}
