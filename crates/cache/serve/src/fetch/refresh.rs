//! Starts a fetch, for a waiting request, or in the background for a copy that was served stale.

use std::sync::Arc;

use futures_util::FutureExt;
use wire::exchange::AcceptStale;

use crate::cache::lookup::Found;
use crate::cache_request::CacheRequest;
use crate::fetch::collapse::{self, Coalescing, Lead, Turn};
use crate::fetch::{self, share};
use crate::fill::reader::Reader;
use crate::shares::Share;
use crate::world::World;

/// Starts the fetch of `lead`, which runs on its own, and returns a reader of its response.
pub(crate) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    lead: Lead,
    found: &Found,
    share: Option<Share>,
) -> Reader {
    let places = collapse::Places::of(&lead);
    let Lead { writer, reader, expected, .. } = lead;
    let accept_stale =
        if request.accept_stale == AcceptStale::Never || request.is_unasked || expected.is_some() {
            AcceptStale::Never
        } else if found.facts_for_serving(found.judged_at).is_some_and(caching::may_serve_on_error)
        {
            AcceptStale::WhileRevalidating
        } else {
            AcceptStale::AlsoOnError
        };
    let request =
        Box::new(CacheRequest { bypass: found.bypass(request), accept_stale, ..request.clone() });
    // A 304 would leave nothing to compare.
    let stale = found.copy.clone().filter(|_| expected.as_ref().is_none_or(|it| it.is_refresh()));
    let task = fetch::fetch(world.clone(), request, writer, (places, expected), stale, share);
    world.host.spawn(task.boxed());
    reader
}

/// Updates a stale copy in the background, unless that is in progress already (RFC 5861 §3).
pub(crate) fn later(world: &Arc<World>, request: &CacheRequest, found: &Found) {
    let Ok(share) = share::spare(world, request) else { return };
    let Some(copy) = found.copy() else { return };
    let head = copy.object.head.unpacked();
    let selectors = caching::selectors(&head.headers).into_fields();
    let request = &request.selecting_only(&selectors).without_credentials_for(&head);
    match collapse::join(world, request, found, &Coalescing::Allowed, None) {
        Turn::Follow(_) | Turn::Await(_) | Turn::LookAgain | Turn::Duplicate | Turn::Denied => {}
        Turn::Lead(lead) => {
            let request = CacheRequest { interim: None, is_unasked: true, ..request.clone() };
            drop(begin(world, &request, lead, found, share));
        }
    }
}
