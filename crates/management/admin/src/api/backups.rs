//! `/v1/backup` and `/v1/restore`. The caller encrypts and decrypts the file.

use axum::Json;
use manage::view::{BackupRequest, BackupResponse, ChangeQuery, ResourcesReceipt, RestoreRequest};

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Reply};
use crate::routes::{Routes, routes};
use crate::screened::Screened;

pub(super) fn routes() -> Routes {
    routes!(back_up, restore)
}

/// Everything that operators have put into the mesh
///
/// The answer has all secrets: store it encrypted. With private keys it must be asked of a voter,
/// if the mesh holds its CA.
#[utoipa::path(
    post,
    path = "/v1/backup",
    tag = "backups",
    request_body = BackupRequest,
    responses((status = 200, description = "The backup", body = BackupResponse), ReadProblems)
)]
async fn back_up(
    session: Authorized,
    Given(request): Given<BackupRequest>,
) -> Reply<BackupResponse> {
    let backup = session.backup(request).await?;
    tracing::warn!(actor = session.name(), ca = backup.backup.ca.is_some(), "handed out a backup");
    Ok(Json(backup))
}

/// Restore a backup
///
/// All of it is written, or nothing. Resources that it does not have stay, and so does the CA.
#[utoipa::path(
    post,
    path = "/v1/restore",
    tag = "backups",
    params(ChangeQuery),
    request_body = RestoreRequest,
    responses(
        (status = 200, description = "Restored, or only checked", body = ResourcesReceipt),
        WriteProblems
    )
)]
async fn restore(
    session: Authorized,
    Asked(query): Asked<ChangeQuery>,
    Screened(request): Screened<RestoreRequest>,
) -> Reply<ResourcesReceipt> {
    Ok(Json(session.restore(request, query).await?))
}
