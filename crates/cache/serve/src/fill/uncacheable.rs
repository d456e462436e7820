//! Remembers which keys have just had an uncacheable response (hit-for-pass), so that requests for
//! them neither queue nor lose any headers.
//!
//! A mark is only looked at when the cache cannot answer, so it never hides a copy.

use std::time::Duration;

use caching::{Storability, Terms, Unstorable};
use http::header::{AUTHORIZATION, COOKIE};
use http::{Method, StatusCode};
use model::CacheKey;
use model::limits::HIT_FOR_MISS;

use crate::cache_request::CacheRequest;
use crate::fill::sample;
use crate::world::World;
use crate::world::marks::{Credentials, Uncacheable};

impl Credentials {
    fn of(request: &CacheRequest) -> Credentials {
        if request.headers.contains_key(AUTHORIZATION) {
            Credentials::Authorization
        } else if request.headers.contains_key(COOKIE) {
            Credentials::Cookie
        } else {
            Credentials::None
        }
    }
}

/// Whether the response to `request`, which selects `key`, is known to be uncacheable.
pub(crate) fn is_known(world: &World, request: &CacheRequest, key: CacheKey) -> bool {
    let mark = (key, Credentials::of(request));
    if request.behavior().cache_policy.is_disabled() {
        return true;
    }
    let found = world.fills.marks.uncacheable.get(mark, world.host.now());
    found.is_some_and(|it| it.only_for.is_none_or(|viewer| viewer == sample::viewer(request)))
}

/// Why the last response under `key` was not stored, and for which requests. Those like `request`
/// come first.
pub(crate) fn reason(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
) -> Option<(Credentials, Unstorable)> {
    let now = world.host.now();
    let marks = &world.fills.marks.uncacheable;
    let all = [Credentials::None, Credentials::Cookie, Credentials::Authorization];
    let mut candidates = [Credentials::of(request)].into_iter().chain(all);
    candidates.find_map(|it| Some((it, marks.get((key, it), now)?.reason)))
}

/// Marks `key` after a response that may be the same without the request's credentials. The first
/// such mark only holds for its viewer, so that the next one reaches the node that compares.
pub(super) fn note_comparable(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    reason: Unstorable,
    memory: Duration,
) {
    let mark = (key, Credentials::of(request));
    let viewer = Some(sample::viewer(request));
    world.fills.marks.uncacheable.update(mark, world.host.now(), HIT_FOR_MISS.min(memory), |old| {
        let only_for = viewer.filter(|_| old.is_none_or(|it| it.only_for == viewer));
        Some(Uncacheable { reason, only_for })
    });
}

/// Sets or clears the mark of `key` after a response with `status`, which has these `terms`.
pub(super) fn note(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    status: StatusCode,
    terms: Result<Terms, Unstorable>,
) {
    let mark = (key, Credentials::of(request));
    // A failing origin must not get all requests at once. The others are about one request.
    let says_nothing = status.is_server_error()
        || matches!(status.as_u16(), 304 | 412 | 416)
        || request.is_failed_prefetch(status)
        || request.directives().no_store
        || status.is_client_error() && request.server().may_refuse_url
        || (terms == Err(Unstorable::VaryAny) || status.is_client_error())
            && request.names_spare_member();
    match terms {
        Ok(_) | Err(Unstorable::Partial | Unstorable::MissingFile) => {
            world.fills.marks.uncacheable.clear(mark)
        }
        Err(Unstorable::Disabled) => {}
        Err(_) if says_nothing => {}
        Err(reason) => {
            let value = Uncacheable { reason, only_for: None };
            world.fills.marks.uncacheable.set(mark, value, world.host.now(), HIT_FOR_MISS);
        }
    }
}

/// The same after a response on the pass path. If only the request's credentials forbid storing it,
/// the mark is left to expire, since a higher tier may get a copy for another request.
pub(crate) fn note_passed(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    status: StatusCode,
    storability: &Storability,
) -> Result<Terms, Unstorable> {
    let terms = request.terms_by(storability);
    let is_disabled = request.behavior().cache_policy.is_disabled();
    let lacks_head = request.method == Method::HEAD && matches!(status.as_u16(), 405 | 501);
    if !is_disabled && !lacks_head && (terms.is_ok() || storability.anonymous.is_err()) {
        note(world, request, key, status, terms);
    }
    terms
}
