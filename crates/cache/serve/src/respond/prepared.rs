//! Prepared: the head of a plain hit, which is the stored one with a few fields patched.
//!
//! What a stored head needs is decided once, at its first hit, since most objects never get one.
//! So is the 304 for a viewer who has its entity tag. Other conditions, ranges, compression,
//! policies and functions work on a map of the fields instead. Both ways give the same fields.

use caching::Encoding;
use http::header::{DATE, IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE};
use http::{HeaderMap, StatusCode};
use model::fields::stored;
use model::fields::{Common, Patched};
use model::object::Head;
use model::{Fields, RequestHeaders};
use policy::dictionary::USE_AS_DICTIONARY;
use ports::Account;
use ports::entry::Preparation;

use crate::cache_request::CacheRequest;
use crate::origin;
use crate::representation::Representation;
use crate::respond::{cache_status, encode};
use crate::world::World;

const ACCEPT_RANGES: Common = Common::named("accept-ranges");
const AGE: Common = Common::named("age");
const CACHE_STATUS: Common = Common::named("cache-status");
const ETAG: Common = Common::named("etag");
/// The stored fields of a 304 with an entity tag, as in [`caching::not_modified_fields`].
const OF_A_304: [Common; 8] = [
    Common::named("cache-control"),
    Common::named("cache-groups"),
    Common::named("cdn-cache-control"),
    Common::named("content-location"),
    Common::named("date"),
    ETAG,
    Common::named("expires"),
    VARY,
];
const TAGS: [Common; caching::TAG_FIELDS.len()] =
    [Common::named("surrogate-key"), Common::named("cache-tag")];
const VARY: Common = Common::named("vary");
const VIA: Common = Common::named("via");
const X_CACHE: Common = Common::named("x-cache");

/// The head of a 200 with the whole stored body as it is, or of a 304 in its place, if that is the
/// answer to `request`.
pub(super) fn head(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
    account: &Account,
) -> Option<(StatusCode, Patched)> {
    let copy = representation.stored().filter(|_| is_plain(request))?;
    let (stored, bytes) = (&copy.object.head, copy.object.body_bytes);
    if request.resolved.distribution.versioned_files.is_on()
        && (copy.object.tags.is_versioned() || stored.headers.get(&USE_AS_DICTIONARY).is_some())
    {
        return None;
    }
    let status = match has_same_tag(&request.headers, &stored.headers) {
        true => StatusCode::NOT_MODIFIED,
        false if request.speaks_of_a_copy() => return None,
        false => StatusCode::OK,
    };
    let adds_vary = match copy.preparation(|| prepare(representation.head(), bytes)) {
        Preparation::Unfit => return None,
        Preparation::Plain => false,
        _ if !encode::is_enabled(world, request) => false,
        _ if request.coding.is_some() => return None,
        Preparation::Encodable => true,
        Preparation::EncodableWithVary => false,
    };
    let age = stored.age_at(world.host.now());
    let mut head = Patched::of(stored.headers.clone());
    if !request.resolved.distribution.purging.expose_tags {
        TAGS.into_iter().for_each(|name| head.hide(name));
    }
    if adds_vary {
        head.append(VARY, "Accept-Encoding");
    }
    if status == StatusCode::OK {
        head.set_length(bytes);
        head.replace(ACCEPT_RANGES, "bytes");
    } else {
        head.keep_only(&OF_A_304);
    }
    head.set_number(AGE, age.as_secs());
    head.append(VIA, &origin::via_text(world));
    head.replace(X_CACHE, cache_status::x_cache(account, stored.status));
    head.append(CACHE_STATUS, &cache_status::of_hit(world, account, Some(copy.terms.ttl_at(age)))?);
    Some((status, head))
}

/// Whether the `request` has the entity tag of the `stored` response, and no condition before that.
fn has_same_tag(request: &RequestHeaders, stored: &Fields) -> bool {
    request.may_have(&IF_NONE_MATCH)
        && !request.contains_key(IF_MATCH)
        && !request.contains_key(IF_UNMODIFIED_SINCE)
        && stored.first(ETAG).is_some_and(|etag| caching::has_tag(request, etag))
}

/// Whether no later step needs a map of the fields, which is made sooner without a patch.
fn is_plain(request: &CacheRequest) -> bool {
    let behavior = request.behavior();
    behavior.response_headers_policy.changes_nothing()
        && behavior.functions.is_none()
        && !request.resolved.origin_rules().has_browser_ttl()
}

fn prepare(head: &Head, body_bytes: u64) -> Preparation {
    let Head { status, headers, .. } = head;
    let is_complete = headers.contains_key(DATE) && !headers.keys().any(caching::is_hop_by_hop);
    let has_mark = headers.keys().any(stored::is_internal);
    let has_several_tags = headers.get_all(ETAG.as_header()).iter().nth(1).is_some();
    if *status != StatusCode::OK || !is_complete || has_mark || has_several_tags {
        return Preparation::Unfit;
    }
    match caching::encoding(&HeaderMap::new(), None, head, Some(body_bytes)) {
        Encoding::Never(_) => Preparation::Plain,
        _ if caching::varies_by_coding(headers) => Preparation::EncodableWithVary,
        Encoding::Plain | Encoding::As(_) => Preparation::Encodable,
    }
}
