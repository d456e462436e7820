//! Says in `Cache-Status` what each tier did with a request (RFC 9211), and sets `Via` and
//! CloudFront's `X-Cache`.

use arrayvec::ArrayString;
use caching::{CacheStatus, Handling};
use http::header::VIA;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::Moment;
use model::limits::NAME_BYTES_MAX;
use ports::Account;
use ports::account::Verdict;

use crate::cache_request::CacheRequest;
use crate::origin;
use crate::representation::Representation;
use crate::world::World;

/// The header of RFC 9211.
pub const CACHE_STATUS: HeaderName = HeaderName::from_static("cache-status");
/// CloudFront's header for hits and misses.
pub const X_CACHE: HeaderName = HeaderName::from_static("x-cache");

/// Adds `Via`, `X-Cache` and `Cache-Status` to a response that no tier above has handled.
pub fn add(world: &World, headers: &mut HeaderMap, account: &Account, status: StatusCode) {
    add_to(world, headers, account, status, &after(world, "", account));
}

/// The members of `Cache-Status` for a response that no cache has, after those from `above`.
pub(crate) fn after(world: &World, above: &str, account: &Account) -> String {
    members(world, above, account, (None, None))
}

/// Gives the last of these `members` another detail, which is its last parameter.
pub(crate) fn replace_detail(members: &mut String, detail: &str) {
    if let Some(at) = members.rfind("detail=") {
        members.replace_range(at + "detail=".len().., detail);
    }
}

/// The `X-Cache` of a response that a function has made, or failed to make.
pub fn by_function(detail: &str) -> HeaderValue {
    let said = HeaderValue::try_from([detail, " from shoal"].concat());
    said.expect("details are words")
}

/// Like [`add`], with the `Cache-Status` members of the tiers above.
pub(crate) fn add_to(
    world: &World,
    headers: &mut HeaderMap,
    account: &Account,
    status: StatusCode,
    trail: &str,
) {
    headers.append(VIA, origin::via(world));
    headers.insert(X_CACHE, HeaderValue::from_static(x_cache(account, status)));
    if let Ok(trail) = HeaderValue::from_str(trail) {
        headers.append(CACHE_STATUS, trail);
    }
}

/// The `X-Cache` of a response with `status`.
pub(crate) fn x_cache(account: &Account, status: StatusCode) -> &'static str {
    match account.verdict {
        Verdict::Hit | Verdict::Stale => "Hit from shoal",
        Verdict::Revalidated(_) => "RefreshHit from shoal",
        Verdict::None => "Error from shoal",
        Verdict::Forwarded(_) if status.is_server_error() => "Error from shoal",
        Verdict::Forwarded(_) => "Miss from shoal",
    }
}

/// The members of `Cache-Status` for a representation. The status of the next hop's response is
/// included where it may differ from the one sent (RFC 9211 §2.3).
pub(crate) fn trail(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
    account: &Account,
    now: Moment,
) -> String {
    let fwd_status = match account.verdict {
        Verdict::Revalidated(_) => Some(StatusCode::NOT_MODIFIED),
        Verdict::Forwarded(_) if request.speaks_of_a_copy() => Some(representation.head().status),
        Verdict::None | Verdict::Hit | Verdict::Stale | Verdict::Forwarded(_) => None,
    };
    members(world, representation.trail(), account, (fwd_status, representation.ttl(now)))
}

/// The same for a hit, which no tier above has handled.
pub(crate) fn of_hit(world: &World, account: &Account, ttl: Option<i64>) -> Option<OwnMember> {
    let mut member = OwnMember::new();
    own(world, account, (None, ttl)).write(&mut member).ok().map(|()| member)
}

/// Any node's name fits into this, with the parameters of a hit.
type OwnMember = ArrayString<OWN_MEMBER_BYTES>;
const OWN_MEMBER_BYTES: usize = NAME_BYTES_MAX + 64;

/// The members of `Cache-Status`, the cache nearest the origin first (RFC 9211 §2).
fn members(
    world: &World,
    above: &str,
    account: &Account,
    parameters: (Option<StatusCode>, Option<i64>),
) -> String {
    let mut members = String::with_capacity(above.len() + OWN_MEMBER_BYTES);
    members.push_str(above);
    members.push_str(if above.is_empty() { "" } else { ", " });
    own(world, account, parameters).write(&mut members).expect("a string takes what is written");
    members
}

#[inline]
fn own<'a>(
    world: &'a World,
    account: &Account,
    (fwd_status, ttl): (Option<StatusCode>, Option<i64>),
) -> CacheStatus<'a> {
    let handling = match account.verdict {
        Verdict::None => Handling::Refused,
        Verdict::Hit | Verdict::Stale => Handling::Hit,
        Verdict::Revalidated(why) | Verdict::Forwarded(why) => Handling::Forwarded(why),
    };
    CacheStatus {
        cache: world.name.as_str(),
        handling,
        fwd_status,
        ttl,
        stored: account.stored,
        collapsed: account.collapsed,
        detail: account.detail.or(reason(account.verdict)).or(Some(account.tier.as_str())),
    }
}

/// Why a copy was not served, where `fwd` does not say it precisely.
fn reason(verdict: Verdict) -> Option<&'static str> {
    match verdict {
        Verdict::Revalidated(why) | Verdict::Forwarded(why) => why.detail(),
        Verdict::None | Verdict::Hit | Verdict::Stale => None,
    }
}
