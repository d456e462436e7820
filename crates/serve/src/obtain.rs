//! Obtains a response from the cache, or else from the next tier. One request fetches it, and all
//! others for the same response read it while it arrives.

use std::sync::Arc;

use caching::{Plan, RequestDirectives};
use model::limits::RESTARTS_MAX;
use wire::exchange::Failure;

use crate::account::{Account, Verdict};
use crate::cache::lookup;
use crate::cache_request::{Asker, CacheBypass, CacheRequest};
use crate::fetch::collapse::{self, Coalescing, Turn};
use crate::fetch::outcome::{self, FetchOutcome};
use crate::fetch::{refresh, share};
use crate::pass::pending;
use crate::refusal::Refusal;
use crate::representation::Representation;
use crate::slice::{self, Entered, excerpt};
use crate::world::World;

/// The response for `request`, from the cache or while it arrives. For a large object, it starts
/// with the slice that the request needs first.
pub(crate) async fn obtain(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, Refusal> {
    match at_hand(world, request, account) {
        Some(representation) => Ok(representation),
        None => Box::pin(bring(world, request, account)).await,
    }
}

/// The response, if it is at hand and may be served as it is. Most requests need no more. The
/// others look again, which takes a hundredth of the time that a fetch takes.
pub(crate) fn at_hand(
    world: &World,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Representation> {
    let has_pending = world.ledger.has_pending_changes();
    let mut found = lookup::peek(world, request).unsliced()?;
    if has_pending {
        found = pending::unless_covered(world, request, found)?;
    }
    let directives = RequestDirectives::of(&request.headers);
    let plan = caching::plan(&directives, found.facts(world.host.now()));
    (plan == Plan::Serve).then(|| found.serve(world, account, Verdict::Hit))
}

/// The response from a disk or from the next tier.
pub(crate) async fn bring(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, Refusal> {
    let mut settled = None;
    for _ in 0..RESTARTS_MAX {
        let request = settled.as_deref().unwrap_or(request);
        let representation = find_or_fetch(world, request, account).await?;
        if !representation.is_sliced() {
            return Ok(representation);
        }
        match Box::pin(slice::enter(world, request, representation, account)).await {
            Entered::Here(representation) => return Ok(representation),
            Entered::Again => settled = Some(Box::new(request.settled())),
            Entered::Failed(failure) => return Err(Refusal::Failed(failure)),
        }
    }
    Err(Refusal::Restarted)
}

/// How many entries one look-up may have to read from disk: the list of a resource's `Vary` fields,
/// and the variant that it selects.
const LOADS_MAX: usize = 2;

/// Like [`obtain`], but does not load the slices of a large object.
pub(crate) async fn find_or_fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Result<Representation, Refusal> {
    let directives = RequestDirectives::of(&request.headers);
    let mut coalescing = Coalescing::Allowed;
    let mut revised = None;
    for _ in 0..RESTARTS_MAX {
        let request = revised.as_deref().unwrap_or(request);
        let mut found = lookup::find(world, request);
        for _ in 0..LOADS_MAX {
            if let Some(outline) = found.outline(world, request) {
                match Box::pin(excerpt::serve(world, request, (found.key, outline), account)).await
                {
                    Some(representation) => return Ok(representation),
                    None => found = lookup::find(world, request),
                }
            }
            let Some(load) = found.load(world) else { break };
            load.await;
            found = lookup::find(world, request);
        }
        let plan = caching::plan(&directives, found.facts(world.host.now()));
        let why = match (plan, request.asker) {
            (Plan::Serve, _) => return Ok(found.serve(world, account, Verdict::Hit)),
            (Plan::ServeStale(_), Asker::Viewer) => {
                refresh::later(world, request, &found);
                return Ok(found.serve(world, account, Verdict::Stale));
            }
            (Plan::Revalidate(why) | Plan::Fetch(why), Asker::Viewer)
                if found.is_excused(why, world.host.now()) =>
            {
                return Ok(found.serve(world, account, Verdict::Stale));
            }
            (Plan::ServeStale(why), Asker::Peer) => why,
            (Plan::Refuse, _) => return Err(Refusal::OnlyIfCached),
            (Plan::Revalidate(why) | Plan::Fetch(why), _) => found.why(why),
        };
        account.verdict = Verdict::Forwarded(why);
        let share = share::of(&world.fills.by_viewer, request).await;
        let outcome = match collapse::join(world, request, &found, coalescing) {
            Turn::LookAgain => continue,
            Turn::Await(reader) => {
                drop(reader.opening().await);
                continue;
            }
            Turn::Follow(reader) => outcome::follow(world, request, reader, account).await,
            Turn::Lead(lead) => {
                let reader = refresh::begin(world, request, lead, &found, share);
                outcome::lead(world, request, reader, account).await
            }
        };
        match outcome.or_stale(world, &mut found, request) {
            FetchOutcome::Response(representation) => return Ok(representation),
            FetchOutcome::ServeStale => return Ok(found.serve(world, account, Verdict::Stale)),
            FetchOutcome::LookAgain => {}
            FetchOutcome::Overtaken if request.asker == Asker::Peer => {
                return Err(Refusal::Failed(Failure::Overtaken));
            }
            FetchOutcome::Overtaken => revised = Some(Box::new(request.settled())),
            FetchOutcome::BypassCaches => {
                let bypass = CacheBypass::All;
                revised = Some(Box::new(CacheRequest { bypass, ..request.clone() }));
            }
            FetchOutcome::NotShared => coalescing = Coalescing::Alone,
            // The viewer address that started the fetch has used up its share of connections. This
            // request may have joined it from another address, so it tries again.
            FetchOutcome::Failed(Failure::Crowded) if request.asker == Asker::Viewer => {}
            FetchOutcome::Failed(failure) => return Err(Refusal::Failed(failure)),
        }
    }
    Err(Refusal::Restarted)
}
