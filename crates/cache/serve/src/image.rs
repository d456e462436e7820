//! Images in other sizes and formats.
//!
//! Each size is an object with a key of its own, and with the URL, tags, lifetime and log position
//! of its original. So every tier caches, revalidates and purges it like any other, and only the
//! node before the origin needs the original. Its fill has the source `Resize` for that.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::Either;
use http::header::CONTENT_TYPE;
use http::{Method, StatusCode};
use model::image::{Format, ImageFailure, Transform};
use ports::Account;
use wire::exchange::Failure;

use crate::buffer::reader::discard;
use crate::cache::lookup;
use crate::cache_request::CacheRequest;
use crate::derived::input;
use crate::failure::CacheError;
use crate::message::Response;
use crate::obtain::{self, Probe, obtain};
use crate::race::within;
use crate::representation::Representation;
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::{resize, respond};

pub use crate::obtain::original::{is_anonymous, lacks_only_a_lifetime};
pub use crate::resize::{forbid_storing, original_bytes};

/// How long an edge does not ask again for a size that it has not got.
const RETRY_AFTER: Duration = Duration::from_secs(3);
/// The same for a conversion in the background, unless that has met overload.
const CONVERSION_RETRY_AFTER: Duration = Duration::from_secs(60);
/// How long a viewer who asked for the original waits for a stale conversion to be revalidated.
const OPTIONAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The response with `transform` of the image that `original` asks for, if memory has it. A
/// `detail` is for `Cache-Status`.
pub fn probe(
    world: &Arc<World>,
    original: &CacheRequest,
    transform: Transform,
    detail: Option<&'static str>,
    account: &mut Account,
) -> Option<Response> {
    let request = original.clone().with_image(Some(transform));
    let Probe::Hit(found) = obtain::probe(world, &request, account) else { return None };
    Some(respond(world, &request, found, detail, account))
}

/// The same from anywhere. After [`Failure::Image`], the viewer is to get the original.
pub async fn fetch(
    world: &Arc<World>,
    original: &CacheRequest,
    transform: Transform,
    detail: Option<&'static str>,
    account: &mut Account,
) -> Result<Response, CacheError> {
    if transform.demands_format {
        // 0.5 has stored the result under the key of the one that `Accept` chooses.
        let negotiated = Transform { demands_format: false, ..transform };
        let request = original.clone().with_image(Some(negotiated));
        if let Some(found) = fresh_copy(world, &request, account).await
            && is_webp(&found)
        {
            return Ok(respond(world, &request, found, detail, account));
        }
    }
    let request = original.clone().with_image(Some(transform));
    let marks = &world.fills.marks.missing_images;
    let mark = (request.key, world.ledger.state().applied());
    if let Some(failure) = marks.get(mark, world.host.now()) {
        return Err(CacheError::Failed(Failure::Image(failure)));
    }
    if transform.is_optional() && !has_copy(world, &request).await {
        return Err(CacheError::Failed(Failure::Image(ImageFailure::Unchanged)));
    }
    let found = obtain(world, &request, account).boxed();
    let found = match transform.is_optional() {
        false => found.await,
        true => match within(&*world.host, OPTIONAL_TIMEOUT, found).await {
            Either::Left(found) => found,
            Either::Right(_) => Err(CacheError::Failed(Failure::Image(ImageFailure::Overload))),
        },
    };
    if let Err(CacheError::Failed(Failure::Image(failure))) = found {
        marks.set(mark, failure, world.host.now(), RETRY_AFTER);
    }
    Ok(respond(world, &request, found?, detail, account))
}

/// The copy in memory or on a disk, if it can be served as it is.
pub async fn fresh_copy(
    world: &World,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Representation> {
    has_copy(world, request).await.then_some(())?;
    let Probe::Hit(found) = obtain::probe(world, request, account) else { return None };
    Some(found)
}

/// Resizes a `response` of the pass path for its viewer alone. After a failure, it is as it was.
pub async fn resize_passed(
    world: &Arc<World>,
    request: &CacheRequest,
    transform: Transform,
    response: &mut UpstreamResponse,
) -> Result<(), ImageFailure> {
    if response.head.status == StatusCode::OK && request.method == Method::GET {
        resize::apply(world, request, transform, response, None).await?;
        let original = original_bytes(&response.head.headers);
        count(world, request, response.head.status, original, response.body_bytes);
    }
    Ok(())
}

/// Gets `transform` of the `original` that answers `request`, for later viewers.
pub fn prefetch(
    world: &Arc<World>,
    request: &CacheRequest,
    original: &Representation,
    transform: Transform,
) {
    let head = original.head();
    // The conversion would have to ask the origin for a copy that is never fresh.
    let terms = original.storability(request).anonymous;
    let is_lasting = terms.is_ok_and(|it| !it.no_cache && !it.lifetime.is_zero());
    if !is_lasting
        || head.status != StatusCode::OK
        || !original.is_shared()
        || !policy::image::is_convertible(&head.headers)
        || caching::forbids_transform(&head.headers)
    {
        return;
    }
    let request = input::request_for(request, head).with_image(Some(transform));
    if !world.fills.marks.derived.add(request.key, (), world.host.now(), RETRY_AFTER) {
        return;
    }
    let own = world.clone();
    let task = async move {
        let mut account = Account::open(own.host.now(), request.tier, Method::GET);
        match obtain(&own, &request, &mut account).await {
            Ok(found) => discard(found.into_body(&own).into_stream(), u64::MAX).await,
            Err(CacheError::Failed(Failure::Image(failure)))
                if failure != ImageFailure::Overload =>
            {
                own.fills.marks.derived.set(
                    request.key,
                    (),
                    own.host.now(),
                    CONVERSION_RETRY_AFTER,
                );
            }
            Err(_) => {}
        }
    };
    world.host.spawn(task.boxed());
}

/// Whether memory or a disk has a copy that is not purged.
async fn has_copy(world: &World, request: &CacheRequest) -> bool {
    for _ in 0..obtain::LOADS_MAX {
        let found = lookup::find(world, request);
        let Some(load) = found.load(world) else { return found.copy.is_some() };
        load.await;
    }
    false
}

fn is_webp(found: &Representation) -> bool {
    found.head().headers.get(CONTENT_TYPE).is_some_and(|it| it == Format::Webp.media_type())
}

fn respond(
    world: &Arc<World>,
    request: &CacheRequest,
    found: Representation,
    detail: Option<&'static str>,
    account: &mut Account,
) -> Response {
    account.detail = detail.or(account.detail);
    let original_bytes = original_bytes(&found.head().headers);
    let response = respond::to_viewer(world, request, found, true, account);
    count(world, request, response.status, original_bytes, response.body.bytes());
    response
}

fn count(
    world: &World,
    request: &CacheRequest,
    status: StatusCode,
    original: Option<u64>,
    sent: Option<u64>,
) {
    if let (StatusCode::OK, Some(original), Some(sent @ 1..)) = (status, original, sent) {
        world.fills.images.counts.add(request.site(), |counts| {
            counts.responses += 1;
            counts.saved_bytes += original.saturating_sub(sent);
        });
    }
}
