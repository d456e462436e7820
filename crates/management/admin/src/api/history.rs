//! The versions of a resource, and `/v1/audit`: who changed and purged what.

use axum::Json;
use manage::view::{
    Audit, AuditQuery, ChangeQuery, Difference, DifferenceQuery, History, Rollback,
    RollbackRequest, Undo, UndoRequest,
};
use model::resource::Kind;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::resources::conditional;
use crate::extract::{Asked, Authorized, Given, Keyed, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_history, read_difference, roll_back, roll_back_last_change, read_audit)
}

/// The versions of a resource
///
/// The last 50, also of a resource that was deleted.
#[utoipa::path(
    get,
    path = "/v1/resources/{kind}/{name}/history",
    tag = "history",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name")
    ),
    responses((status = 200, description = "Oldest first", body = History), ReadProblems)
)]
async fn read_history(session: Authorized, Keyed(key): Keyed) -> Reply<History> {
    Ok(Json(session.history(key)?))
}

/// What differs between two versions of a resource
#[utoipa::path(
    get,
    path = "/v1/resources/{kind}/{name}/difference",
    tag = "history",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name"),
        DifferenceQuery
    ),
    responses((status = 200, description = "Without secrets", body = Difference), ReadProblems)
)]
async fn read_difference(
    session: Authorized,
    Keyed(key): Keyed,
    Asked(query): Asked<DifferenceQuery>,
) -> Reply<Difference> {
    Ok(Json(session.difference(key, query)?))
}

/// Write an earlier version of a resource again
///
/// It becomes a new version. If somebody else changes the resource meanwhile, the status is 412.
#[utoipa::path(
    post,
    path = "/v1/resources/{kind}/{name}/rollback",
    tag = "history",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name"),
        ChangeQuery
    ),
    request_body = RollbackRequest,
    responses(
        (status = 200, description = "Rolled back, or only checked", body = Rollback),
        WriteProblems
    )
)]
async fn roll_back(
    session: Authorized,
    Keyed(key): Keyed,
    Asked(query): Asked<ChangeQuery>,
    Given(request): Given<RollbackRequest>,
) -> Reply<Rollback> {
    Ok(Json(session.rollback(key, request, query).await.map_err(conditional)?))
}

/// Undo the last change
///
/// What it wrote or deleted returns to its earlier version, and what it created is deleted, in one
/// step. Functions, stores, certificates and tokens stay as they are.
#[utoipa::path(
    post,
    path = "/v1/rollback",
    tag = "history",
    params(ChangeQuery),
    request_body = UndoRequest,
    responses((status = 200, description = "Undone, or only checked", body = Undo), WriteProblems)
)]
async fn roll_back_last_change(
    session: Authorized,
    Asked(query): Asked<ChangeQuery>,
    Given(request): Given<UndoRequest>,
) -> Reply<Undo> {
    Ok(Json(session.undo(request, query).await.map_err(conditional)?))
}

/// The audit trail
///
/// Changes and purges of the whole mesh, and the attempts that this node has refused.
#[utoipa::path(
    get,
    path = "/v1/audit",
    tag = "history",
    params(AuditQuery),
    responses((status = 200, description = "Oldest first", body = Audit), ReadProblems)
)]
async fn read_audit(session: Authorized, Asked(query): Asked<AuditQuery>) -> Reply<Audit> {
    Ok(Json(session.audit(query)?))
}
