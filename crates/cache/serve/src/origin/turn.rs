//! The turn of a fill under its origin's adaptive limit, and what its response says about the load.
//!
//! Paths with the same first directory and extension are of one *kind*. A fill does not wait if all
//! of its kind were prompt or uncacheable, as the pages of new orders are.

use std::time::Duration;

use caching::{Rules, Storability};
use flow::adaptive::{AdaptiveLimit, PROMPT};
use futures_util::FutureExt;
use http::StatusCode;
use model::{CacheKey, Origin, Party};
use ports::resolved::Resolved;
use ports::{OriginAnswer, OriginError};

use crate::origin::mesh_limit;
use crate::world::World;
use crate::world::health::OriginHealth;
use crate::world::health::adaptive::{extension, is_page};
use crate::world::health::queue::{FillDemand, Permit};

/// How long it is remembered what the responses of a kind are like.
const KIND_MEMORY: Duration = Duration::from_secs(24 * 60 * 60);

pub(super) struct Turn(Option<Permit<AdaptiveLimit>>);

impl Turn {
    pub(super) async fn take(
        world: &World,
        resolved: &Resolved,
        (origin, tls): (&Origin, bool),
        health: &OriginHealth,
        party: Party,
        demand: FillDemand,
    ) -> Result<Turn, OriginError> {
        let host = &world.host;
        let is_page = is_page(&resolved.requested_url.path);
        let kind_limit = health.adaptive.of(is_page);
        mesh_limit::keep_reporting(
            world,
            &resolved.distribution,
            (origin, tls),
            is_page,
            kind_limit,
        );
        let queue = &kind_limit.queue;
        let permit = queue.try_take(host);
        if permit.is_some()
            || world.fills.marks.costly.get(kind(resolved), host.now()) == Some(false)
        {
            return Ok(Turn(permit));
        }
        let wait = Box::pin(queue.wait(host, party, Some(demand), queue.timeout(host).boxed()));
        Ok(Turn(Some(wait.await?)))
    }

    pub(super) fn end(
        self,
        world: &World,
        resolved: &Resolved,
        answer: &OriginAnswer,
        latency: Duration,
    ) {
        // One that nobody else could use may be a long poll.
        let is_costly = latency >= PROMPT && is_cacheable(resolved, answer);
        let has_failed = answer.status.is_server_error();
        if !has_failed {
            world.fills.marks.costly.update(
                kind(resolved),
                world.host.now(),
                KIND_MEMORY,
                |known| (is_costly || known.is_none()).then_some(is_costly),
            );
        }
        if let Some(permit) = self.0 {
            permit.end(is_costly || has_failed);
        }
    }
}

fn kind(Resolved { requested_url, .. }: &Resolved) -> CacheKey {
    let segments = requested_url.path.without_query().trim_matches('/');
    let directory = segments.split_once('/').map_or("", |(first, _)| first);
    let parts = [
        requested_url.distribution.as_str(),
        directory,
        extension(&requested_url.path).unwrap_or_default(),
    ];
    CacheKey::of(&parts.map(str::as_bytes))
}

fn is_cacheable(resolved: &Resolved, OriginAnswer { status, headers, .. }: &OriginAnswer) -> bool {
    let rules = Rules {
        policy: &resolved.behavior().cache_policy,
        error_min_ttl: None,
        default_ttl: resolved.origin_rules().default_ttl(
            *status,
            headers,
            caching::heuristic_lifetime,
        ),
        is_admitted: false,
        serves_stale: false,
    };
    let terms = Storability::of(*status, headers, &rules).anonymous;
    *status == StatusCode::NOT_MODIFIED
        || terms.is_ok_and(|it| !it.no_cache && !it.lifetime.is_zero())
}
