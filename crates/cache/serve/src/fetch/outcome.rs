//! The outcome of a fetch for one of the waiting requests. The gate judges the response on arrival.
//!
//! The request that started the fetch takes any response. A request that joined it only takes a
//! shareable response of its own variant, or the 5xx for an equal request. An error may be replaced
//! by a stale copy, at the lowest tier that has one.

use std::sync::Arc;

use http::StatusCode;
use ports::account::Verdict;
use ports::{Account, entry};
use wire::exchange::{AcceptStale, Failure};

use crate::cache::gate::{Arrival, Judge};
use crate::cache::lookup::Found;
use crate::cache_request::{Asker, CacheRequest};
use crate::fill::reader::Reader;
use crate::fill::server_error::ServerError;
use crate::fill::{Absent, Brings, Opening, Sharing};
use crate::refusal::Refusal;
use crate::representation::{Representation, Sliced};
use crate::world::World;

/// The outcome of a fetch for one of the requests that waited for it.
#[expect(clippy::large_enum_variant, reason = "one is made for each answer, and never kept")]
pub(crate) enum FetchOutcome {
    /// Use this response.
    Response(Representation),
    /// Serve the stored stale copy, since the fetch failed.
    ServeStale,
    /// The cache has changed: look into it again.
    LookAgain,
    /// A purge has covered the response: start over, or tell the peer that asked.
    Overtaken,
    /// The response was cached before the fetch began: start over, and bypass all caches.
    BypassCaches,
    /// The response is a 5xx for another request only.
    NotShared(Arc<ServerError>),
    /// The response is for another request only, or is another variant.
    Unsuitable,
    /// The head of another request's fetch has not arrived in time.
    Late,
    /// There is no response.
    Failed(Failure),
}

/// Reads the fill that this request started. It takes any response, unless a purge has covered it.
pub(crate) async fn lead(
    world: &World,
    request: &CacheRequest,
    reader: Reader,
    account: &mut Account,
) -> FetchOutcome {
    match reader.opening().await {
        Ok(opening) => read(world, request, (reader, opening), account, None).await,
        Err(absent) => absent.into(),
    }
}

/// Reads a fill that another request started. It only takes a shareable response of this request's
/// variant.
pub(crate) async fn follow(
    world: &World,
    request: &CacheRequest,
    reader: Reader,
    account: &mut Account,
) -> FetchOutcome {
    account.collapsed = true;
    let mut opening = match reader.opening().await {
        Ok(opening) => opening,
        Err(absent) => return absent.into(),
    };
    let error = reader.fill().server_error.get().cloned();
    let suits = match opening.sharing {
        Sharing::Variant(key) => {
            request.selects(&opening.head, key) && (!opening.is_stale || request.shares_stale())
        }
        Sharing::Nobody(_) | Sharing::Private(_) => {
            error.as_ref().is_some_and(|error| error.is_shared_with(request))
        }
    };
    // Rule R28 only exempts the request that started the fetch from purges.
    if let (true, Sharing::Private(reason)) = (suits, opening.sharing) {
        Arc::make_mut(&mut opening).sharing = Sharing::Nobody(reason);
    }
    let objection = (!suits).then_some(FetchOutcome::Unsuitable);
    match (read(world, request, (reader, opening), account, objection).await, error) {
        (FetchOutcome::Response(representation), _) => {
            FetchOutcome::Response(representation.for_others(request))
        }
        (FetchOutcome::Unsuitable, Some(error)) => FetchOutcome::NotShared(error),
        (other, _) => other,
    }
}

impl From<Absent> for FetchOutcome {
    fn from(absent: Absent) -> FetchOutcome {
        match absent {
            Absent::Failed(failure) => FetchOutcome::Failed(failure),
            Absent::Overtaken => FetchOutcome::Overtaken,
        }
    }
}

async fn read(
    world: &World,
    request: &CacheRequest,
    (reader, opening): (Reader, Arc<Opening>),
    account: &mut Account,
    objection: Option<FetchOutcome>,
) -> FetchOutcome {
    let judge = Judge::of_arrival(world, request, &opening).await;
    let head = &opening.head;
    let is_kept = judge.lets_keep(head.as_of, &opening.tags, entry::born_at(head))
        && (!opening.is_stale || judge.is_good(head.as_of, &opening.tags));
    let judged = match judge.arrival(reader.fill(), &opening) {
        Arrival::Admitted(permit) => objection.map_or(Ok(permit), Err),
        Arrival::Overtaken => Err(FetchOutcome::Overtaken),
        Arrival::FromBefore => Err(FetchOutcome::BypassCaches),
    };
    let permit = match judged {
        Ok(permit) => permit,
        Err(objection) => {
            account.collapsed = false;
            return objection;
        }
    };
    account.source = opening.source.clone();
    match opening.sharing {
        Sharing::Variant(_) => account.stored = is_kept && opening.is_stored,
        Sharing::Nobody(reason) | Sharing::Private(reason) => account.detail = Some(reason),
    }
    if let (true, Verdict::Forwarded(why)) = (opening.revalidated, account.verdict) {
        account.verdict = Verdict::Revalidated(why);
    }
    let brings = opening.brings.clone();
    FetchOutcome::Response(match brings {
        Brings::Whole => Representation::Filling(opening, reader, permit),
        Brings::Slices(manifest, download) => {
            let opening = Some(opening);
            Representation::Sliced(Sliced { manifest, opening, download, start: None }, permit)
        }
    })
}

impl FetchOutcome {
    /// Replaces an error by the stored copy, if its terms allow it (RFC 5861 §4). A peer that has
    /// such a copy itself gets the error.
    pub(crate) fn or_stale(
        self,
        world: &World,
        found: &mut Found,
        request: &CacheRequest,
    ) -> FetchOutcome {
        let status = match &self {
            FetchOutcome::Failed(failure) => Refusal::Failed(*failure).status(),
            FetchOutcome::Response(representation) => representation.head().status,
            FetchOutcome::NotShared(_) => StatusCode::SERVICE_UNAVAILABLE,
            FetchOutcome::LookAgain
            | FetchOutcome::Overtaken
            | FetchOutcome::BypassCaches
            | FetchOutcome::Unsuitable
            | FetchOutcome::Late
            | FetchOutcome::ServeStale => return self,
        };
        if !caching::is_failure(status) || request.accept_stale != AcceptStale::AlsoOnError {
            return self;
        }
        // A peer shares it with other viewers, so it takes the origin's own failure and permission.
        let is_for_all =
            !matches!(self, FetchOutcome::Failed(Failure::Crowded | Failure::Overtaken))
                && found.copy().is_some_and(|copy| copy.terms.stale_if_error.is_some());
        if request.asker == Asker::Peer && !is_for_all {
            return self;
        }
        if !found.survives_failure(world, request) {
            return self;
        }
        found.excuse(request, status, world.host.now());
        FetchOutcome::ServeStale
    }
}
