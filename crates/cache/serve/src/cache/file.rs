//! A versioned file apart from its variants: where its copies are, and whom they can answer once the
//! origin has lost it.
//!
//! Most are under the key of their URL or in the slot of their coding. If other headers select them
//! too, no other request can tell their keys. Then a *spare* is stored under a key of its own.

use caching::kept::{allows_any_origin, is_one_file};
use caching::slot::{OF_BROWSERS, Slot};
use http::header::{ACCEPT_ENCODING, ACCESS_CONTROL_ALLOW_ORIGIN, ORIGIN};
use http::{HeaderMap, HeaderValue};
use model::CacheKey;
use ports::{CachedResponse, Entry};

use crate::cache_request::CacheRequest;

/// Whether `entry` would be served after the origin has lost it.
pub(crate) fn is_keepable(entry: &Entry) -> bool {
    let Entry::Object(CachedResponse { object, .. }) = entry else { return false };
    object.tags.is_versioned()
        && !caching::has_added_tag(&object.head.headers.unpack(), model::tag::CREDENTIALED)
}

/// The keys of the copies that belong to no single client.
pub(crate) fn keys(request: &CacheRequest) -> Vec<CacheKey> {
    // Where 0.4 has stored the copies of browsers, with zstd and without.
    let earlier = [OF_BROWSERS, HeaderValue::from_static("gzip, deflate, br")].map(|value| {
        caching::variant_key(
            &request.key,
            &[ACCEPT_ENCODING],
            &HeaderMap::from_iter([(ACCEPT_ENCODING, value)]),
        )
    });
    let slots = Slot::ALL.map(|slot| slot.key(&request.key));
    [&[request.key][..], &slots, &earlier, &[spare_key(request)]].concat()
}

pub(crate) fn spare_key(request: &CacheRequest) -> CacheKey {
    CacheKey::of(&[b"spare", request.key.as_bytes()])
}

/// Whether the `response` to `request` has nothing that is for this client alone.
pub(crate) fn may_be_spare(request: &CacheRequest, response: &HeaderMap) -> bool {
    let is_for_one_origin = request.headers.contains_key(ORIGIN)
        && response.contains_key(ACCESS_CONTROL_ALLOW_ORIGIN)
        && !allows_any_origin(response);
    is_one_file(response) && !is_for_one_origin && !request.shared().has_credentials()
}

/// Whether `entry`, which is under one of the [`keys`], may answer `request` in some coding.
pub(crate) fn suits(request: &CacheRequest, entry: &Entry) -> bool {
    let Entry::Object(CachedResponse { object, .. }) = entry else { return false };
    let response = object.head.headers.unpack();
    let lacks_cors = request.headers.contains_key(ORIGIN)
        && caching::vary(&response).into_fields().contains(&ORIGIN)
        && !allows_any_origin(&response);
    *object.attributes == *request.resolved.stored_url && !lacks_cors
}
