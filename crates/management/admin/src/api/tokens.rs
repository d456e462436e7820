//! `/v1/caller`, `/v1/tokens`, and the `/v1/mesh-settings` that require them of edges.

use axum::Json;
use http::StatusCode;
use manage::view::{CreatedToken, Identity, Receipt, TokenRequest, Tokens, WaitQuery};
use model::{DefinitionName, MeshSettings};

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Named, Reply};
use crate::problem::Problem;
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_caller, list_tokens, create_token, revoke_token, put_mesh_settings)
}

/// Who the caller is, and what it may do
#[utoipa::path(
    get,
    path = "/v1/caller",
    tag = "tokens",
    responses((status = 200, description = "Name and rights", body = Identity), ReadProblems)
)]
async fn read_caller(session: Authorized) -> Json<Identity> {
    Json(session.identity())
}

/// The tokens, without their secrets
#[utoipa::path(
    get,
    path = "/v1/tokens",
    tag = "tokens",
    responses((status = 200, description = "Sorted by name", body = Tokens), ReadProblems)
)]
async fn list_tokens(session: Authorized) -> Json<Tokens> {
    Json(session.tokens())
}

/// Create a token
///
/// Only this answer has its secret. If the answer is lost, revoke the token and create it again.
#[utoipa::path(
    post,
    path = "/v1/tokens",
    tag = "tokens",
    params(WaitQuery),
    request_body = TokenRequest,
    responses((status = 201, description = "Created", body = CreatedToken), WriteProblems)
)]
async fn create_token(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<TokenRequest>,
) -> Result<(StatusCode, Json<CreatedToken>), Problem> {
    Ok((StatusCode::CREATED, Json(session.create_token(request, query).await?)))
}

/// Revoke a token
///
/// By default the answer waits for `fenced`: at that level no node accepts the token any more.
#[utoipa::path(
    delete,
    path = "/v1/tokens/{name}",
    tag = "tokens",
    params(("name" = String, Path, description = "The token's name"), WaitQuery),
    responses((status = 200, description = "Revoked", body = Receipt), WriteProblems)
)]
async fn revoke_token(
    session: Authorized,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.revoke_token(name, query).await?))
}

/// Set whether edges need a token for changes
///
/// By default the answer waits for `fenced`.
#[utoipa::path(
    put,
    path = "/v1/mesh-settings",
    tag = "tokens",
    params(WaitQuery),
    request_body = MeshSettings,
    responses((status = 200, description = "Set", body = Receipt), WriteProblems)
)]
async fn put_mesh_settings(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
    Given(settings): Given<MeshSettings>,
) -> Reply<Receipt> {
    Ok(Json(session.put_mesh_settings(settings, query).await?))
}
