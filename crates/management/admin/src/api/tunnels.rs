//! `/v1/tunnels`.

use axum::Json;
use http::StatusCode;
use manage::view::{CreatedTunnel, TunnelRequest, Tunnels, WaitQuery};

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given};
use crate::problem::Problem;
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(list_tunnels, create_tunnel)
}

/// The tunnels, with their connectors
#[utoipa::path(
    get,
    path = "/v1/tunnels",
    tag = "tokens",
    responses((status = 200, description = "Sorted by name", body = Tunnels), ReadProblems)
)]
async fn list_tunnels(session: Authorized) -> Json<Tunnels> {
    Json(session.tunnels().await)
}

/// Create a tunnel
///
/// Only this answer has its token. `DELETE /v1/tokens/{name}` revokes it.
#[utoipa::path(
    post,
    path = "/v1/tunnels",
    tag = "tokens",
    params(WaitQuery),
    request_body = TunnelRequest,
    responses((status = 201, description = "Created", body = CreatedTunnel), WriteProblems)
)]
async fn create_tunnel(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<TunnelRequest>,
) -> Result<(StatusCode, Json<CreatedTunnel>), Problem> {
    Ok((StatusCode::CREATED, Json(session.create_tunnel(request, query).await?)))
}
