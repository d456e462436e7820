//! `/v1/route`: where viewers are sent, and `/v1/nodes/{name}/drain`: that they are sent elsewhere.

use axum::Json;
use axum::extract::State;
use control::Command;
use model::NodeName;

use crate::api::certificates::WaitQuery;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::{self, Shared};
use crate::extract::{Asked, Named};
use crate::problem::{Fault, Problem};
use manage::view::{Receipt, Route, RouteQuery};

/// Where a viewer is sent, and why
#[utoipa::path(
    get,
    path = "/v1/route",
    operation_id = "route",
    tag = "routing",
    params(RouteQuery),
    responses((status = 200, description = "The edges, ranked", body = Route), ReadProblems)
)]
pub(crate) async fn route(
    State(backend): State<Shared>,
    Asked(query): Asked<RouteQuery>,
) -> Result<Json<Route>, Problem> {
    let route = backend.route(query).await;
    route.map(Json).map_err(|reason| Problem::new(Fault::Malformed, reason))
}

/// Send no new viewers to a node
///
/// DNS answers no longer name it, and `shoal announce` makes its addresses the last resort. It
/// serves whoever comes all the same, until it is stopped.
#[utoipa::path(
    put,
    path = "/v1/nodes/{name}/drain",
    operation_id = "drain_node",
    tag = "routing",
    params(("name" = String, Path, description = "The node's name"), WaitQuery),
    responses((status = 200, description = "It drains", body = Receipt), WriteProblems)
)]
pub(crate) async fn drain(
    State(backend): State<Shared>,
    Named(name): Named<NodeName>,
    Asked(query): Asked<WaitQuery>,
) -> Result<Json<Receipt>, Problem> {
    let demand = query.demand()?;
    Ok(Json(api::submit(backend.as_ref(), Command::Drain(name), demand).await?))
}

/// Send viewers to a node again
#[utoipa::path(
    delete,
    path = "/v1/nodes/{name}/drain",
    operation_id = "undrain_node",
    tag = "routing",
    params(("name" = String, Path, description = "The node's name"), WaitQuery),
    responses((status = 200, description = "It gets viewers again", body = Receipt), WriteProblems)
)]
pub(crate) async fn undrain(
    State(backend): State<Shared>,
    Named(name): Named<NodeName>,
    Asked(query): Asked<WaitQuery>,
) -> Result<Json<Receipt>, Problem> {
    let demand = query.demand()?;
    if backend.state().member(&name).is_none() {
        return Err(Problem::new(Fault::NoSuchNode, format!("no node is called {name}")));
    }
    Ok(Json(api::submit(backend.as_ref(), Command::Undrain(name), demand).await?))
}
