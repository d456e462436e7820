//! `/v1/rehearsals` and `/v1/rollouts`: changes that are tried before all viewers get them.

use axum::Json;
use manage::view::{
    Candidate, PromotionRequest, Rehearsal, RehearsalReport, RolloutReceipt, RolloutRequest,
    Rollouts, WaitQuery,
};
use model::rehearsal::RehearsalId;
use model::rollout::RolloutId;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Named, Reply};
use crate::routes::{Routes, routes};
use crate::screened::Screened;

pub(super) fn routes() -> Routes {
    routes!(
        start_rehearsal,
        read_rehearsal,
        end_rehearsal,
        list_rollouts,
        start_rollout,
        promote_rollout,
        abort_rollout
    )
}

/// Rehearse a change on live traffic
///
/// Edges judge requests under the candidate too. Nothing is written, and no origin is asked.
#[utoipa::path(
    post,
    path = "/v1/rehearsals",
    tag = "rollouts",
    request_body = Candidate,
    responses((status = 200, description = "It has begun", body = Rehearsal), WriteProblems)
)]
async fn start_rehearsal(
    session: Authorized,
    Screened(request): Screened<Candidate>,
) -> Reply<Rehearsal> {
    Ok(Json(session.start_rehearsal(request).await?))
}

/// What a rehearsal has found so far
///
/// A rehearsal ends by itself if this is not read for 15 seconds.
#[utoipa::path(
    get,
    path = "/v1/rehearsals/{id}",
    tag = "rollouts",
    params(("id" = String, Path, description = "The rehearsal's id")),
    responses((status = 200, description = "The report", body = RehearsalReport), ReadProblems)
)]
async fn read_rehearsal(
    session: Authorized,
    Named(id): Named<RehearsalId>,
) -> Reply<RehearsalReport> {
    Ok(Json(session.rehearsal(id).await?))
}

/// End a rehearsal
#[utoipa::path(
    delete,
    path = "/v1/rehearsals/{id}",
    tag = "rollouts",
    params(("id" = String, Path, description = "The rehearsal's id")),
    responses(
        (status = 200, description = "The last report, with the hit ratio", body = RehearsalReport),
        ReadProblems
    )
)]
async fn end_rehearsal(
    session: Authorized,
    Named(id): Named<RehearsalId>,
) -> Reply<RehearsalReport> {
    Ok(Json(session.end_rehearsal(id).await?))
}

/// Running and recent rollouts
#[utoipa::path(
    get,
    path = "/v1/rollouts",
    tag = "rollouts",
    responses((status = 200, description = "Oldest first", body = Rollouts), ReadProblems)
)]
async fn list_rollouts(session: Authorized) -> Json<Rollouts> {
    Json(session.rollouts().await)
}

/// Roll out a change in stages
///
/// The mesh moves it on by itself, or back if the candidate is clearly worse.
#[utoipa::path(
    post,
    path = "/v1/rollouts",
    tag = "rollouts",
    params(WaitQuery),
    request_body = RolloutRequest,
    responses((status = 200, description = "It has begun", body = RolloutReceipt), WriteProblems)
)]
async fn start_rollout(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
    Screened(request): Screened<RolloutRequest>,
) -> Reply<RolloutReceipt> {
    Ok(Json(session.start_rollout(request, query).await?))
}

/// Move a rollout to its next stage, or to all viewers
#[utoipa::path(
    post,
    path = "/v1/rollouts/{id}/promotion",
    tag = "rollouts",
    params(("id" = u64, Path, description = "The rollout's number"), WaitQuery),
    request_body = PromotionRequest,
    responses((status = 200, description = "It has moved", body = RolloutReceipt), WriteProblems)
)]
async fn promote_rollout(
    session: Authorized,
    Named(id): Named<RolloutId>,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<PromotionRequest>,
) -> Reply<RolloutReceipt> {
    Ok(Json(session.promote_rollout(id, request, query).await?))
}

/// End a rollout, and keep the current version
#[utoipa::path(
    post,
    path = "/v1/rollouts/{id}/abort",
    tag = "rollouts",
    params(("id" = u64, Path, description = "The rollout's number"), WaitQuery),
    responses((status = 200, description = "It has ended", body = RolloutReceipt), WriteProblems)
)]
async fn abort_rollout(
    session: Authorized,
    Named(id): Named<RolloutId>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<RolloutReceipt> {
    Ok(Json(session.abort_rollout(id, query).await?))
}
