//! Invalidate: purges on every node what a change at the origin has invalidated (RFC 9111 §4.4, RFC
//! 9875).
//!
//! The purge is only queued for the log, and the response does not wait for it. Until this node has
//! applied it, `pending` keeps what it covers from this node's viewers (rule R26).

use std::sync::Arc;

use caching::Write;
use futures_util::future::BoxFuture;
use model::limits::INVALIDATION_WAIT;
use model::{Attributes, CacheBehavior, Effect, Guessed, Invalidation, Scope};
use ports::Noted;
use ports::resolved::Resolved;
use serve::World;
use serve::origin::Outgoing;

/// What a request for `resolved` says about other URLs.
pub(super) fn write_of(resolved: &Resolved, outgoing: &Outgoing) -> Write {
    let Resolved { distribution, requested_url, .. } = resolved;
    let headers = outgoing.headers.base();
    let destination = Write::destination(&outgoing.method, headers, requested_url);
    Write {
        method: outgoing.method.clone(),
        destination: destination.map(|path| policy::asked(distribution, path)),
        is_signed_with_query: requested_url.path.query().is_some()
            && policy::signed::is_signed_for_origin(&requested_url.path, headers),
    }
}

/// Queues the purge of `scopes` and `guessed` copies, which the response to a request for `resolved`
/// invalidates. Only a caller that needs its place in the log waits for the result.
pub(crate) fn everywhere(
    world: &World,
    resolved: &Resolved,
    mut scopes: Vec<Scope>,
    mut guessed: Vec<Guessed>,
) -> Option<BoxFuture<'static, Option<Noted>>> {
    scopes.retain(|scope| may_be_cached(resolved, scope));
    guessed.retain(|Guessed { host, path, is_directory }| {
        let url = Scope::Url { host: Some(host.clone()), path: path.clone() };
        let mut others = resolved.distribution.cache_behaviors.iter();
        may_be_cached(resolved, &url) || *is_directory && others.any(caches)
    });
    if scopes.is_empty() && guessed.is_empty() {
        return None;
    }
    let distribution = resolved.distribution.name.clone();
    let purge = Invalidation { distribution, scopes, effect: Effect::Hard };
    Some(world.ledger.change(purge, &guessed, INVALIDATION_WAIT))
}

/// Whether `scope` may cover a copy: a URL does not if its behavior has caching disabled, and no
/// rule leads from it to another.
fn may_be_cached(resolved: &Resolved, scope: &Scope) -> bool {
    let Scope::Url { path, .. } = scope else { return true };
    // A function may have given the request another behavior than its URL has.
    let is_cached_here = *path == resolved.stored_url.path && caches(resolved.behavior());
    let url =
        || Arc::new(Attributes { path: path.clone(), ..resolved.stored_url.as_ref().clone() });
    is_cached_here
        || policy::rules::purges::may_be_rewritten(&resolved.distribution, path)
        || caches(Resolved::of(resolved.distribution.clone(), url()).behavior())
}

fn caches(behavior: &CacheBehavior) -> bool {
    !behavior.cache_policy.max_ttl().is_zero()
}
