//! Asks the cache for a size of an image. At `/_next/image`, the origin's optimizer gets what the mesh
//! cannot resize.

use std::sync::Arc;

use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, StatusCode};
use model::Attributes;
use model::image::ImageFailure;
use model::object::Head;
use ports::Account;
use ports::resolved::Resolved;
use serve::failure::CacheError;
use serve::respond::passed;
use serve::{CacheRequest, Response, World, image, pass, viewer};
use wire::exchange::Failure;

use crate::decision::{Handler, ImageLookup};
use crate::image::has_guard;

/// The response, or why the viewer is to get the `original`.
pub(super) async fn fetch(
    world: &Arc<World>,
    original: &CacheRequest,
    wanted: &ImageLookup,
    handler: &mut Handler,
    account: &mut Account,
) -> Result<Result<Response, ImageFailure>, CacheError> {
    let may_share = wanted.transform.has_nextjs_lifetime && image::is_anonymous(original);
    let optimizer = optimizer_request(original, wanted, may_share);
    if let Some(request) = optimizer.as_ref().filter(|_| may_share)
        && let Some(found) = image::fresh_copy(world, request, account).await
        && is_image(found.head())
    {
        *handler = Handler::ImageOptimizer;
        return Ok(Ok(viewer::respond(world, request, found, true, account)));
    }
    let mut own =
        match image::fetch(world, original, wanted.transform, wanted.detail, account).await {
            Err(CacheError::Failed(Failure::Image(failure))) => Err(failure),
            result => Ok(result?),
        };
    let Some(mut request) = optimizer else { return Ok(own) };
    let optimized = match &mut own {
        Err(_) if may_share && let Some(tags) = shared_source_tags(world, original).await => {
            request.headers.metadata.source_tags = Some(Arc::new(tags));
            shared(world, &request, account).await
        }
        Err(_) => private(world, &request, account).await,
        // An original that is not shared arrives in place of the failure.
        Ok(response) => {
            let is_result = image::original_bytes(response.headers.unpacked()).is_some();
            if response.status != StatusCode::OK || is_result {
                return Ok(own);
            }
            private(world, &request, account).await
        }
    };
    let Some(response) = optimized else { return Ok(own) };
    *handler = Handler::ImageOptimizer;
    Ok(Ok(response))
}

/// Notes that the viewer gets the original, since a size has met `failure`.
pub(super) fn note_original(
    world: &World,
    request: &CacheRequest,
    failure: ImageFailure,
    account: &mut Account,
) -> Handler {
    account.detail = Some(failure.as_str());
    if failure == ImageFailure::Unchanged {
        return Handler::Cache;
    }
    world.fills.images.counts.add(&request.resolved.distribution.name, |it| it.fallbacks += 1);
    Handler::ImageFallback
}

/// The viewer has only passed the guards of the source, so the optimizer's behavior must have none.
fn optimizer_request(
    source: &CacheRequest,
    wanted: &ImageLookup,
    may_share: bool,
) -> Option<Box<CacheRequest>> {
    let Resolved { distribution, stored_url, .. } = &source.resolved;
    let url = Attributes { path: wanted.optimizer_url.clone()?, ..Attributes::clone(stored_url) };
    let resolved = Resolved::of(distribution.clone(), Arc::new(url));
    if has_guard(resolved.behavior()) || resolved.behavior().fixed_response.is_some() {
        return None;
    }
    // Every purge of the source covers it.
    let urls = [stored_url].into_iter().chain(source.resolved.other_urls());
    let resolved = resolved.with_other_urls(urls.map(|it| it.path.clone()));
    let mut headers = source.headers.clone();
    // The key does not depend on the tags, which only a fetch needs.
    headers.metadata.source_tags = may_share.then(|| Arc::new(HeaderValue::from_static("")));
    let key = resolved.key(&headers);
    Some(Box::new(CacheRequest { resolved, key, headers, may_pass: false, ..source.clone() }))
}

/// The tags of `source`, if all viewers get the same one, and may for hours. The optimizer calls its
/// results public in any case, and leaves out the tags by which they would be purged.
async fn shared_source_tags(world: &Arc<World>, source: &CacheRequest) -> Option<HeaderValue> {
    let request = CacheRequest { may_pass: false, ..source.clone() };
    let mut account = Account::open(world.host.now(), request.tier, request.method.clone());
    let found = viewer::fetch(world, &request, false, &mut account).await.ok()?;
    let Head { status, headers, .. } = found.head();
    let is_shared = *status == StatusCode::OK
        && !caching::demands_revalidation(headers, &source.resolved.behavior().cache_policy)
        && (found.is_shared() || image::lacks_only_a_lifetime(&request, found.head()));
    caching::tag_list(&source.resolved.requested_url.host, headers).ok().filter(|_| is_shared)
}

/// `None` unless the origin has an optimizer that takes the image.
async fn shared(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Response> {
    let found = viewer::fetch(world, request, false, account).await.ok();
    let found = found.filter(|it| is_image(it.head()))?;
    Some(viewer::respond(world, request, found, true, account))
}

/// The same on the pass path.
async fn private(
    world: &Arc<World>,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Response> {
    let mut answer = pass::for_viewer(world, request, &mut pass::outgoing(request)).await.ok()?;
    (is_image(&answer.head) || answer.head.status == StatusCode::NOT_MODIFIED).then_some(())?;
    image::forbid_storing(&mut answer.head.headers);
    answer.head.headers.insert(CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    Some(passed::to_viewer(world, request, *answer, account))
}

/// An origin without an optimizer may answer with a page.
fn is_image(head: &Head) -> bool {
    let media_type = head.headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    head.status == StatusCode::OK
        && media_type.starts_with(b"image/")
        && !media_type.contains(&b',')
}
