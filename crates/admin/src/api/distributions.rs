//! `/v1/distributions`: the distributions. Each is written as a whole, alone or together with
//! others, and a dry run shows what would change.
//!
//! A dry run applies the command to a copy of the state, by the log's own `apply`, so its result is
//! always that of the log. The rules for a distribution itself are those of `lint`.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use control::{Command, CommandId, Envelope, Fingerprint, Refusal, Site};
use http::StatusCode;
use lint::Warning;
use model::distribution::Misfit;
use model::{Distribution, DistributionName, Level, LogPosition};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::{self, Shared};
use crate::demand::Demand;
use crate::extract::{Asked, Given, Named};
use crate::problem::{Fault, Problem};
use manage::view::{
    Change, DistributionNames, DistributionReceipt, Distributions, DistributionsReceipt,
    DistributionsRequest,
};

/// How distributions are shown.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReadQuery {
    /// Also show the values of `custom_headers` of origins. Without it, `(not shown)` stands for
    /// each; when a distribution is written, that means the present value.
    #[serde(default)]
    secrets: bool,
}

/// Which distributions are shown, and how.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery {
    /// Also show the values of `custom_headers` of origins. Without it, `(not shown)` stands for
    /// each; when a distribution is written, that means the present value.
    #[serde(default)]
    secrets: bool,
    /// Only those of these names that exist, separated by commas.
    names: Option<String>,
}

/// How many names are listed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct NamesQuery {
    /// Only the first so many; by default all.
    limit: Option<usize>,
}

/// How a distribution is written.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PutQuery {
    /// Only say what would change, as far as this node knows.
    #[serde(default)]
    dry_run: bool,
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    wait: Option<Level>,
    /// How long the answer may take, in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command.
    idempotency_key: Option<String>,
}

/// How several distributions are written.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PutAllQuery {
    /// Only say what would change, as far as this node knows.
    #[serde(default)]
    dry_run: bool,
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    wait: Option<Level>,
    /// How long the answer may take, in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command.
    idempotency_key: Option<String>,
}

/// How a distribution is deleted.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DeleteQuery {
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    wait: Option<Level>,
    /// How long the answer may take, in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command.
    idempotency_key: Option<String>,
}

/// Every distribution
#[utoipa::path(
    get,
    path = "/v1/distributions",
    operation_id = "list_distributions",
    tag = "distributions",
    params(ListQuery),
    responses((status = 200, description = "Sorted by name", body = Distributions), ReadProblems)
)]
pub(crate) async fn list(
    State(backend): State<Shared>,
    Asked(ListQuery { secrets, names }): Asked<ListQuery>,
) -> Result<Json<Distributions>, Problem> {
    let state = backend.state();
    let found: Vec<_> = match names {
        None => state.distributions().collect(),
        Some(names) => {
            let names: Result<BTreeSet<DistributionName>, _> =
                names.split(',').map(str::parse).collect();
            let malformed = |error| Problem::new(Fault::Malformed, format!("names: {error}"));
            names.map_err(malformed)?.iter().filter_map(|name| state.distribution(name)).collect()
        }
    };
    let distributions = found.into_iter().map(|one| shown(one, secrets)).collect();
    Ok(Json(Distributions { distributions }))
}

/// The names of the distributions
#[utoipa::path(
    get,
    path = "/v1/distribution-names",
    operation_id = "list_distribution_names",
    tag = "distributions",
    params(NamesQuery),
    responses((status = 200, description = "Sorted", body = DistributionNames), ReadProblems)
)]
pub(crate) async fn names(
    State(backend): State<Shared>,
    Asked(NamesQuery { limit }): Asked<NamesQuery>,
) -> Json<DistributionNames> {
    let state = backend.state();
    let listed = state.distributions().take(limit.unwrap_or(usize::MAX));
    let names = listed.map(|one| one.name.clone()).collect();
    Json(DistributionNames { names, total: state.distribution_count() })
}

/// Create or replace several distributions at once
///
/// Either all of them are written, as one entry of the log, or none. Distributions that are not in
/// the request stay as they are.
#[utoipa::path(
    post,
    path = "/v1/distributions",
    operation_id = "put_distributions",
    tag = "distributions",
    params(PutAllQuery),
    request_body = DistributionsRequest,
    responses(
        (status = 200, description = "Written, or only checked", body = DistributionsReceipt),
        WriteProblems
    )
)]
pub(crate) async fn put_all(
    State(backend): State<Shared>,
    Asked(query): Asked<PutAllQuery>,
    Given(request): Given<DistributionsRequest>,
) -> Result<Json<DistributionsReceipt>, Problem> {
    let PutAllQuery { dry_run, wait, timeout_ms, idempotency_key } = query;
    let demand = Demand::read(idempotency_key, wait, timeout_ms)?;
    let DistributionsRequest { mut distributions, known, definitions, known_definitions } = request;
    let mut known: Vec<_> = known.into_iter().map(Arc::unwrap_or_clone).collect();
    let state = backend.state();
    let mut warnings: Vec<_> =
        lint::definitions(&definitions).iter().map(Warning::to_string).collect();
    for (at, one) in distributions.iter_mut().enumerate() {
        let within = |misfit: Misfit| Misfit {
            key: format!("distributions[{at}].{}", misfit.key),
            ..misfit
        };
        complete(&state, one).map_err(|error| misfit(within(error)))?;
        let found = lint::prepare(one).map_err(|error| misfit(within(error)))?;
        warnings.extend(found.iter().map(|warning| format!("distributions[{at}].{warning}")));
    }
    // If one lacks a secret, it is not what the mesh has, and the log says so.
    known.iter_mut().for_each(|one| drop(complete(&state, one)));
    let named = distributions.iter().map(|one| (one.name.to_string(), change(&state, one)));
    let changes = named.collect();
    // Older nodes only know the command without definitions.
    let command = match definitions.is_empty() {
        true => Command::PutDistributions { distributions, known },
        false => Command::PutSite {
            given: Site { definitions, distributions },
            known: Site { definitions: known_definitions, distributions: known },
        },
    };
    if dry_run {
        rehearse(&state, command)?;
        return Ok(Json(DistributionsReceipt { changes, warnings, receipt: None }));
    }
    let receipt = Some(api::submit(backend.as_ref(), command, demand).await?);
    Ok(Json(DistributionsReceipt { changes, warnings, receipt }))
}

