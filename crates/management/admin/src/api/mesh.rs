//! The members of the mesh, the edges that viewers are sent to, and this node's process.

use axum::Json;
use http::StatusCode;
use manage::view::{
    HandOver, HandOverRequest, Invite, InviteRequest, MoveRequest, Moved, Process, Receipt,
    Reloaded, Route, RouteQuery, Status, WaitQuery,
};
use model::{Level, NodeName};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ProcessProblems, ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Named, Reply};
use crate::problem::Problem;
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(
        read_status,
        invite_node,
        remove_node,
        move_node,
        hand_over,
        route,
        drain_node,
        undrain_node,
        read_process,
        reload,
        restart
    )
}

/// The mesh as this node sees it
#[utoipa::path(
    get,
    path = "/v1/status",
    tag = "mesh",
    responses(
        (status = 200, description = "Nodes, leader, log and leases", body = Status),
        ReadProblems
    )
)]
async fn read_status(session: Authorized) -> Json<Status> {
    Json(session.status())
}

/// How an invitation is made.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct InviteQuery {
    /// The same request with the same key gets the same token: 32 to 64 random characters, to be
    /// kept as secret as the token.
    idempotency_key: Option<String>,
}

/// Invite a new node
///
/// The token in the answer is good for one machine. The mesh stores only a hash of it.
#[utoipa::path(
    post,
    path = "/v1/invites",
    tag = "mesh",
    params(InviteQuery),
    request_body = InviteRequest,
    responses(
        (status = 200, description = "Invited", body = Invite),
        WriteProblems
    )
)]
async fn invite_node(
    session: Authorized,
    Asked(query): Asked<InviteQuery>,
    Given(request): Given<InviteRequest>,
) -> Reply<Invite> {
    Ok(Json(session.invite(request, query.idempotency_key).await?))
}

/// How a node is removed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct RemoveQuery {
    /// Remove the node even if it seems alive.
    #[serde(default)]
    force: bool,
    /// Also revoke all certificates that this name has had until now, so that all nodes refuse
    /// them. The node may be alive, or removed already.
    #[serde(default)]
    revoke: bool,
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    wait: Option<Level>,
    /// Timeout in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command.
    idempotency_key: Option<String>,
}

/// Remove a node from the mesh
///
/// Other nodes take over its objects. Stop the node first: if it seems alive, the request is
/// refused, since viewers could still reach a node that is no longer in the mesh.
#[utoipa::path(
    delete,
    path = "/v1/nodes/{name}",
    tag = "mesh",
    params(("name" = String, Path, description = "The node's name"), RemoveQuery),
    responses(
        (status = 200, description = "Removed", body = Receipt),
        WriteProblems
    )
)]
async fn remove_node(
    session: Authorized,
    Named(name): Named<NodeName>,
    Asked(query): Asked<RemoveQuery>,
) -> Reply<Receipt> {
    let RemoveQuery { force, revoke, wait, timeout_ms, idempotency_key } = query;
    let query = WaitQuery { wait, timeout_ms, idempotency_key };
    Ok(Json(match revoke {
        true => session.revoke_node(name, query).await?,
        false => session.remove_node(name, force, query).await?,
    }))
}

/// How a node is moved.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct MoveQuery {
    /// A retry with the same key continues with the same invitation: 32 to 64 random characters, to
    /// be kept secret.
    idempotency_key: Option<String>,
}

/// Move a node to another region
///
/// The node gets a certificate for that region while it runs, and keeps its cache. The request is
/// safe to repeat.
#[utoipa::path(
    put,
    path = "/v1/nodes/{name}/region",
    tag = "mesh",
    params(("name" = String, Path, description = "The node's name"), MoveQuery),
    request_body = MoveRequest,
    responses((status = 200, description = "It is in that region", body = Moved), WriteProblems)
)]
async fn move_node(
    session: Authorized,
    Named(name): Named<NodeName>,
    Asked(query): Asked<MoveQuery>,
    Given(request): Given<MoveRequest>,
) -> Reply<Moved> {
    Ok(Json(session.move_node(name, request, query.idempotency_key).await?))
}

/// Copy a part of a drained node's cache to the new owners
///
/// Repeat the request with `next` as the `cursor`, until that is null. The node can then be stopped,
/// unless a copy has `failed`. Every step is safe to repeat.
#[utoipa::path(
    post,
    path = "/v1/nodes/{name}/hand-over",
    tag = "mesh",
    params(("name" = String, Path, description = "The node's name")),
    request_body = HandOverRequest,
    responses((status = 200, description = "What this step has done", body = HandOver), ReadProblems)
)]
async fn hand_over(
    session: Authorized,
    Named(name): Named<NodeName>,
    Given(request): Given<HandOverRequest>,
) -> Reply<HandOver> {
    Ok(Json(session.hand_over(name, request).await?))
}

/// Where a viewer is sent, and why
#[utoipa::path(
    get,
    path = "/v1/route",
    tag = "routing",
    params(RouteQuery),
    responses((status = 200, description = "The edges, ranked", body = Route), ReadProblems)
)]
async fn route(session: Authorized, Asked(query): Asked<RouteQuery>) -> Reply<Route> {
    Ok(Json(session.route(query).await?))
}

/// Send no new viewers to a node
///
/// DNS answers no longer name it, and `shoal announce` makes its addresses the last resort. It
/// gives up its keys, and keeps serving until it is stopped.
#[utoipa::path(
    put,
    path = "/v1/nodes/{name}/drain",
    tag = "routing",
    params(("name" = String, Path, description = "The node's name"), WaitQuery),
    responses((status = 200, description = "It drains", body = Receipt), WriteProblems)
)]
async fn drain_node(
    session: Authorized,
    Named(name): Named<NodeName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.drain(name, query).await?))
}

/// Send viewers to a node again
#[utoipa::path(
    delete,
    path = "/v1/nodes/{name}/drain",
    tag = "routing",
    params(("name" = String, Path, description = "The node's name"), WaitQuery),
    responses((status = 200, description = "It gets viewers again", body = Receipt), WriteProblems)
)]
async fn undrain_node(
    session: Authorized,
    Named(name): Named<NodeName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.undrain(name, query).await?))
}

/// This node's process
#[utoipa::path(
    get,
    path = "/v1/process",
    tag = "mesh",
    responses((status = 200, description = "The process", body = Process), ReadProblems)
)]
async fn read_process(session: Authorized) -> Json<Process> {
    Json(session.process.describe())
}

/// Reload this node's settings
///
/// Reads the settings file and the files that it names, and applies what can change while the node
/// runs. SIGHUP does the same.
#[utoipa::path(
    post,
    path = "/v1/reload",
    tag = "mesh",
    responses((status = 200, description = "Reloaded", body = Reloaded), ProcessProblems)
)]
async fn reload(session: Authorized) -> Reply<Reloaded> {
    Ok(Json(session.process.reload().await?))
}

/// Restart this node without closing its ports
///
/// The installed program checks the settings first. Then the node finishes its running responses
/// and executes that program. It has restarted once `/v1/process` has another `started_at_ms`.
/// SIGUSR2 does the same.
#[utoipa::path(
    post,
    path = "/v1/restart",
    tag = "mesh",
    responses((status = 202, description = "The old process", body = Process), ProcessProblems)
)]
async fn restart(session: Authorized) -> Result<(StatusCode, Json<Process>), Problem> {
    session.process.restart().await?;
    Ok((StatusCode::ACCEPTED, Json(session.process.describe())))
}
