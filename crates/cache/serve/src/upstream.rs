//! What a source answers to a fill, or on the pass path.

use caching::Storability;
use model::object::Head;
use ports::Body;
use ports::account::Source;
use wire::exchange::Privacy;

use crate::cache_request::CacheBypass;

/// A response that has begun to arrive.
pub struct UpstreamResponse {
    pub head: Head,
    pub body_bytes: Option<u64>,
    /// The `Cache-Status` members of the tiers above.
    pub(crate) trail: String,
    /// Who has answered.
    pub source: Source,
    /// Which caches the request to the origin bypassed, if this node sent it.
    pub(crate) bypass: CacheBypass,
    /// The first byte of the response that the body has: 0, unless only the rest was asked for.
    pub(crate) begins_at: u64,
    /// Who may get it, as far as its source says.
    pub(crate) privacy: Privacy,
    /// For which requests it may be stored, if that was found for `head` as it is.
    pub(crate) storability: Option<Storability>,
    pub body: Body,
}