/// One distribution
#[utoipa::path(
    get,
    path = "/v1/distributions/{name}",
    operation_id = "read_distribution",
    tag = "distributions",
    params(("name" = String, Path, description = "The distribution's name"), ReadQuery),
    responses(
        (status = 200, description = "The distribution", body = Distribution),
        ReadProblems
    )
)]
pub(crate) async fn read(
    State(backend): State<Shared>,
    Named(name): Named<DistributionName>,
    Asked(query): Asked<ReadQuery>,
) -> Result<Json<Arc<Distribution>>, Problem> {
    let found = backend.state().distribution(&name).map(|found| shown(found, query.secrets));
    Ok(Json(found.ok_or(Refusal::NoSuchDistribution(name))?))
}

/// Create or replace a distribution
///
/// Cached content stays. New lifetimes apply to responses that are fetched from then on.
#[utoipa::path(
    put,
    path = "/v1/distributions/{name}",
    operation_id = "put_distribution",
    tag = "distributions",
    params(("name" = String, Path, description = "The distribution's name"), PutQuery),
    request_body = Distribution,
    responses(
        (status = 200, description = "Replaced, or only checked", body = DistributionReceipt),
        (status = 201, description = "Created", body = DistributionReceipt),
        WriteProblems
    )
)]
pub(crate) async fn put(
    State(backend): State<Shared>,
    Named(name): Named<DistributionName>,
    Asked(query): Asked<PutQuery>,
    Given(mut distribution): Given<Distribution>,
) -> Result<(StatusCode, Json<DistributionReceipt>), Problem> {
    let PutQuery { dry_run, wait, timeout_ms, idempotency_key } = query;
    let demand = Demand::read(idempotency_key, wait, timeout_ms)?;
    if distribution.name != name {
        let given = &distribution.name;
        let detail = format!("body: name: \"{given}\" given, expected \"{name}\" as in the path");
        return Err(Problem::new(Fault::Malformed, detail));
    }
    let state = backend.state();
    complete(&state, &mut distribution).map_err(misfit)?;
    let warnings = lint::prepare(&mut distribution).map_err(misfit)?;
    let warnings = warnings.iter().map(Warning::to_string).collect();
    let change = change(&state, &distribution);
    let command = Command::PutDistribution(distribution);
    if dry_run {
        rehearse(&state, command)?;
        return Ok((StatusCode::OK, Json(DistributionReceipt { change, warnings, receipt: None })));
    }
    let receipt = Some(api::submit(backend.as_ref(), command, demand).await?);
    let made = change == Change::Created;
    let status = if made { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, Json(DistributionReceipt { change, warnings, receipt })))
}

/// Delete a distribution, and everything cached for it
#[utoipa::path(
    delete,
    path = "/v1/distributions/{name}",
    operation_id = "delete_distribution",
    tag = "distributions",
    params(("name" = String, Path, description = "The distribution's name"), DeleteQuery),
    responses((status = 200, description = "Deleted", body = DistributionReceipt), WriteProblems)
)]
pub(crate) async fn delete(
    State(backend): State<Shared>,
    Named(name): Named<DistributionName>,
    Asked(query): Asked<DeleteQuery>,
) -> Result<Json<DistributionReceipt>, Problem> {
    let DeleteQuery { wait, timeout_ms, idempotency_key } = query;
    let demand = Demand::read(idempotency_key, wait, timeout_ms)?;
    let command = Command::DeleteDistribution(name);
    let receipt = Some(api::submit(backend.as_ref(), command, demand).await?);
    Ok(Json(DistributionReceipt { change: Change::Deleted, warnings: Vec::new(), receipt }))
}

fn shown(distribution: &Arc<Distribution>, secrets: bool) -> Arc<Distribution> {
    match secrets {
        true => distribution.clone(),
        false => Arc::new(distribution.without_secrets()),
    }
}

/// Puts the present secrets where they were not shown.
fn complete(state: &control::State, given: &mut Distribution) -> Result<(), Misfit> {
    let known = state.distribution(&given.name).cloned();
    given.complete_from(known.as_deref())
}

fn misfit(misfit: Misfit) -> Problem {
    Problem::new(Fault::Malformed, misfit.to_string())
}

fn change(state: &control::State, distribution: &Distribution) -> Change {
    match state.distribution(&distribution.name) {
        None => Change::Created,
        Some(known) if **known == *distribution => Change::Unchanged,
        Some(_) => Change::Changed,
    }
}

/// Applies the command to a copy of the state, to see whether the log would accept it.
fn rehearse(state: &control::State, command: Command) -> Result<(), Refusal> {
    let mut copy = state.clone();
    let unused = (0..).map(CommandId).find(|id| state.outcome(id).is_none());
    let id = unused.expect("fewer outcomes are remembered than there are ids");
    let applied = state.applied();
    let next = LogPosition::new(applied.epoch(), applied.index() + 1);
    let outcomes = copy.apply(next, &[(Envelope { id, command }, Fingerprint::default())]);
    outcomes.into_iter().try_for_each(|outcome| outcome.verdict)
}
