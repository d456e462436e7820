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
use model::limits::{CHANGES_MAX, SCOPES_MAX};
use model::{Attributes, DistributionName, Scope};
use ports::resolved::Resolved;
use ports::{Noted, OriginAnswer, OriginError};
use serve::{Quota, QuotaPermit, World};

use crate::Edge;
use crate::pass::invalidate;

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
    fn begin(&self, site: &DistributionName) -> Option<QuotaPermit> {
        self.0.permit(site)
    }

    /// The number of changes in progress.
    pub fn running(&self) -> usize {
        self.0.total() as usize
    }
}

/// A request that may change something at the origin.
pub(crate) struct Change {
    /// The method.
    pub(crate) method: Method,
    /// The URL, with its distribution and behavior.
    pub(crate) resolved: Resolved,
}

/// The origin's response, and the result of the purge that it caused.
pub(crate) struct Changed {
    /// The response.
    pub(crate) answer: OriginAnswer,
    /// The place of the purge in the log, if there is one.
    pub(crate) purge: Option<BoxFuture<'static, Option<Noted>>>,
}

/// Awaits the response of `exchange`, and purges what it invalidates, even if the viewer leaves.
pub(crate) async fn make(
    edge: &Arc<Edge>,
    change: Change,
    exchange: BoxFuture<'static, Result<OriginAnswer, OriginError>>,
) -> Result<Changed, OriginError> {
    let site = &change.resolved.distribution.name;
    let underway = edge.changes.begin(site).ok_or(OriginError::Overloaded)?;
    let task = exchange_and_purge(edge.world.clone(), change, exchange);
    let task = async move {
        let outcome = task.await;
        drop(underway);
        Arc::new(Mutex::new(Some(outcome)))
    };
    let task = task.boxed().shared();
    edge.world.host.spawn(task.clone().map(drop).boxed());
    let outcome = task.await;
    let outcome = outcome.lock().unwrap_or_else(PoisonError::into_inner).take();
    outcome.expect("only the request that waits takes the outcome")
}

async fn exchange_and_purge(
    world: Arc<World>,
    change: Change,
    exchange: BoxFuture<'static, Result<OriginAnswer, OriginError>>,
) -> Result<Changed, OriginError> {
    let answer = exchange.await?;
    let Change { method, resolved } = change;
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
    let purge = invalidate::everywhere(&world, &resolved, scopes);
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
