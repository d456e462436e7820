//! Change: sends a request with an unsafe method to the origin.
//!
//! The request may take effect even if its viewer leaves. A task then awaits the head of the
//! response, within the origin's timeouts, and purges what it invalidates (RFC 9111 §4.4).
//! Bodies are still streamed: a viewer that leaves while sending breaks the request off, and a
//! response without a reader is dropped.

use std::future::poll_fn;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::limits::{CHANGES_MAX, SCOPES_MAX};
use model::{Attributes, DistributionName, Scope, UnsafeMethods};
use ports::resolved::Resolved;
use ports::{Host, Noted, OriginAnswer, OriginError, boxed};
use serve::origin::{self, Outgoing};
use serve::{Quota, QuotaPermit, World};

use crate::Edge;
use crate::pass::invalidate;
use crate::pass::purge_tags::RulePurges;

/// The changes in progress on one node.
#[derive(Clone)]
pub struct Changes(Arc<Quota>);

impl Default for Changes {
    fn default() -> Changes {
        Changes(Arc::new(Quota::new(CHANGES_MAX as u64)))
    }
}

impl Changes {
    /// Starts a change at `site`, unless there are too many.
    pub(super) fn begin(&self, site: &DistributionName) -> Option<QuotaPermit> {
        self.0.permit(site)
    }

    /// The number of changes in progress.
    pub fn running(&self) -> usize {
        self.0.total() as usize
    }
}

/// The origin's response, and the result of the purge that it caused.
pub(crate) struct Changed {
    /// The response.
    pub(crate) answer: OriginAnswer,
    /// The place of the purge in the log, if there is one.
    pub(crate) purge: Option<BoxFuture<'static, Option<Noted>>>,
}

/// Sends `outgoing` for `resolved`, and purges what its response invalidates, even if the viewer
/// leaves.
pub(crate) async fn make(
    edge: &Edge,
    resolved: &Resolved,
    mut outgoing: Outgoing,
    purges: Option<RulePurges>,
) -> Result<Changed, OriginError> {
    let permit = edge.changes.begin(&resolved.distribution.name).ok_or(OriginError::Overloaded)?;
    let world = edge.world.clone();
    let resolved = resolved.clone();
    let exchange = boxed(|| async move {
        let _permit = permit;
        exchange_and_purge(&world, &resolved, &mut outgoing, purges).await
    });
    even_if_dropped(&*edge.world.host, exchange).await
}

/// Awaits `exchange`, which goes on in a task if the viewer leaves.
pub(super) async fn even_if_dropped<T: 'static>(
    host: &dyn Host,
    exchange: BoxFuture<'static, T>,
) -> T {
    let mut unfinished = Unfinished { host, exchange: Some(exchange) };
    poll_fn(|context| {
        // If it panics, no task polls it again.
        let mut exchange = unfinished.exchange.take().expect("it is not polled after its end");
        let outcome = exchange.poll_unpin(context);
        unfinished.exchange = outcome.is_pending().then_some(exchange);
        outcome
    })
    .await
}

/// An exchange that goes on in a task if this is dropped.
struct Unfinished<'a, T: 'static> {
    host: &'a dyn Host,
    exchange: Option<BoxFuture<'static, T>>,
}

impl<T> Drop for Unfinished<'_, T> {
    fn drop(&mut self) {
        if let Some(exchange) = self.exchange.take() {
            self.host.spawn(exchange.map(drop).boxed());
        }
    }
}

async fn exchange_and_purge(
    world: &World,
    resolved: &Resolved,
    outgoing: &mut Outgoing,
    purges: Option<RulePurges>,
) -> Result<Changed, OriginError> {
    let write = invalidate::write_of(resolved, outgoing);
    let answer = origin::send(world, resolved, outgoing).await?;
    if let Some(purges) = purges {
        purges.after(answer.status, &answer.headers);
    }
    if resolved.distribution.purging.unsafe_methods == UnsafeMethods::Ignore {
        return Ok(Changed { answer, purge: None });
    }
    let invalidated =
        |url: &Attributes| caching::invalidated(&write.method, answer.status, &answer.headers, url);
    let mut scopes = invalidated(&resolved.stored_url);
    // A `GET` of the viewer's URL may be rewritten to another path, and `Location` is relative to it.
    if resolved.viewer_path().is_some() {
        scopes.extend(resolved.other_urls().flat_map(|url| invalidated(url)));
        scopes.sort();
        scopes.dedup();
        if scopes.len() > SCOPES_MAX {
            scopes = vec![Scope::Host(resolved.stored_url.host.clone())];
        }
    }
    let guessed = write.guessed(answer.status, &resolved.stored_url);
    let purge = invalidate::everywhere(world, resolved, scopes, guessed);
    Ok(Changed { answer, purge })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_at_the_limit_of_changes_does_not_block_others() {
        let (changes, [shop, blog]) =
            (Changes::default(), ["shop", "blog"].map(|name| name.parse().unwrap()));
        let mut all: Vec<_> = (0..CHANGES_MAX).filter_map(|_| changes.begin(&shop)).collect();
        assert_eq!(all.len(), CHANGES_MAX);
        assert!(changes.begin(&shop).is_none());
        assert!(changes.begin(&blog).is_some());
        assert_eq!(changes.running(), CHANGES_MAX);
        all.pop();
        assert!(changes.begin(&shop).is_some());
    }
}
