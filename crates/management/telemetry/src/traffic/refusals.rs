//! Counts the requests that this node itself refuses, by cause.

use std::collections::BTreeMap;

use model::DistributionName;
use model::traffic::RefusalCause;
use ports::Account;
use ports::account::Fault;

use super::span::DISTRIBUTIONS_MAX;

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
pub(super) struct Causes(BTreeMap<(Option<DistributionName>, u16, &'static str), u64>);

impl Causes {
    /// Counts a request if it was refused. Beyond the limit, its distribution is not noted.
    pub(super) fn add(&mut self, account: &Account) {
        let Some((fault, detail)) = account.fault.zip(account.detail) else { return };
        let is_refused = match fault {
            Fault::Request => !WANTED.contains(&detail),
            Fault::Ours => DECIDED_HERE.contains(&detail),
        };
        if !is_refused {
            return;
        }
        let mut cause = (account.distribution.clone(), account.status.as_u16(), detail);
        if self.0.len() >= DISTRIBUTIONS_MAX && !self.0.contains_key(&cause) {
            cause.0 = None;
        }
        *self.0.entry(cause).or_default() += 1;
    }

    /// All causes, with their numbers.
    pub(super) fn counts(&self) -> impl Iterator<Item = (RefusalCause, u64)> {
        self.0.iter().map(|((distribution, status, detail), count)| {
            let distribution = distribution.as_ref().map(ToString::to_string);
            (RefusalCause { distribution, status: *status, detail: (*detail).to_owned() }, *count)
        })
    }
}
