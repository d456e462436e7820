//! The rate limits of one request.

use std::sync::atomic::AtomicBool;

use flow::rate_limit::{Key, Limit};

/// One rate limit for one request.
#[derive(Clone, Copy, Debug)]
pub struct Counting {
    /// The index of its rule.
    pub index: usize,
    /// Whether it refuses the request, or only counts that it would.
    pub is_enforced: bool,
    /// The client's counter.
    pub key: Key,
    pub limit: Limit,
    /// Whether the status of the response decides if the request counts.
    pub is_by_status: bool,
}

/// The rate limits that only apply once the cache has no answer.
#[derive(Debug)]
pub struct MissLimits {
    /// In the order of their rules.
    pub limits: Vec<Counting>,
    /// A request may look into the cache several times, and counts once.
    pub are_checked: AtomicBool,
}
