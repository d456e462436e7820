//! Limit: the mesh never has more requests in progress at an origin than that takes.

use super::{Case, Promise, Violation};
use crate::scenario::outages;

/// Finds the moment with the most requests, if they were too many.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let limit = outages::requests_max(case.scenario.members.len());
    let (most, at) = case.records.crowd.most;
    let how = format!("{most} requests were in progress at an origin that takes {limit}");
    let is_broken = case.scenario.has_limit() && most > limit as usize;
    is_broken.then_some(Violation { promise: Promise::Limit, at, how }).into_iter().collect()
}
