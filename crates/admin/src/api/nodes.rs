//! `/v1/nodes`: removes a node from the roster for good.
//!
//! The command names the node's instance, so that it cannot remove another node that has meanwhile
//! joined under the same name.

use axum::Json;
use axum::extract::State;
use control::Command;
use model::{CertificateOrigin, Level, NodeName};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::WriteProblems;
use crate::api::{self, Shared};
use crate::demand::Demand;
use crate::extract::{Asked, Named};
use crate::problem::{Fault, Problem};
use manage::view::{self, Receipt};

/// How a node is removed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RemoveQuery {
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
    /// How long the answer may take, in milliseconds: 1 to 120000, by default 10000.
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
    operation_id = "remove_node",
    tag = "mesh",
    params(("name" = String, Path, description = "The node's name"), RemoveQuery),
    responses(
        (status = 200, description = "Removed", body = Receipt),
        WriteProblems
    )
)]
pub(crate) async fn remove(
    State(backend): State<Shared>,
    Named(name): Named<NodeName>,
    Asked(query): Asked<RemoveQuery>,
) -> Result<Json<Receipt>, Problem> {
    let RemoveQuery { force, revoke, wait, timeout_ms, idempotency_key } = query;
    let demand = Demand::read(idempotency_key, wait, timeout_ms)?;
    if revoke {
        let state = backend.state();
        let exposed = |origin| exposed(&state, &name, origin);
        let exposed_certificates = exposed(CertificateOrigin::Imported);
        let reissued_certificates = exposed(CertificateOrigin::Ordered);
        let issued_before = backend.issued_before(&name);
        let command = Command::Revoke { name, issued_before };
        let receipt = api::submit(backend.as_ref(), command, demand).await?;
        return Ok(Json(Receipt { exposed_certificates, reissued_certificates, ..receipt }));
    }
    let member = backend.state().member(&name).cloned();
    let unknown = || Problem::new(Fault::NoSuchNode, format!("no node is called {name}"));
    let member = member.ok_or_else(unknown)?;
    let lives = |node: &view::NodeStatus| node.name == name.as_str() && node.alive;
    if !force && backend.status().nodes.iter().any(lives) {
        let detail = format!("{name} is alive: stop it first, or add ?force=true");
        return Err(Problem::new(Fault::NodeAlive, detail));
    }
    let command = Command::Leave { name, instance: member.instance };
    Ok(Json(api::submit(backend.as_ref(), command, demand).await?))
}

/// The certificates of this origin whose private keys the node could read. If it has left already,
/// that may be all.
fn exposed(state: &control::State, node: &NodeName, origin: CertificateOrigin) -> Vec<String> {
    let could_read = state.vault().key_for(node).is_some() || state.member(node).is_none();
    let held = state.certificates().filter(|(_, held)| held.certificate.origin == origin);
    held.filter(|_| could_read).map(|(name, _)| name.to_string()).collect()
}
