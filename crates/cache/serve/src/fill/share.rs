//! Takes the share of a viewer's address that a fetch needs.

use http::HeaderMap;
use http::header::ACCEPT;
use model::{DistributionName, Party};

use crate::cache_request::CacheRequest;
use crate::failure::CacheError;
use crate::shares::Share;
use crate::world::World;

/// Takes a share for a fetch of `request`, as soon as its viewer address has one left. Requests of
/// peers were already counted at the viewer's edge.
pub(crate) async fn of(world: &World, request: &CacheRequest) -> Result<Option<Share>, CacheError> {
    match counts(request) {
        true => take(world, request.site(), request.party, &request.headers).await.map(Some),
        false => Ok(None),
    }
}

/// Takes a share for a request of `party` with `headers` at `site`. An event stream does not wait
/// for one, since the others may never end.
pub async fn take(
    world: &World,
    site: &DistributionName,
    party: Party,
    headers: &HeaderMap,
) -> Result<Share, CacheError> {
    let (shares, party) = (&world.fills.by_viewer, party.at_site(site));
    match headers.get(ACCEPT).is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream")) {
        true => shares.try_take_stream(party, world.host.now()).ok_or(CacheError::Streams),
        false => Ok(shares.take(&*world.host, party).await),
    }
}

/// Takes a share for a fetch in the background, which does not wait for one.
pub(crate) fn spare(world: &World, request: &CacheRequest) -> Result<Option<Share>, Exhausted> {
    let party = request.party.at_site(request.site());
    let take = || world.fills.by_viewer.try_take(party, world.host.now());
    match counts(request) {
        true => take().map(Some).ok_or(Exhausted),
        false => Ok(None),
    }
}

fn counts(request: &CacheRequest) -> bool {
    request.purpose.is_for_viewer() && request.party != Party::NOBODY
}

/// The address has no share left.
pub(crate) struct Exhausted;
