//! Passes a `GET` or `HEAD` that no shared copy can answer to the origin, as the viewer sent it.
//!
//! `flow::ways` chooses whether a shield relays it. Nothing is looked up, shared or stored on the
//! way, and no purge stops the response.

use std::sync::Arc;

use crate::cache_request::CacheRequest;
use crate::failure::CacheError;
use crate::origin::{self, Outgoing};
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
    outgoing: &mut Outgoing,
) -> Result<Box<UpstreamResponse>, CacheError> {
    outgoing.may_be_relayed = true;
    let share = take_share(world, request.site(), request.party, &request.headers).await?;
    let sent = origin::send(world, &request.resolved, outgoing).await;
    let answer = sent.map_err(|error| CacheError::Failed(origin::failure_of(error)))?;
    let mut answer = origin::passed(request, answer);
    answer.body = share.during(answer.body);
    Ok(answer)
}

/// The origin's response to a viewer of an edge of 0.6, which asks its named shields this way.
pub(crate) async fn for_peer(
    world: &World,
    request: &CacheRequest,
) -> Result<Box<UpstreamResponse>, CacheError> {
    const { assert!(!model::protocol::has::<8>(model::protocol::OLDEST)) };
    let sent = (world.ledger.state().applied(), world.host.now());
    match origin::send(world, &request.resolved, &mut outgoing(request)).await {
        Ok(answer) => Ok(origin::answered(world, request, answer, sent)),
        Err(error) => Err(CacheError::Failed(origin::failure_for(request, error))),
    }
}
