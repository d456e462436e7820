//! Counts the requests that this node itself refuses, by cause.

use std::collections::BTreeMap;

use model::DistributionName;
use model::traffic::RefusalCause;
use ports::Account;
use ports::account::Fault;

use super::DISTRIBUTIONS_MAX;

/// What viewers or the site asked for, although no content is sent.
const WANTED: [&str; 7] = [
    "to-https",
    "only-if-cached",
    "blocked",
    "rule-block",
    "rate-limit",
    "unauthenticated",
    "challenge",
];
/// The failures that this node decides. The others are those of origins and functions.
const DECIDED_HERE: [&str; 6] = [
    "fenced",
    "origin-budget",
    "auth-unavailable",
    "origin-overloaded",
    "no-origin",
    "FunctionThrottledError",
];

/// The numbers of refusals by distribution, status and detail.
#[derive(Default)]
pub(crate) struct Causes(BTreeMap<Cause, u64>);

type Cause = (Option<DistributionName>, u16, &'static str);

impl Causes {
    /// Counts a request if it was refused.
    pub(crate) fn add(&mut self, account: &Account) {
        let Some((fault, detail)) = account.fault.zip(account.detail) else { return };
        let is_refused = match fault {
            Fault::Request => !WANTED.contains(&detail),
            Fault::Ours => DECIDED_HERE.contains(&detail),
        };
        if is_refused {
            self.add_to((account.distribution.clone(), account.status.as_u16(), detail), 1);
        }
    }

    pub(crate) fn join(&mut self, more: &Causes) {
        more.0.iter().for_each(|(cause, count)| self.add_to(cause.clone(), *count));
    }

    /// Beyond the limit, the distribution is not noted.
    fn add_to(&mut self, mut cause: Cause, count: u64) {
        if self.0.len() >= DISTRIBUTIONS_MAX && !self.0.contains_key(&cause) {
            cause.0 = None;
        }
        *self.0.entry(cause).or_default() += count;
    }

    /// All causes, with their numbers.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (RefusalCause, u64)> {
        self.0.iter().map(|((distribution, status, detail), count)| {
            let distribution = distribution.as_ref().map(ToString::to_string);
            (RefusalCause { distribution, status: *status, detail: (*detail).to_owned() }, *count)
        })
    }
}
