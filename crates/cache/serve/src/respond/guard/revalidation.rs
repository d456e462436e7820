//! Continues a long response whose proof runs out on a node without a lease. The origin is asked
//! again, as for a new request, and all requests share that fetch. If every byte is still the same
//! (R14), the rest may be sent, until a recheck after the origin was asked.
//!
//! This only works for content that is stored with a strong `ETag`, since it then costs just a
//! `304`.

use std::sync::Arc;

use caching::Validators;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::Method;
use http::header::CACHE_CONTROL;
use model::{Moment, Tier};
use ports::Account;
use ports::entry::proof::Proof;

use crate::cache::{gate, lookup};
use crate::cache_request::{CacheBypass, CacheRequest, Consistency};
use crate::world::World;
use crate::{obtain, renewal};

/// The new proof of the content, and the end of the lease; `None` if the content has changed, or if
/// the answer took so long that it may have been purged since.
pub(super) type Revalidation = BoxFuture<'static, Option<(Proof, Moment)>>;

/// Revalidates the content that `request` was answered with, which has this `version`, if that is
/// possible.
pub(super) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    version: &Validators,
) -> Option<Revalidation> {
    let (consistency, bypass) = match request.consistency {
        Consistency::Leased => (Consistency::Leased, CacheBypass::None),
        // The voters' confirmation only held for the time of the request.
        Consistency::Confirmed | Consistency::Unconfirmed | Consistency::Changed => {
            (Consistency::Unconfirmed, CacheBypass::All)
        }
    };
    let mut headers = request.upward_headers();
    headers.remove(CACHE_CONTROL);
    let request = CacheRequest {
        headers,
        since: gate::since_now(world, consistency),
        settles_for: None,
        arrived_at: world.host.now(),
        consistency,
        bypass,
        interim: None,
        method: Method::HEAD,
        slice: None,
        ..request.clone()
    };
    let found = lookup::find(world, &request);
    let is_kept =
        found.copy().is_some_and(|copy| is_of(version, &copy.object.head.headers.unpack()));
    let (world, version) = (world.clone(), version.clone());
    let asks = async move {
        // A purge may have covered the redirect, so the origin is asked before its target.
        let is_redirected = !request.server().has_stable_url;
        let request = match is_redirected {
            true => Box::pin(renewal::renewed(&world, &request)).await?,
            false => request,
        };
        let mut account = Account::open(request.arrived_at, Tier::Edge, Method::GET);
        let representation = obtain::run(&world, &request, false, &mut account).await.ok()?;
        let (permit, head) = (&representation.permit, representation.head());
        let (proof, until) = (permit.renews_from(head), permit.vouched_until());
        let (recheck, now) = (world.ledger.state().times().recheck(), world.host.now());
        let proof =
            if is_redirected { proof.older(Proof::at(request.arrived_at), now) } else { proof };
        let is_in_time = now <= until || proof.age_at(now) <= recheck;
        (is_in_time && is_of(&version, &head.headers)).then_some((proof, until))
    };
    is_kept.then(|| asks.boxed())
}

fn is_of(version: &Validators, headers: &http::HeaderMap) -> bool {
    !version.is_none() && Validators::strong(headers).etag == version.etag
}
