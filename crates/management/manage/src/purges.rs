//! Purges cached content, counts what a purge would remove, and shows how far earlier ones have
//! come. The list of purges comes from this node's log; only the leader knows their progress.

mod scopes;
mod expansion;

use std::collections::BTreeSet;
use std::time::Duration;

use control::{Change, Command, CommandId, Refusal, State};
use follow::nodes::Responses;
use follow::{Found, Progressed};
use model::cloudfront::InvalidationBatch;
use model::limits::{INVALIDATIONS_LISTED_MAX, PURGE_WAIT, SCOPES_MAX, SUBMIT};
use model::{Distribution, Effect, Invalidation, Level, LogPosition, Scope, WhenFenced};
use wire::caches::{CountPurge, PlanPurge};
use wire::query::Query;

use crate::error::{Error, check_range};
use crate::options::{KnownId, WriteOptions, timeout};
use crate::session::Session;
use crate::view::{
    Answer, InvalidationRequest, Invalidations, Listed, Plan, Receipt, Removed, Summary, WaitQuery,
};
use expansion::Expansion;
pub(crate) use expansion::{expand, versions};

/// The number of purges listed by default.
const LISTED: usize = 100;
/// How many purges of a list the leader is asked for. Earlier ones have come at least as far.
const ASKED_MAX: usize = 16;
/// How long a list waits for the leader.
const LISTING: Duration = Duration::from_secs(1);

impl Session {
    /// Purges content of one distribution, or only counts it.
    pub async fn purge(&self, request: InvalidationRequest) -> Result<Answer, Error> {
        let state = self.state();
        let purge = scopes::read(&state, &request)?;
        state.authorize(&self.token, &Command::Invalidate(purge.clone()))?;
        let known = state.distribution(&purge.distribution);
        let InvalidationRequest { wait, timeout_ms, idempotency_key, plan, count, .. } = request;
        let query = WaitQuery { wait, timeout_ms, idempotency_key };
        let level_max = furthest(known.map(AsRef::as_ref));
        let options = WriteOptions::of_purge(query, level_max)?;
        let summary = Summary::of(&purge);
        let versions = versions(&state, &purge.distribution);
        let expansion = Expansion::of(purge, &versions);
        if plan {
            known.ok_or(Refusal::NoSuchDistribution(expansion.main.distribution.clone()))?;
            let found = self.search(&expansion, PlanPurge).await;
            return Ok(Answer::Plan(Plan::of(summary, level_max, found)));
        }
        let mut receipt = self.submit_purge(&expansion, options, Command::Invalidate).await?;
        if count {
            let position = LogPosition::new(receipt.epoch, receipt.log_index);
            let found = self.search(&expansion, |purge| CountPurge { purge, position }).await;
            receipt.removed = Some(Removed::of(found));
        }
        Ok(Answer::Receipt(Receipt { invalidation: Some(summary), ..receipt }))
    }

    /// Purges for CloudFront's API, which lists `batch` afterwards. Waits for `fenced`, but not as
    /// long as its clients would.
    pub async fn create_invalidation(
        &self,
        purge: Invalidation,
        batch: InvalidationBatch,
    ) -> Result<Level, Error> {
        let state = self.state();
        state.authorize(&self.token, &Command::Invalidate(purge.clone()))?;
        let versions = versions(&state, &purge.distribution);
        let options =
            WriteOptions::of(WaitQuery { wait: Some(Level::Fenced), ..Default::default() })?;
        let command = |purge| Command::CreateInvalidation { purge, batch };
        Ok(self.submit_purge(&Expansion::of(purge, &versions), options, command).await?.level)
    }

    /// The last purges, newest first.
    pub async fn purges(&self, limit: Option<usize>) -> Result<Invalidations, Error> {
        let limit = limit.unwrap_or(LISTED);
        check_range("limit", limit as u64, INVALIDATIONS_LISTED_MAX as u64)?;
        let state = self.state();
        let progressed = self.progress(state.invalidations().take(limit)).await;
        let invalidations = (0..).zip(state.invalidations().take(limit)).map(|(at, record)| {
            let progressed = progressed.get(at).or(progressed.last());
            let listed = Listed::of(record, self.log.applied_at(record.position), progressed);
            let known = state.distribution(&record.distribution).map(AsRef::as_ref);
            Listed { level: listed.level.min(Some(furthest(known))), ..listed }
        });
        let kept = state.invalidations().count();
        let truncated = kept > limit || kept == INVALIDATIONS_LISTED_MAX;
        Ok(Invalidations { invalidations: invalidations.collect(), truncated })
    }

    /// The receipt of a recent command, once it has reached `wait`.
    pub async fn receipt(
        &self,
        KnownId(id, key): KnownId,
        wait: Option<Level>,
        timeout_ms: Option<u64>,
    ) -> Result<Receipt, Error> {
        let timeout = timeout(timeout_ms, if wait.is_some() { PURGE_WAIT } else { SUBMIT })?;
        let id = self.own_id(id, Some(&key));
        let (position, invalidation) = self.find(id).map_err(|error| self.redact(error))?;
        let progressed = self.log.reach(position, wait.unwrap_or(Level::Committed), timeout).await;
        let progressed = progressed.ok_or(Error::NoLeader(position, timeout))?;
        let wanted = wait.unwrap_or(progressed.level);
        let receipt = Receipt::of(follow::Receipt { id, progressed }, None, wanted);
        Ok(Receipt { invalidation, ..receipt })
    }

