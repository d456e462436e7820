//! Finds out whether a viewer's own headers make a difference to a public response.
//!
//! A response is only reused for the same values of these headers, so one with a unique value would
//! never be reused. When the first request with another value comes, the node that asked the origin
//! fetches the response once without them. If that has the same content, it serves all values.

use std::sync::Arc;

use caching::Terms;
use http::header::{self, AUTHORIZATION, CACHE_CONTROL, COOKIE, ORIGIN};
use http::{HeaderMap, HeaderName, Method, StatusCode};
use model::CacheKey;
use model::fields::stored;
use model::object::Head;
use wire::exchange::Mode;

use crate::cache_request::{Asker, CacheRequest};
use crate::fill::Fill;
use crate::world::World;
use crate::world::fills::{Candidate, Comparison};

/// Besides status and body, these make the content. Others, such as request ids, differ anyway.
static OF_THE_CONTENT: [HeaderName; 10] = [
    header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
    header::ACCESS_CONTROL_ALLOW_ORIGIN,
    header::CONTENT_DISPOSITION,
    header::CONTENT_ENCODING,
    header::CONTENT_LANGUAGE,
    header::CONTENT_LOCATION,
    header::CONTENT_TYPE,
    header::ETAG,
    header::LINK,
    header::VARY,
];

/// A hash of the headers that belong to the content of a response.
pub(crate) fn content_headers(response: &HeaderMap) -> CacheKey {
    caching::variant_key(&CacheKey::of(&[]), &OF_THE_CONTENT, response)
}

/// Notes a response of the origin that is arriving in `fill`, if it is worth a comparison. The
/// origin must call it public, unless only the context selects it: without that, the request is one
/// that any anonymous viewer sends.
pub(super) fn offer(
    world: &World,
    request: &CacheRequest,
    (key, head, terms): (CacheKey, &Head, Terms),
    fill: &Arc<Fill>,
) {
    let mut names = caching::implicit_vary(&head.headers);
    if names.is_empty() || head.status != StatusCode::OK || terms.no_cache {
        return;
    }
    let sent = request.shared().selecting();
    names.retain(|name| name != ORIGIN && sent.contains(name));
    let fields = caching::selectors(&head.headers).into_fields();
    let is_public = caching::is_public(&head.headers, &request.behavior().cache_policy);
    let is_personal = fields.contains(&COOKIE) || fields.contains(&AUTHORIZATION);
    if names.is_empty() || is_personal || !(is_public || names == [stored::CONTEXT]) {
        return;
    }
    let bare_key = request.variant_by(&fields, &bare(request, &fields, &names).headers);
    let due =
        Comparison::Due(Arc::new(Candidate { key, names, bare_key, fill: Arc::downgrade(fill) }));
    let (now, comparisons) = (world.host.now(), &mut world.fills.shard(&request.key).comparisons);
    if matches!(comparisons.get(&request.key, now), None | Some(Comparison::Due(_))) {
        comparisons.set(request.key, due, now.plus(terms.lifetime));
    }
}

/// `request` without credentials, and selecting by those of `fields` that are not among `names`.
pub(crate) fn bare(
    request: &CacheRequest,
    fields: &[HeaderName],
    names: &[HeaderName],
) -> CacheRequest {
    let kept = fields.iter().filter(|name| !names.contains(name)).cloned();
    let mut bare = request.selecting_only(&kept.chain([ORIGIN]).collect::<Vec<_>>());
    let headers = &mut bare.headers;
    headers.remove(CACHE_CONTROL);
    policy::drop_credentials(request.behavior(), headers);
    CacheRequest {
        mode: Mode::Collapse,
        may_pass: false,
        hedge_id: None,
        asker: Asker::Peer,
        is_unasked: true,
        interim: None,
        asked: Method::HEAD,
        slice: None,
        ..bare
    }
}
