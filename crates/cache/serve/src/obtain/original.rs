//! The last source of a size of an image: its original, which is a request of its own.

use std::sync::Arc;
use std::time::Duration;

use caching::Unstorable;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Method, StatusCode};
use model::Tier;
use model::fields::stored;
use model::image::{ImageFailure, Transform};
use model::limits::images::NEXTJS_LIFETIME;
use model::object::Head;
use ports::Account;
use ports::account::Source;
use wire::exchange::{Failure, Privacy};

use super::obtain;
use crate::cache_request::{CacheBypass, CacheRequest, Consistency, Purpose};
use crate::delivery::Delivery;
use crate::failure::CacheError;
use crate::lineage::Lineage;
use crate::representation::Form;
use crate::slice::assemble;
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::{cache_status, resize, trace};

/// The size that `request` asks for. Another response than a 200 is passed on as it is.
pub(super) fn resized(
    world: Arc<World>,
    request: CacheRequest,
) -> BoxFuture<'static, Result<Box<UpstreamResponse>, Failure>> {
    async move {
        let transform = request.headers.metadata.image.ok_or(Failure::Unreachable)?;
        let (mut response, lineage) = original(&world, &request).await?;
        if response.head.status != StatusCode::OK {
            return Ok(response);
        }
        let is_shared = lineage.terms.is_some()
            || transform.has_nextjs_lifetime && lacks_only_a_lifetime(&request, &response.head);
        let lifetime = lineage.terms.map(|terms| terms.lifetime);
        let lineage = Some(lineage).filter(|it| it.terms.is_some());
        if is_shared {
            let resized = resize::apply(&world, &request, transform, &mut response, lineage);
            resized.await.map_err(Failure::Image)?;
            inherit_lifetime(&request, transform, lifetime, &mut response);
        } else if !transform.is_optional()
            && let Err(failure) =
                resize::apply(&world, &request, transform, &mut response, None).await
        {
            // The origin has made it for this request, and is not asked again.
            cache_status::replace_detail(&mut response.trail, failure.as_str());
            if failure != ImageFailure::Unchanged {
                resize::forbid_storing(&mut response.head.headers);
                world.fills.images.counts.add(request.site(), |counts| counts.fallbacks += 1);
            }
        }
        Ok(response)
    }
    .boxed()
}

/// Whether a response is only uncacheable since it has neither a lifetime nor a validator.
pub fn lacks_only_a_lifetime(request: &CacheRequest, head: &Head) -> bool {
    request.terms(head) == Err(Unstorable::NeverFresh) && is_anonymous(request)
}

/// Whether the origin gets nothing that tells viewers apart. Otherwise, each revalidation may be how
/// it checks the viewer's right, and a longer lifetime would skip that.
pub fn is_anonymous(request: &CacheRequest) -> bool {
    !request.has_credentials()
        && request.shared().selecting().iter().all(|name| *name == stored::CONTEXT)
}

/// Makes a `result` as cacheable as its original, which has `lifetime` if it can be stored.
fn inherit_lifetime(
    request: &CacheRequest,
    transform: Transform,
    lifetime: Option<Duration>,
    result: &mut UpstreamResponse,
) {
    let headers = &mut result.head.headers;
    let policy = &request.behavior().cache_policy;
    if transform.has_nextjs_lifetime && is_anonymous(request) {
        // A result has the age of its original. Less than a minute is not worth another header.
        let age = Duration::from_secs(result.head.initial_age.as_secs() / 60 * 60);
        let least = lifetime.unwrap_or_default().max((age + NEXTJS_LIFETIME).min(policy.max_ttl()));
        caching::set_least_lifetime(headers, policy, least);
        if lifetime.is_none() {
            result.privacy = Privacy::Shared;
        }
        return;
    }
    // A site's rules may depend on the type.
    let own = request.storability(StatusCode::OK, headers).anonymous;
    if let Some(lifetime) = lifetime.filter(|it| own.is_ok_and(|own| own.lifetime != *it)) {
        caching::set_shared_lifetime(headers, lifetime);
    }
}

/// The original of the size that `request` asks for.
async fn original(
    world: &Arc<World>,
    request: &CacheRequest,
) -> Result<(Box<UpstreamResponse>, Lineage), Failure> {
    let mut original = original_request(world, request);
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
        Form::Filling(head, reader) if reader.fill().began_at >= original.arrived_at => head.bypass,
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
    Ok((response, lineage))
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
