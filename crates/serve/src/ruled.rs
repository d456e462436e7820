//! What the rules that a request has met leave to the later steps.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use flow::rate_limit::{Key, Limit};
use http::{HeaderMap, HeaderName};

/// The changes of a request that no rule has answered.
#[derive(Default)]
pub struct Ruled {
    /// The indexes of the rules that change its headers or have authenticated it.
    pub applied: Vec<usize>,
    /// Who the viewer is, for the origin.
    pub identity: HeaderMap,
    /// The headers that rules have set.
    pub set: Vec<HeaderName>,
    /// Whether it was authenticated for content that is not shared.
    pub has_credentials: bool,
    /// Whether it is refused beyond the origin's budget.
    pub is_unknown: bool,
    pub bypasses_cache: bool,
    pub miss_limits: Option<Arc<MissLimits>>,
}

/// One rate limit for one request.
#[derive(Clone, Copy, Debug)]
pub struct Counting {
    /// The index of its rule.
    pub index: usize,
    pub is_enforced: bool,
    pub key: Key,
    pub limit: Limit,
    /// Whether the status of the response decides if the request counts.
    pub is_by_status: bool,
}

/// The rate limits that only apply once the cache has no answer.
#[derive(Debug)]
pub struct MissLimits {
    pub limits: Vec<Counting>,
    /// A request may look into the cache several times, and counts once.
    pub are_checked: AtomicBool,
}