    /// Submits the entries of a purge in turn, and returns the receipt of the last.
    async fn submit_purge(
        &self,
        expansion: &Expansion,
        mut options: WriteOptions,
        command: impl FnOnce(Invalidation) -> Command,
    ) -> Result<Receipt, Error> {
        let deadline = self.host.now().plus(options.timeout);
        for (number, entry) in expansion.overflow.iter().enumerate() {
            self.submit(Command::Invalidate(entry.clone()), &options.of_part(number)).await?;
            options.timeout = deadline.since(self.host.now()).max(Duration::from_millis(1));
        }
        self.submit(command(expansion.main.clone()), &options).await
    }

    /// Sums up what each node has of all entries of a purge.
    async fn search<Q: Query<Response = Found>>(
        &self,
        expansion: &Expansion,
        query: impl Fn(Invalidation) -> Q,
    ) -> Responses<Found> {
        let mut total = self.nodes.ask_all(&query(expansion.main.clone())).await;
        for entry in &expansion.overflow {
            let mut responses = self.nodes.ask_all(&query(entry.clone())).await;
            for (node, sum) in &mut total {
                let Ok(sum) = sum else { continue };
                let found = responses.remove(node).and_then(Result::ok).unwrap_or_default();
                sum.copies = sum.copies.saturating_add(found.copies);
                sum.bytes = sum.bytes.saturating_add(found.bytes);
                sum.whole &= found.whole;
            }
        }
        total
    }

    /// Asks the leader how far purges have come, from the newest on. Once one is fenced, all
    /// earlier ones are, so few have to be asked for.
    async fn progress(&self, records: impl Iterator<Item = &control::Record>) -> Vec<Progressed> {
        let mut known = Vec::new();
        for record in records.take(ASKED_MAX) {
            let asked = self.log.reach(record.position, Level::Committed, LISTING).await;
            let Some(progressed) = asked else { break };
            let is_fenced = progressed.level == Level::Fenced;
            known.push(progressed);
            if is_fenced {
                break;
            }
        }
        known
    }

    /// The log position of a command, and what it purged, if that is still known.
    fn find(&self, id: CommandId) -> Result<(LogPosition, Option<Summary>), Error> {
        let state = self.state();
        if let Some(record) = state.invalidations().find(|record| record.id == id) {
            let applied_at = self.log.applied_at(record.position);
            return Ok((record.position, Some(Summary::of_record(record, applied_at))));
        }
        let outcome = state.outcome(&id).ok_or(Error::NoSuchPurge(id))?;
        outcome.verdict.clone()?;
        Ok((outcome.position, None))
    }
}

/// The purges of `paths` in each distribution that is among `changes` and stays, or uses a resource
/// that is.
pub(crate) fn of_changes(
    state: &State,
    changes: &[Change],
    paths: &[String],
) -> Result<Vec<Invalidation>, Error> {
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let mut scopes = Vec::new();
    scopes::read_all("purge", paths, Scope::parse, &mut scopes)?;
    let deletions = changes.iter().filter(|change| change.document().is_none());
    let deleted: BTreeSet<_> = deletions.map(Change::key).collect();
    let changed = changes.iter().map(Change::key).collect();
    let sites = state.users_of(&changed).filter(|site| !deleted.contains(&site.key()));
    let purge = |site: &Distribution| {
        let written = changes.iter().filter_map(|it| it.document()?.as_distribution());
        let written = written.filter(|it| it.name == site.name).map(AsRef::as_ref);
        let versions: Vec<_> = [site].into_iter().chain(written).collect();
        let mut scopes = scopes.clone();
        let implied = expand(&mut scopes, &versions);
        scopes.extend(implied);
        Invalidation { distribution: site.name.clone(), scopes, effect: Effect::Hard }
    };
    let purges: Vec<_> = sites.filter_map(|site| Some(purge(site.as_distribution()?))).collect();
    let all = purges.iter().flat_map(|purge| &purge.scopes);
    if all.filter(|scope| **scope != Scope::All).count() > SCOPES_MAX {
        return Err(Error::Invalid(format!(
            "purge: these paths in {} sites are more than {SCOPES_MAX}: purge /* instead",
            purges.len()
        )));
    }
    Ok(purges)
}

/// The highest level that a purge can reach.
pub(crate) fn furthest(distribution: Option<&Distribution>) -> Level {
    match distribution.map(|known| known.purging.when_fenced) {
        Some(WhenFenced::StaleOk) => Level::Applied,
        Some(WhenFenced::Revalidate | WhenFenced::Refuse | WhenFenced::StaleIfError) | None => {
            Level::Fenced
        }
    }
}
