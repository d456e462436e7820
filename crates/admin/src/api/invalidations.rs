//! `/v1/invalidations`: purges cached content (with CloudFront's names), counts what a purge would
//! remove, and shows how far earlier purges have come.
//!
//! One request is one purge of one distribution. The list of purges comes from this node's log.
//! Only the leader knows how far a purge has come, so the node always asks it.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use control::{Command, Refusal};
use follow::{Found, Progressed, Purpose};
use model::limits::{INVALIDATIONS_LISTED_MAX, PURGE_WAIT, SUBMIT};
use model::{Distribution, Level, LogPosition, NodeName, WhenFenced};
use serde::Deserialize;
use tokio::time::Instant;
use utoipa::IntoParams;

use crate::api::expansion::Expansion;
use crate::api::problems::{ReachProblems, ReadProblems, WriteProblems};
use crate::api::{self, Shared, scopes};
use crate::backend::Backend;
use crate::demand::{Demand, KnownId, patience};
use crate::extract::{Asked, Given, Named};
use crate::problem::{Fault, Problem};
use manage::view::{
    Answer, InvalidationRequest, Invalidations, Listed, Plan, Receipt, Removed, Summary,
};

/// The number of purges listed by default.
const LISTED: usize = 100;
/// How many purges of a list the leader is asked for. Earlier ones have come at least as far.
const ASKED_MAX: usize = 16;
/// How long a list waits for the leader.
const LISTING: Duration = Duration::from_secs(1);

/// How many purges are listed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery {
    /// The maximum number: 1 to 1000, 100 by default.
    #[param(minimum = 1, maximum = 1_000)]
    limit: Option<usize>,
}

/// How long to wait for an earlier purge.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReachQuery {
    /// Wait until the purge has reached this level. By default the answer comes at once.
    wait: Option<Level>,
    /// How long the answer may take: 1 to 120000. The default is 30000 with `wait`, else 10000.
    #[param(minimum = 1, maximum = 120_000)]
    timeout_ms: Option<u64>,
}

/// Purge cached content
///
/// The answer comes when the purge has reached the level of `wait`, or when the time runs out. In
/// that case the receipt has the level that was reached, and the purge continues by itself. With
/// `plan` nothing is purged: the answer counts the copies that would be.
#[utoipa::path(
    post,
    path = "/v1/invalidations",
    operation_id = "create_invalidation",
    tag = "invalidations",
    request_body = InvalidationRequest,
    responses(
        (status = 200, description = "The purge is in the log, or was only planned", body = Answer),
        WriteProblems
    )
)]
pub(crate) async fn create(
    State(backend): State<Shared>,
    Given(request): Given<InvalidationRequest>,
) -> Result<Json<Answer>, Problem> {
    let state = backend.state();
    let purge = scopes::read(&state, &request)?;
    let known = state.distribution(&purge.distribution);
    let level = request.wait.unwrap_or_else(|| furthest(known.map(AsRef::as_ref)));
    let demand = Demand::of_purge(request.idempotency_key, level, request.timeout_ms)?;
    let summary = Summary::of(&purge);
    let expansion = Expansion::of(purge);
    if request.plan {
        known.ok_or(Refusal::NoSuchDistribution(expansion.main.distribution.clone()))?;
        let planned = search(backend.as_ref(), &expansion, Purpose::Plan).await;
        return Ok(Json(Answer::Plan(Plan::of(summary, planned))));
    }
    let receipt = submit(backend.as_ref(), &expansion, demand).await?;
    let mut removed = None;
    if request.count {
        let purpose = Purpose::Count(LogPosition::new(receipt.epoch, receipt.log_index));
        removed = Some(Removed::of(search(backend.as_ref(), &expansion, purpose).await));
    }
    Ok(Json(Answer::Receipt(Receipt { removed, invalidation: Some(summary), ..receipt })))
}

/// Submits the entries of a purge in turn, and returns the receipt of the last.
async fn submit(
    backend: &dyn Backend,
    expansion: &Expansion,
    mut demand: Demand,
) -> Result<Receipt, Problem> {
    let deadline = Instant::now() + demand.patience;
    for (number, entry) in expansion.overflow.iter().enumerate() {
        api::submit(backend, Command::Invalidate(entry.clone()), demand.of_part(number)).await?;
        let left = deadline.saturating_duration_since(Instant::now());
        demand.patience = left.max(Duration::from_millis(1));
    }
    api::submit(backend, Command::Invalidate(expansion.main.clone()), demand).await
}

/// Sums up what each node has of all entries of a purge.
async fn search(
    backend: &dyn Backend,
    expansion: &Expansion,
    purpose: Purpose,
) -> Vec<(NodeName, Option<Found>)> {
    let mut total = backend.search(expansion.main.clone(), purpose).await;
    for entry in &expansion.overflow {
        let searched = backend.search(entry.clone(), purpose).await;
        for (node, sum) in &mut total {
            let Some(sum) = sum else { continue };
            let found = searched.iter().find(|(name, _)| name == node).and_then(|(_, it)| *it);
            let found = found.unwrap_or(Found { copies: 0, bytes: 0, whole: false });
            sum.copies = sum.copies.saturating_add(found.copies);
            sum.bytes = sum.bytes.saturating_add(found.bytes);
            sum.whole &= found.whole;
        }
    }
    total
}

