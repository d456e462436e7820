//! `/v1/status`: the mesh as this node sees it.
//!
//! Liveness and load come from gossip, positions and the roster from the log. The answer has
//! exactly what this node knows at the moment.

use axum::Json;
use axum::extract::State;

use crate::api::Shared;
use crate::api::problems::ReadProblems;
use manage::view::Status;

/// The mesh as this node sees it
#[utoipa::path(
    get,
    path = "/v1/status",
    operation_id = "read_status",
    tag = "mesh",
    responses(
        (status = 200, description = "Nodes, leader, log and leases", body = Status),
        ReadProblems
    )
)]
pub(crate) async fn read(State(backend): State<Shared>) -> Json<Status> {
    Json(backend.status())
}
