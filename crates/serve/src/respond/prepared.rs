//! Prepared: the head of a plain hit, which is the stored one with a few fields patched.
//!
//! What a stored head needs is decided once, at its first hit, since most objects never get one.
//! Conditions, ranges, compression, policies, functions, HTTP/2 and HTTP/3 work on a map of the
//! fields instead. Both ways give the same fields.

use caching::Encoding;
use http::header::DATE;
use http::{HeaderMap, StatusCode, Version};
use model::fields::{Common, Patched};
use model::object::Head;
use ports::Account;
use ports::entry::Preparation;

use crate::cache::rewritten::REWRITTEN_FROM;
use crate::cache_request::CacheRequest;
use crate::origin;
use crate::representation::Representation;
use crate::respond::{cache_status, encode};
use crate::world::World;

const ACCEPT_RANGES: Common = Common::named("accept-ranges");
const AGE: Common = Common::named("age");
const CACHE_STATUS: Common = Common::named("cache-status");
const CONTENT_LENGTH: Common = Common::named("content-length");
const TAGS: [Common; caching::TAG_FIELDS.len()] =
    [Common::named("surrogate-key"), Common::named("cache-tag")];
const VARY: Common = Common::named("vary");
const VIA: Common = Common::named("via");
const X_CACHE: Common = Common::named("x-cache");

/// The fields of a 200 with the whole stored body as it is, if that is the answer to `request`.
pub(super) fn head(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
    account: &Account,
) -> Option<Patched> {
    let copy = representation.stored().filter(|_| is_plain(request, account))?;
    let (stored, bytes) = (&copy.object.head, copy.object.body_bytes);
    let adds_vary = match copy.preparation(|| prepare(representation.head(), bytes)) {
        Preparation::Unfit => return None,
        Preparation::Plain => false,
        _ if !encode::is_enabled(world, request) => false,
        _ if request.coding.is_some() => return None,
        Preparation::Encodable => true,
        Preparation::EncodableWithVary => false,
    };
    let now = world.host.now();
    let mut head = Patched::of(stored.headers.clone());
    if !request.resolved.distribution.purging.expose_tags {
        TAGS.into_iter().for_each(|name| head.hide(name));
    }
    if adds_vary {
        head.append(VARY, "Accept-Encoding");
    }
    head.replace(CONTENT_LENGTH, &bytes.to_string());
    head.replace(ACCEPT_RANGES, "bytes");
    head.replace(AGE, &stored.age_at(now).as_secs().to_string());
    head.append(VIA, &origin::via_text(world));
    head.replace(X_CACHE, cache_status::x_cache(account, stored.status));
    head.append(CACHE_STATUS, &cache_status::trail(world, request, representation, account, now));
    Some(head)
}

/// Whether no later step needs a map of the fields, which is made sooner without a patch.
fn is_plain(request: &CacheRequest, account: &Account) -> bool {
    let behavior = request.behavior();
    matches!(account.protocol, Some(Version::HTTP_10 | Version::HTTP_11))
        && behavior.response_headers_policy.changes_nothing()
        && behavior.functions.is_none()
        && !request.speaks_of_a_copy()
        && !request.resolved.origin_rules().has_browser_ttl()
}

fn prepare(head: &Head, body_bytes: u64) -> Preparation {
    let Head { status, headers, .. } = head;
    let is_complete = headers.contains_key(DATE) && !headers.keys().any(caching::is_hop_by_hop);
    let has_mark = headers.contains_key(&caching::IMPLICIT_VARY)
        || headers.contains_key(&REWRITTEN_FROM)
        || headers.contains_key(policy::esi::TEMPLATE);
    if *status != StatusCode::OK || !is_complete || has_mark {
        return Preparation::Unfit;
    }
    match caching::encoding(&HeaderMap::new(), None, head, Some(body_bytes)) {
        Encoding::Never(_) => Preparation::Plain,
        _ if caching::varies_by_coding(headers) => Preparation::EncodableWithVary,
        Encoding::Plain | Encoding::As(_) => Preparation::Encodable,
    }
}
