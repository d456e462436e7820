//! Change: sends a request with an unsafe method to the origin, in its own task.
//!
//! The request may take effect even if its viewer leaves. So the head of the response is awaited in
//! any case, within the origin's timeouts, and what it invalidates is purged (RFC 9111 §4.4).
//! Bodies are still streamed: a viewer that leaves while sending breaks the request off, and a
//! response without a reader is dropped.

use std::sync::{Arc, Mutex, PoisonError};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::Method;
use model::limits::SCOPES_MAX;
use model::{Attributes, Scope};
use ports::resolved::Resolved;
use ports::{OriginAnswer, OriginError};
use serve::World;

use crate::pass::invalidate::{self, Spread};

/// A request that may change something at the origin.
pub(crate) struct Change {
    /// The method.
    pub(crate) method: Method,
    /// The URL, with its distribution and behavior.
    pub(crate) resolved: Resolved,
}

/// The origin's response, and the result of the purge that it caused.
pub(crate) struct Changed {
    /// The response, without its hop-by-hop fields.
    pub(crate) answer: OriginAnswer,
    /// The result of the purge.
    pub(crate) spread: Spread,
}

/// Awaits the response of `exchange`, and purges what it invalidates, even if the viewer leaves.
pub(crate) async fn make(
    world: &Arc<World>,
    change: Change,
    exchange: BoxFuture<'static, Result<OriginAnswer, OriginError>>,
) -> Result<Changed, OriginError> {
    let site = &change.resolved.distribution.name;
    let underway = world.changes.begin(site).ok_or(OriginError::Overloaded)?;
    let task = settle(world.clone(), change, exchange);
    let task = async move {
        let outcome = task.await;
        drop(underway);
        Arc::new(Mutex::new(Some(outcome)))
    };
    let task = task.boxed().shared();
    world.host.spawn(task.clone().map(drop).boxed());
    let outcome = task.await;
    let outcome = outcome.lock().unwrap_or_else(PoisonError::into_inner).take();
    outcome.expect("only the request that waits takes the outcome")
}

async fn settle(
    world: Arc<World>,
    change: Change,
    exchange: BoxFuture<'static, Result<OriginAnswer, OriginError>>,
) -> Result<Changed, OriginError> {
    let mut answer = exchange.await?;
    let Change { method, resolved } = change;
    caching::strip_hop_by_hop(&mut answer.headers);
    let invalidated =
        |url: &Attributes| caching::invalidated(&method, answer.status, &answer.headers, url);
    let mut scopes = invalidated(&resolved.kept);
    // A `GET` of the viewer's URL may be rewritten to another path, and `Location` is relative to it.
    if resolved.viewer_path().is_some() {
        scopes.extend(resolved.other_urls().flat_map(|url| invalidated(url)));
        scopes.sort();
        scopes.dedup();
        if scopes.len() > SCOPES_MAX {
            scopes = vec![Scope::Host(resolved.kept.host.clone())];
        }
    }
    let spread = invalidate::everywhere(&world, &resolved, scopes);
    Ok(Changed { answer, spread })
}
