//! `/v1/process`, `/v1/reload` and `/v1/restart`: the one node that answers, not the mesh.

use axum::Json;
use axum::extract::State;
use http::StatusCode;

use crate::api::Shared;
use crate::api::problems::{ProcessProblems, ReadProblems};
use crate::problem::{Fault, Problem};
use manage::view::{Process, Reloaded};

/// This node's process
#[utoipa::path(
    get,
    path = "/v1/process",
    operation_id = "read_process",
    tag = "mesh",
    responses((status = 200, description = "The process", body = Process), ReadProblems)
)]
pub(crate) async fn read(State(backend): State<Shared>) -> Json<Process> {
    Json(backend.process())
}

/// Reload this node's settings
///
/// Reads the settings file and the files that it names, and applies what can change while the node
/// runs. SIGHUP does the same.
#[utoipa::path(
    post,
    path = "/v1/reload",
    operation_id = "reload",
    tag = "mesh",
    responses((status = 200, description = "Reloaded", body = Reloaded), ProcessProblems)
)]
pub(crate) async fn reload(State(backend): State<Shared>) -> Result<Json<Reloaded>, Problem> {
    backend.reload().await.map(Json).map_err(|reason| Problem::new(Fault::CheckFailed, reason))
}

/// Restart this node without closing its ports
///
/// The installed program checks the settings first. Then the node finishes its running responses
/// and executes that program. It has restarted once `/v1/process` has another `started_at_ms`.
/// SIGUSR2 does the same.
#[utoipa::path(
    post,
    path = "/v1/restart",
    operation_id = "restart",
    tag = "mesh",
    responses((status = 202, description = "The old process", body = Process), ProcessProblems)
)]
pub(crate) async fn restart(
    State(backend): State<Shared>,
) -> Result<(StatusCode, Json<Process>), Problem> {
    backend.restart().await.map_err(|reason| Problem::new(Fault::CheckFailed, reason))?;
    Ok((StatusCode::ACCEPTED, Json(backend.process())))
}
