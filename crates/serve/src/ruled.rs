//! What the rules that a request has met leave to the later steps.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use flow::rate_limit::{Key, Limit};
use http::{HeaderMap, HeaderName};

/// The changes of a request that no rule has answered.
#[derive(Default)]
pub(crate) struct Ruled {
    /// The indexes of the rules that change its headers or have authenticated it.
    pub(crate) applied: Vec<usize>,
    /// Who the viewer is, for the origin.
    pub(crate) identity: HeaderMap,
    /// The headers that rules have set.
    pub(crate) set: Vec<HeaderName>,
    /// Whether it was authenticated for content that is not shared.
    pub(crate) has_credentials: bool,
    /// Whether it is refused beyond the origin's budget.
    pub(crate) is_unknown: bool,
    pub(crate) bypasses_cache: bool,
    pub(crate) miss_limits: Option<Arc<MissLimits>>,
}

/// One rate limit for one request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Counting {
    /// The index of its rule.
    pub(crate) index: usize,
    pub(crate) is_enforced: bool,
    pub(crate) key: Key,
    pub(crate) limit: Limit,
    /// Whether the status of the response decides if the request counts.
    pub(crate) is_by_status: bool,
}

/// The rate limits that only apply once the cache has no answer.
#[derive(Debug)]
pub(crate) struct MissLimits {
    pub(crate) limits: Vec<Counting>,
    /// A request may look into the cache several times, and counts once.
    pub(crate) are_checked: AtomicBool,
}
