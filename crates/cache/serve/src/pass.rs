//! Passes a `GET` or `HEAD` that no shared copy can answer to the origin, as the viewer sent it.
//!
//! The edge asks the origin, by the fastest way. It asks one shield instead if the origin names the
//! region of its shields, or if the edge cannot connect to it. Nothing is looked up, shared or
//! stored on the way, and no purge stops the response.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::Method;
use model::limits::{HIT_FOR_MISS, RELAY_MEMORY};
use model::origin::ShieldChoice;
use model::{CacheKey, Origin, Tier};
use ports::OriginError;
use wire::exchange::{Failure, Mode};

use crate::cache_request::CacheRequest;
use crate::failure::CacheError;
use crate::fill::ask;
use crate::origin::{self, Outgoing, shields};
use crate::upstream::UpstreamResponse;
use crate::world::World;

pub use crate::fill::share::take as take_share;

/// The request for the origin, with the headers of `request`.
pub fn outgoing(request: &CacheRequest) -> Outgoing {
    let mut outgoing =
        Outgoing::new(request.method.clone(), request.headers.clone(), request.party);
    outgoing.interim = request.interim.clone();
    outgoing
}

/// The origin's response to a viewer of this edge. `outgoing` is that of `request`.
pub async fn for_viewer(
    world: &Arc<World>,
    request: &CacheRequest,
    mut outgoing: Outgoing,
) -> Result<Box<UpstreamResponse>, CacheError> {
    outgoing.may_be_relayed = true;
    let origin = world.shielded_origin(&request.resolved);
    let origin = origin.ok_or(CacheError::Failed(Failure::Misdirected))?;
    let share = take_share(world, request.site(), request.party, &request.headers).await?;
    let mut answer = ask(world, request, origin, outgoing).await.map_err(CacheError::Failed)?;
    answer.body = share.during(answer.body);
    Ok(answer)
}

/// The origin's response to a viewer of another edge.
pub(crate) async fn for_peer(
    world: &World,
    request: &CacheRequest,
) -> Result<Box<UpstreamResponse>, CacheError> {
    let sent = (world.ledger.state().applied(), world.host.now());
    match origin::send(world, &request.resolved, outgoing(request)).await {
        Ok(answer) => Ok(origin::answered(world, request, answer, sent)),
        Err(error) => Err(CacheError::Failed(origin::failure_for(request, error))),
    }
}

async fn ask(
    world: &World,
    request: &CacheRequest,
    origin: &Origin,
    outgoing: Outgoing,
) -> Result<Box<UpstreamResponse>, Failure> {
    let relayed = &world.fills.marks.relayed;
    let server = || CacheKey::of(&[origin.server().as_bytes()]);
    let names_shields = matches!(origin.shield, Some(ShieldChoice::In(_) | ShieldChoice::Auto));
    let prefers_shield = names_shields && !origin.direct
        || !relayed.is_unused() && relayed.has(server(), world.host.now());
    if prefers_shield && let Some(answered) = through_shield(world, request, origin).await {
        return answered;
    }
    let error = match origin::send(world, &request.resolved, outgoing).await {
        Ok(answer) => return Ok(origin::passed(request, answer)),
        Err(error) => error,
    };
    // After these errors the origin has not got the request. A refused connection costs little to
    // try again, and one that a firewall drops costs a timeout.
    let memory = match error {
        _ if prefers_shield || origin.is_relayed() => return Err(origin::failure_of(error)),
        // A second shield would double the attempts at an origin that is down.
        _ if world.tiers.contains(Tier::Shield) => return Err(origin::failure_of(error)),
        OriginError::Unconnected(_) => Some(RELAY_MEMORY),
        OriginError::Unreachable(_) => Some(HIT_FOR_MISS),
        OriginError::Avoided(_) | OriginError::NotEntitled => None,
        _ => return Err(origin::failure_of(error)),
    };
    let answered = through_shield(world, request, origin).await;
    if let (Some(Ok(_)), Some(memory)) = (&answered, memory) {
        relayed.set(server(), (), world.host.now(), memory);
    }
    answered.unwrap_or(Err(origin::failure_of(error)))
}

/// The answer of the first shield that has one; `None` if there is none to ask. It is boxed, since
/// few requests need it, and a future is moved with all that it may hold.
fn through_shield<'a>(
    world: &'a World,
    request: &'a CacheRequest,
    origin: &'a Origin,
) -> BoxFuture<'a, ask::Reply> {
    let mode = if request.method == Method::HEAD { Mode::PassHead } else { Mode::PassGet };
    Box::pin(async move {
        for name in shields::relays(world, origin, &request.key) {
            let headers = request.headers.clone();
            let question = ask::question(world, request, headers, Tier::Shield, mode);
            if let Some(answered) = ask::peer(world, request, name, question).await {
                return Some(answered);
            }
        }
        None
    })
}
