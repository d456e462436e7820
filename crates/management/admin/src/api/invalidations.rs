//! `/v1/invalidations`: purges cached content (with CloudFront's names), counts what a purge would
//! remove, and shows how far earlier purges have come.

use axum::Json;
use manage::KnownId;
use manage::view::{Answer, InvalidationRequest, Invalidations, Receipt};
use model::Level;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReachProblems, ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Named, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(list_invalidations, create_invalidation, read_invalidation)
}

/// How many purges are listed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ListQuery {
    /// The maximum number: 1 to 1000, 100 by default.
    #[param(minimum = 1, maximum = 1_000)]
    limit: Option<usize>,
}

/// How long to wait for an earlier purge.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ReachQuery {
    /// Wait until the purge has reached this level. By default the answer comes at once.
    wait: Option<Level>,
    /// Timeout in milliseconds: 1 to 120000. The default is 30000 with `wait`, else 10000.
    #[param(minimum = 1, maximum = 120_000)]
    timeout_ms: Option<u64>,
}

/// Purge cached content
///
/// The answer comes when the purge has reached the level of `wait`, or when the time runs out. In
/// that case the receipt has the level that was reached, and the purge continues by itself. With
/// `plan` nothing is purged: the answer counts the copies that would be.
#[utoipa::path(
    post,
    path = "/v1/invalidations",
    tag = "invalidations",
    request_body = InvalidationRequest,
    responses(
        (status = 200, description = "The purge is in the log, or was only planned", body = Answer),
        WriteProblems
    )
)]
async fn create_invalidation(
    session: Authorized,
    Given(request): Given<InvalidationRequest>,
) -> Reply<Answer> {
    Ok(Json(session.purge(request).await?))
}

/// The last purges
///
/// Newest first, from this node's log, which keeps the last thousand. The leader says how far they
/// have come.
#[utoipa::path(
    get,
    path = "/v1/invalidations",
    tag = "invalidations",
    params(ListQuery),
    responses((status = 200, description = "Newest first", body = Invalidations), ReadProblems)
)]
async fn list_invalidations(
    session: Authorized,
    Asked(query): Asked<ListQuery>,
) -> Reply<Invalidations> {
    Ok(Json(session.purges(query.limit).await?))
}

/// The receipt of a purge
///
/// Any node has the receipt, as long as the purge is among the last thousand. The node asks the
/// leader for the progress. Times count from the commit. The key of any other recent command gives
/// its receipt, or its refusal.
#[utoipa::path(
    get,
    path = "/v1/invalidations/{id}",
    tag = "invalidations",
    params(
        ("id" = String, Path, description = "The id of the purge, or its idempotency key"),
        ReachQuery
    ),
    responses((status = 200, description = "The receipt", body = Receipt), ReachProblems)
)]
async fn read_invalidation(
    session: Authorized,
    Named(id): Named<KnownId>,
    Asked(query): Asked<ReachQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.receipt(id, query.wait, query.timeout_ms).await?))
}