/// The highest level that a purge can reach.
fn furthest(distribution: Option<&Distribution>) -> Level {
    match distribution.map(|known| known.purging.when_fenced) {
        Some(WhenFenced::StaleOk) => Level::Applied,
        Some(WhenFenced::Revalidate | WhenFenced::Refuse) | None => Level::Fenced,
    }
}

/// The last purges
///
/// Newest first, from this node's log, which keeps the last thousand. The leader says how far they
/// have come.
#[utoipa::path(
    get,
    path = "/v1/invalidations",
    operation_id = "list_invalidations",
    tag = "invalidations",
    params(ListQuery),
    responses((status = 200, description = "Newest first", body = Invalidations), ReadProblems)
)]
pub(crate) async fn list(
    State(backend): State<Shared>,
    Asked(query): Asked<ListQuery>,
) -> Result<Json<Invalidations>, Problem> {
    let limit = query.limit.unwrap_or(LISTED);
    if !(1..=INVALIDATIONS_LISTED_MAX).contains(&limit) {
        let detail = format!("limit: {limit} given, expected 1 to {INVALIDATIONS_LISTED_MAX}");
        return Err(Problem::new(Fault::Malformed, detail));
    }
    let state = backend.state();
    let progressed = progress(backend.as_ref(), state.invalidations().take(limit)).await;
    let invalidations = (0..).zip(state.invalidations().take(limit)).map(|(at, record)| {
        let progressed = progressed.get(at).or(progressed.last());
        let listed = Listed::of(record, backend.applied_at(record.position), progressed);
        let known = state.distribution(&record.distribution).map(AsRef::as_ref);
        Listed { level: listed.level.min(Some(furthest(known))), ..listed }
    });
    let kept = state.invalidations().count();
    let truncated = kept > limit || kept == INVALIDATIONS_LISTED_MAX;
    Ok(Json(Invalidations { invalidations: invalidations.collect(), truncated }))
}

/// Asks the leader how far purges have come, from the newest on. Once one is fenced, all earlier
/// ones are, so few have to be asked for.
async fn progress(
    backend: &dyn Backend,
    records: impl Iterator<Item = &control::Record>,
) -> Vec<Progressed> {
    let mut known = Vec::new();
    for record in records.take(ASKED_MAX) {
        let asked = backend.reach(record.position, Level::Committed, LISTING).await;
        let Some(progressed) = asked else { break };
        let is_fenced = progressed.level == Level::Fenced;
        known.push(progressed);
        if is_fenced {
            break;
        }
    }
    known
}

/// The receipt of a purge
///
/// Any node has the receipt, as long as the purge is among the last thousand. The node asks the
/// leader for the progress. Times count from the commit. The key of any other recent command gives
/// its receipt, or its refusal.
#[utoipa::path(
    get,
    path = "/v1/invalidations/{id}",
    operation_id = "read_invalidation",
    tag = "invalidations",
    params(
        ("id" = String, Path, description = "The id of the purge, or its idempotency key"),
        ReachQuery
    ),
    responses((status = 200, description = "The receipt", body = Receipt), ReachProblems)
)]
pub(crate) async fn read(
    State(backend): State<Shared>,
    Named(id): Named<KnownId>,
    Asked(query): Asked<ReachQuery>,
) -> Result<Json<Receipt>, Problem> {
    let KnownId(id) = id;
    let ReachQuery { wait, timeout_ms } = query;
    let patience = patience(timeout_ms, if wait.is_some() { PURGE_WAIT } else { SUBMIT })?;
    let (position, summary) = find(backend.as_ref(), id)?;
    let level = wait.unwrap_or(Level::Committed);
    let progressed = backend.reach(position, level, patience).await;
    let progressed = progressed.ok_or_else(|| unreached(position, patience))?;
    let wanted = wait.unwrap_or(progressed.level);
    let receipt = Receipt::of(follow::Receipt { id, progressed }, None, wanted);
    Ok(Json(Receipt { invalidation: summary, ..receipt }))
}

/// The log position of a command, and what it purged, if that is still known.
fn find(
    backend: &dyn Backend,
    id: control::CommandId,
) -> Result<(LogPosition, Option<Summary>), Problem> {
    let state = backend.state();
    if let Some(record) = state.invalidations().find(|record| record.id == id) {
        let applied_at = backend.applied_at(record.position);
        return Ok((record.position, Some(Summary::of_record(record, applied_at))));
    }
    let Some(outcome) = state.outcome(&id) else {
        let detail = format!(
            "this node's log has no purge {id}: it was never committed, has not arrived here \
             yet, or is too old"
        );
        return Err(Problem::new(Fault::NoSuchInvalidation, detail));
    };
    outcome.verdict.clone()?;
    Ok((outcome.position, None))
}

fn unreached(position: LogPosition, patience: Duration) -> Problem {
    let detail = format!(
        "the purge is in the log at {position}, but the leader did not answer within {} ms: ask \
         again for its progress",
        patience.as_millis()
    );
    Problem::new(Fault::NoLeader, detail)
}
