//! Rehearsals: an edge judges live requests under the current configuration and under a candidate,
//! after it has answered them, and collects the differences.
//!
//! Each version has a sandbox of its own, in which the request takes the steps of a viewer's, and
//! its response those of an origin's.

mod compare;
pub(crate) mod observe;
mod queue;
mod sample;
mod treatment;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use control::{Batch, Change, State};
use futures_util::FutureExt;
use model::limits::rollouts::{REHEARSAL_TIMEOUT, REHEARSALS_MAX, SITE_REHEARSALS_MAX};
use model::rehearsal::{Findings, Group, Occurrences, RehearsalId};
use model::resource::Key;
use model::test_switches::{scaled, timeout_factor};
use model::{Host, Path, evidence};
use parking_lot::Mutex;
use ports::Functions;
use wire::rollouts::RehearsedSamples;

use crate::Edge;
use crate::prediction::sandbox;

use queue::{Job, Progress, Rehearsal};
use sample::Contents;
use treatment::Treatment;

pub use queue::Rehearsals;

/// The pause between two looks at the queue.
const TICK: Duration = Duration::from_millis(250);
/// Ticks for which the end of a rehearsal waits for its queue.
const LAST_TICKS: u32 = 12;
/// Requests that are judged before other tasks get their turn.
const BATCH: usize = 32;
/// Bytes of an example URL.
const EXAMPLE_BYTES_MAX: usize = 200;

/// Begins to rehearse `batch`. Its calls of `functions` count for no site.
pub fn start_rehearsal(
    edge: &Arc<Edge>,
    id: RehearsalId,
    batch: &Batch,
    functions: Option<Arc<dyn Functions>>,
) -> Result<(), String> {
    let current = Arc::clone(&edge.world.ledger.state());
    let candidate = Arc::new(current.preview(batch).map_err(|refusal| refusal.to_string())?);
    let keys: BTreeSet<Key> = batch.changes.iter().map(Change::key).collect();
    let users = current.users_of(&keys).chain(candidate.users_of(&keys));
    let names: BTreeSet<String> = users.map(|site| site.name().to_owned()).collect();
    let (states, sites) = ([current, candidate], names.clone());
    let sandboxes = states.clone().map(|state| sandbox(edge, state, functions.clone()));
    let concerns = Box::new(move |host: &Host| {
        let is_affected = |state: &Arc<State>| {
            state.distribution_for(host).is_some_and(|site| names.contains(site.name.as_str()))
        };
        states.iter().any(is_affected)
    });
    let mut progress = Progress::default();
    progress.asked_at = edge.world.host.now();
    let rehearsal = Arc::new(Rehearsal { sites, concerns, progress: Mutex::new(progress) });
    if !edge.rehearsals.add(id, rehearsal) {
        return Err(format!(
            "{REHEARSALS_MAX} rehearsals may run at once, and {SITE_REHEARSALS_MAX} for one \
             site or one site's token: try again later"
        ));
    }
    edge.world.host.spawn(run(edge.clone(), id, sandboxes).boxed());
    Ok(())
}

/// What the rehearsal has found so far. Asking keeps it going.
pub fn rehearsal_findings(edge: &Edge, id: RehearsalId) -> Option<Findings> {
    let rehearsal = edge.rehearsals.get(id)?;
    let mut progress = rehearsal.progress.lock();
    progress.asked_at = edge.world.host.now();
    Some(progress.findings.clone())
}

/// Ends the rehearsal, once it has judged the requests that were answered until now.
pub async fn end_rehearsal(edge: &Edge, id: RehearsalId) -> Option<(Findings, RehearsedSamples)> {
    let rehearsal = edge.rehearsals.get(id)?;
    rehearsal.progress.lock().is_ending = true;
    for _ in 0..LAST_TICKS * timeout_factor() {
        edge.world.host.sleep(TICK).await;
        let progress = rehearsal.progress.lock();
        if progress.queue.is_empty() && progress.taken == 0 {
            break;
        }
    }
    edge.rehearsals.remove(id);
    let Progress { mut findings, samples, lookups, queue, taken, .. } =
        std::mem::take(&mut *rehearsal.progress.lock());
    findings.skipped += taken + queue.iter().map(|job| u64::from(job.weight)).sum::<u64>();
    let (samples, lookups) = (samples.into(), u64::from(lookups.hits) + u64::from(lookups.others));
    Some((findings, RehearsedSamples { samples, lookups, ..RehearsedSamples::default() }))
}

async fn run(edge: Arc<Edge>, id: RehearsalId, sandboxes: [Arc<Edge>; 2]) {
    let mut contents = Contents::default();
    while let Some(rehearsal) = edge.rehearsals.get(id) {
        let (jobs, asked_at) = {
            let Progress { queue, asked_at, taken, .. } = &mut *rehearsal.progress.lock();
            let jobs: Vec<_> = queue.drain(..queue.len().min(BATCH)).collect();
            *taken = jobs.iter().map(|job| u64::from(job.weight)).sum();
            (jobs, *asked_at)
        };
        if edge.world.host.now().since(asked_at) > scaled(REHEARSAL_TIMEOUT) {
            edge.rehearsals.remove(id);
        }
        let pause = if jobs.len() < BATCH { TICK } else { Duration::from_millis(1) };
        for job in jobs {
            let current = Treatment::of(&sandboxes[0], &job).await;
            let candidate = Treatment::of(&sandboxes[1], &job).await;
            let mut progress = rehearsal.progress.lock();
            progress.taken = progress.taken.saturating_sub(job.weight.into());
            sample::add(&edge.world, &mut progress.samples, &job, (&current, &candidate));
            note(&mut progress.findings, &mut contents, &job, (&current, &candidate));
        }
        edge.world.host.sleep(pause).await;
    }
}

fn note(
    findings: &mut Findings,
    contents: &mut Contents,
    job: &Job,
    both: (&Treatment, &Treatment),
) {
    let (current, candidate) = both;
    let weight = u64::from(job.weight);
    findings.represented += weight;
    match current.is_unknown() || candidate.is_unknown() {
        true => findings.skipped += weight,
        false => findings.judged += u64::from(weight > 0),
    }
    let (Some(site), Ok(path)) =
        (current.site.as_ref().or(candidate.site.as_ref()), Path::parse(&job.observation.target))
    else {
        return;
    };
    let path = policy::access::without_signature(site, path);
    let mut differences =
        if weight > 0 { compare::differences(current, candidate) } else { vec![] };
    if !compare::changes_site(current, candidate) {
        differences.extend(contents.shared_key(job, current, candidate));
    }
    for difference in differences {
        let mut example = format!("{}{}", job.observation.host, path.without_query());
        example.truncate(example.floor_char_boundary(EXAMPLE_BYTES_MAX));
        let paths = format!("{}*", evidence::directory(&path));
        let group = Group { difference, distribution: site.name.clone(), paths };
        findings.note(group, Occurrences { requests: weight, examples: [example].into() });
    }
}
