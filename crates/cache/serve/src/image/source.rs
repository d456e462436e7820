//! Answers the request for a size of an image from its cached original.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::header::{
    CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, IF_NONE_MATCH, LAST_MODIFIED,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use model::Tier;
use model::image::{Format, ImageFailure, Transform};
use model::limits::images::FILE_BYTES_MAX;
use ports::{Account, Body};
use wire::exchange::{Answer, AnswerHead, Failure};

use super::recipe::Job;
use crate::cache_request::{CacheBypass, CacheRequest, Consistency, Purpose};
use crate::delivery::Delivery;
use crate::lineage::Lineage;
use crate::obtain::obtain;
use crate::representation::Form;
use crate::respond;
use crate::world::World;

const ORIGINAL_BYTES: HeaderName = HeaderName::from_static("shoal-original-bytes");
/// Without a date, `If-Range` cannot confuse a result with its original.
static OF_THE_ORIGINAL: [HeaderName; 9] = [
    CONTENT_ENCODING,
    CONTENT_LENGTH,
    CONTENT_TYPE,
    LAST_MODIFIED,
    HeaderName::from_static("content-digest"),
    HeaderName::from_static("content-md5"),
    HeaderName::from_static("digest"),
    HeaderName::from_static("repr-digest"),
    HeaderName::from_static("x-goog-hash"),
];

/// The answer to `request`, and the caches that were bypassed for it. A response that is no public
/// 200 is passed on as it is.
pub fn answer(
    world: Arc<World>,
    request: CacheRequest,
) -> BoxFuture<'static, (Answer, Body, CacheBypass)> {
    let failed = |failure| (Answer::Failed(failure), Body::Empty, CacheBypass::None);
    async move { from_original(&world, &request).await.unwrap_or_else(failed) }.boxed()
}

/// The size of the original, if `response` is a result.
pub(super) fn original_bytes(response: &HeaderMap) -> Option<u64> {
    response.get(ORIGINAL_BYTES)?.to_str().ok()?.parse().ok().filter(|it| *it <= FILE_BYTES_MAX)
}

async fn from_original(
    world: &Arc<World>,
    request: &CacheRequest,
) -> Result<(Answer, Body, CacheBypass), Failure> {
    let transform = request.headers.metadata.image.ok_or(Failure::Misdirected)?;
    let original = original_request(world, request);
    let mut account = Box::new(Account::open(original.arrived_at, Tier::Shield, Method::GET));
    account.note(&original.resolved);
    let found = obtain(world, &original, &mut account).await.map_err(|it| it.failure())?;
    let bypass = match &found.form {
        Form::Filling(fill_head, reader) if reader.fill().began_at >= original.arrived_at => {
            fill_head.bypass
        }
        Form::Sliced(sliced) if sliced.is_own_fetch => {
            sliced.fill_head.as_ref().map_or(CacheBypass::None, |it| it.bypass)
        }
        _ => CacheBypass::None,
    };
    let lineage = found.lineage(&original);
    let (mut head, body) = respond::whole_to_peer(world, &original, found, &account);
    account.answered(world.host.now(), head.status);
    let mut delivery = Delivery::default();
    delivery.record_with(world.clone(), account);
    let mut body = delivery.along(body);
    if head.status == StatusCode::OK && lineage.terms.is_some() {
        body = transformed(world, request, transform, &mut head, body, lineage)
            .await
            .map_err(Failure::Image)?;
    }
    Ok((Answer::Response(head), body, bypass))
}

/// The request as a peer would send it, except that it still bypasses caches.
fn original_request(world: &World, request: &CacheRequest) -> CacheRequest {
    let mut headers = request.upward_headers();
    headers.metadata.is_background = request.is_background();
    let as_peer = CacheRequest {
        headers,
        purpose: Purpose::Peer,
        peer: None,
        method: Method::GET,
        arrived_at: world.host.now(),
        settles_for: Some(request.since),
        consistency: match request.consistency {
            // The confirmation holds for the time of the viewer's request.
            Consistency::Confirmed => Consistency::Leased,
            other => other,
        },
        hedge_id: None,
        miss_limits: None,
        ..request.clone()
    };
    as_peer.with_image(None)
}

/// The body of the result, for which it changes the original's `head`.
///
/// The `ETag` has two hashes. That of the original and the transform confirms a copy without any
/// computation. That of the result makes it strong, since CPUs may round differently.
async fn transformed(
    world: &Arc<World>,
    request: &CacheRequest,
    transform: Transform,
    head: &mut AnswerHead,
    body: Body,
    lineage: Lineage,
) -> Result<Body, ImageFailure> {
    let headers = &mut head.headers;
    if caching::forbids_transform(headers) || !policy::image::may_be_supported(headers) {
        return Err(ImageFailure::Unchanged);
    }
    let job = Job::read(world, request.site(), transform, headers, body).await?;
    OF_THE_ORIGINAL.iter().for_each(|name| drop(headers.remove(name)));
    headers.insert(ORIGINAL_BYTES, job.bytes.into());
    let prefix = format!("\"{}-", job.key);
    let known = request.headers.get(IF_NONE_MATCH);
    if let Some(etag) = known.filter(|it| it.as_bytes().starts_with(prefix.as_bytes())) {
        headers.insert(ETAG, etag.clone());
        head.status = StatusCode::NOT_MODIFIED;
        head.body_bytes = Some(0);
        return Ok(Body::Empty);
    }
    let began_at = world.host.now();
    let result = job.result(world, request, lineage).await?;
    let format = Format::of(&result).ok_or(ImageFailure::Damaged)?;
    let etag = format!("{prefix}{}\"", &blake3::hash(&result).to_hex()[..16]);
    headers.insert(ETAG, HeaderValue::try_from(etag).expect("hashes are printable"));
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(format.media_type()));
    headers.insert(CONTENT_LENGTH, result.len().into());
    head.body_bytes = Some(result.len() as u64);
    head.age += world.host.now().since(began_at);
    Ok(Body::from_bytes(result))
}
