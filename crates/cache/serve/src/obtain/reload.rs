//! A reload of a fresh copy does not wait long for the origin: a viewer's directives are advisory
//! (RFC 9111 §5.2.1). It gets the copy, and the fill goes on for the cache.

use std::pin::pin;
use std::time::Duration;

use caching::{Plan, RequestDirectives};
use futures_util::future::{Either, select};
use model::limits::CONFIRM;
use ports::account::Verdict;
use wire::exchange::AcceptStale;

use super::{Context, Step, pending};
use crate::buffer::reader::Reader;
use crate::cache::gate;
use crate::cache::lookup::{self, Found};
use crate::cache_request::{CacheRequest, Consistency};
use crate::world::World;

/// Longer than most origins take, and shorter than people wait before they reload again.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(1);

impl Context<'_> {
    /// Waits for the head of the fill of `reader`, or else serves the fresh copy.
    pub(super) async fn copy_if_late(&mut self, reader: &Reader) -> Option<Step> {
        let Context { world, request, .. } = &*self;
        // A peer with a copy of its own serves that, and is to get the new response.
        if request.accept_stale != AcceptStale::AlsoOnError {
            return None;
        }
        let copy = async {
            let waited = world.host.now().since(request.arrived_at);
            world.host.sleep(RELOAD_TIMEOUT.saturating_sub(waited)).await;
            plain_hit(world, request).await
        };
        let found = match select(pin!(reader.head()), pin!(copy)).await {
            Either::Left(_) => return None,
            Either::Right((found, _)) => found?,
        };
        self.found = found;
        let step = self.serve_copy(Verdict::Hit);
        self.account.detail = Some("reload-timeout");
        Some(step)
    }
}

/// The copy that `request` would get as a hit if it arrived now, without directives.
async fn plain_hit(world: &World, request: &CacheRequest) -> Option<Found> {
    let arrived_at = world.host.now();
    let consistency = match request.consistency {
        Consistency::Leased => Consistency::Leased,
        Consistency::Changed => return None,
        // The voters' answer only held for the time at which the reload arrived (rule R22).
        Consistency::Confirmed | Consistency::Unconfirmed => {
            match world.ledger.confirm(CONFIRM).await {
                true => Consistency::Confirmed,
                false => Consistency::Unconfirmed,
            }
        }
    };
    let plain = CacheRequest { arrived_at, consistency, ..request.clone() };
    if plain.purpose.is_for_viewer() && gate::refuses(world, &plain) {
        return None;
    }
    let found = pending::unless_covered(world, &plain, lookup::find(world, &plain))?;
    // This node may lack slices, which the origin no longer has if the file has changed.
    let found = found.unsliced()?;
    let stored = found.facts_for_serving(found.judged_at);
    (caching::plan(&RequestDirectives::default(), stored) == Plan::Serve).then_some(found)
}
