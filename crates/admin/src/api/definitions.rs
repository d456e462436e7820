//! `/v1/definitions`: public keys, key groups and field-level encryption, to which distributions
//! refer by name. They are written together with distributions.

use axum::Json;
use axum::extract::{Path, State};
use control::Command;
use model::{CacheBehavior, Definition, Definitions, Distribution, Level, WhenFenced};

use crate::api::certificates::WaitQuery;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::{self, Shared};
use crate::demand::Demand;
use crate::extract::Asked;
use crate::problem::Problem;
use manage::view::Receipt;

/// Everything to which distributions may refer by name
#[utoipa::path(
    get,
    path = "/v1/definitions",
    operation_id = "list_definitions",
    tag = "distributions",
    responses(
        (status = 200, description = "Each list sorted by name", body = Definitions),
        ReadProblems
    )
)]
pub(crate) async fn list(State(backend): State<Shared>) -> Json<Definitions> {
    Json(backend.state().definitions())
}

/// Delete a public key, a key group or a field-level encryption
///
/// A public key is also removed from its groups. By default, the answer comes when no node accepts
/// what its owner has signed, apart from nodes that have lost touch with the mesh, if their
/// distributions allow that: then the level in the receipt is `applied`.
#[utoipa::path(
    delete,
    path = "/v1/definitions/{table}/{name}",
    operation_id = "delete_definition",
    tag = "distributions",
    params(
        ("table" = String, Path, description = "The table in a site's file, such as public_key"),
        ("name" = String, Path, description = "Its name"),
        WaitQuery
    ),
    responses((status = 200, description = "Deleted", body = Receipt), WriteProblems)
)]
pub(crate) async fn delete(
    State(backend): State<Shared>,
    Path((table, name)): Path<(String, String)>,
    Asked(WaitQuery { wait, timeout_ms, idempotency_key }): Asked<WaitQuery>,
) -> Result<Json<Receipt>, Problem> {
    let definition = Definition::in_table(&table, &name)?;
    let furthest = furthest(&backend.state(), &definition);
    let demand = Demand::of_purge(idempotency_key, wait.unwrap_or(Level::Fenced), timeout_ms)?;
    let command = Command::DeleteDefinition(definition);
    let receipt = api::submit(backend.as_ref(), command, demand).await?;
    let (level, wanted) = (receipt.level.min(furthest), receipt.wanted.min(furthest));
    Ok(Json(Receipt { level, wanted, ..receipt }))
}

/// The highest level that a deletion can reach. A node without a lease goes on with the keys that
/// it knows, unless its distribution forbids that.
fn furthest(state: &control::State, deleted: &Definition) -> Level {
    let Definition::PublicKey(key) = deleted else { return Level::Fenced };
    let groups = state.definitions().key_groups;
    let with_it: Vec<_> = groups.iter().filter(|group| group.keys.contains(key)).collect();
    let trusts = |behavior: &CacheBehavior| {
        with_it.iter().any(|group| behavior.trusted_key_groups.contains(&group.name))
    };
    let goes_on = |distribution: &Distribution| {
        distribution.purging.when_fenced != WhenFenced::Refuse
            && distribution.behaviors().any(|(_, behavior)| trusts(behavior))
    };
    match state.distributions().any(|distribution| goes_on(distribution)) {
        true => Level::Applied,
        false => Level::Fenced,
    }
}
