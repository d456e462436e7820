//! The last source of a size of an image: its original, which is a request of its own.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Method, StatusCode};
use model::Tier;
use model::fields::stored;
use model::object::Head;
use ports::Account;
use ports::account::Source;
use wire::exchange::Failure;

use super::obtain;
use crate::cache_request::{CacheBypass, CacheRequest, Consistency, Purpose};
use crate::delivery::Delivery;
use crate::failure::CacheError;
use crate::representation::Form;
use crate::slice::assemble;
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::{cache_status, resize, trace};

/// The size that `request` asks for. A response that is no public 200 is passed on as it is.
pub(super) fn resized(
    world: Arc<World>,
    request: CacheRequest,
) -> BoxFuture<'static, Result<Box<UpstreamResponse>, Failure>> {
    async move {
        let world = &world;
        let mut original = original_request(world, &request);
        let mut account = Box::new(Account::open(original.arrived_at, Tier::Shield, Method::GET));
        account.trace = trace::join(world, &mut original.headers);
        account.note(&original.resolved);
        let mut found = obtain(world, &original, &mut account).await.map_err(failure)?;
        let lineage = found.lineage(&original);
        let now = world.host.now();
        let trail = cache_status::trail(world, &original, &found, &account, now);
        let headers = found.take_headers();
        let mut head = Head {
            requested_at: original.arrived_at,
            received_at: now,
            initial_age: found.head().age_at(now),
            proof_age: found.permit.proof().age_at(now),
            ..found.head().with(headers)
        };
        stored::set_rewritten_from(&mut head.headers, &[]);
        // Only a fetch that began for this request has bypassed caches for it.
        let bypass = match &found.form {
            Form::Filling(head, reader) if reader.fill().began_at >= original.arrived_at => {
                head.bypass
            }
            Form::Sliced(sliced) if sliced.is_own_fetch => {
                sliced.fill_head.as_ref().map_or(CacheBypass::None, |it| it.bypass)
            }
            _ => CacheBypass::None,
        };
        let privacy = found.privacy();
        let body_bytes = found.body_bytes();
        let body = if let Form::Sliced(sliced) = found.form {
            head.as_of = sliced.as_of(world, &original);
            let range = caching::Part::whole(sliced.manifest.length()).range;
            assemble::for_peer(world, &original, sliced, range)
        } else {
            found.into_body(world)
        };
        account.answered(now, head.status);
        let mut delivery = Delivery::default();
        delivery.record_with(world.clone(), account);
        let response = Box::new(UpstreamResponse {
            head,
            body_bytes,
            trail,
            // The original is looked up, and logged, in this node's role as a shield.
            source: Source::Peer(world.name.clone(), Tier::Shield),
            bypass,
            begins_at: 0,
            privacy,
            storability: None,
            body: delivery.along(body),
        });
        if response.head.status != StatusCode::OK || lineage.terms.is_none() {
            return Ok(response);
        }
        resize::apply(world, &request, response, lineage).await.map_err(Failure::Image)
    }
    .boxed()
}

/// A peer would take `Misdirected` for a reason to ask another node.
fn failure(error: CacheError) -> Failure {
    Some(error.failure()).filter(|it| *it != Failure::Misdirected).unwrap_or(Failure::Unreachable)
}

fn original_request(world: &World, request: &CacheRequest) -> CacheRequest {
    let mut headers = request.upward_headers();
    headers.metadata.is_background = request.is_background();
    let original = CacheRequest {
        headers,
        purpose: Purpose::Original,
        peer: None,
        method: Method::GET,
        arrived_at: world.host.now(),
        settles_for: Some(request.since),
        consistency: match request.consistency {
            // The voters confirmed that before this request began, so it relies on the lease.
            Consistency::Confirmed => Consistency::Leased,
            other => other,
        },
        hedge_id: None,
        miss_limits: None,
        ..request.clone()
    };
    original.with_image(None)
}
