//! Turns the response with an image into that with one of its sizes.

mod download;
mod recipe;

use std::sync::Arc;

use bytes::Bytes;
use http::header::{
    CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, EXPIRES, IF_NONE_MATCH,
};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::image::{Format, ImageFailure, Transform};
use model::limits::images::FILE_BYTES_MAX;
use ports::Body;

use crate::cache_request::CacheRequest;
use crate::lineage::Lineage;
use crate::upstream::UpstreamResponse;
use crate::world::World;

use recipe::Job;

const ORIGINAL_BYTES: HeaderName = HeaderName::from_static("shoal-original-bytes");
/// What a result does not inherit, besides digests. It keeps `Last-Modified`, by which caches guess
/// its lifetime.
static OF_THE_ORIGINAL: [HeaderName; 3] = [CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE];

/// The size of the original, if `response` is a result.
pub fn original_bytes(response: &HeaderMap) -> Option<u64> {
    response.get(ORIGINAL_BYTES)?.to_str().ok()?.parse().ok().filter(|it| *it <= FILE_BYTES_MAX)
}

/// Keeps all caches from storing an original that stands in for a size.
pub fn forbid_storing(response: &mut HeaderMap) {
    response.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response.remove(EXPIRES);
    response.remove("cdn-cache-control");
    response.remove("surrogate-control");
}

/// Gives a 200 the size and format of `transform`. Only with a `lineage` is the work shared; without
/// one, `response` can still be sent after a failure.
///
/// The `ETag` has two hashes. That of the original and the transform confirms a copy without any
/// computation. That of the result makes it strong, since CPUs may round differently.
pub(crate) async fn apply(
    world: &Arc<World>,
    request: &CacheRequest,
    transform: Transform,
    response: &mut UpstreamResponse,
    lineage: Option<Lineage>,
) -> Result<(), ImageFailure> {
    let headers = &response.head.headers;
    if caching::forbids_transform(headers) || !policy::image::may_be_supported(headers) {
        return Err(ImageFailure::Unchanged);
    }
    let mut job = Job::read(world, request, transform, response).await?;
    let original_bytes = job.bytes;
    let prefix = policy::image::tag_prefix(&job.key);
    let known = request.headers.get(IF_NONE_MATCH);
    if let Some(etag) = known.filter(|it| it.as_bytes().starts_with(prefix.as_bytes())) {
        response.head.status = StatusCode::NOT_MODIFIED;
        replace_body(response, original_bytes, etag.clone(), Body::Empty);
        return Ok(());
    }
    let original = std::mem::replace(&mut response.body, Body::Empty);
    let result = match lineage {
        Some(lineage) => {
            drop(original);
            job.shared_result(world, request, lineage).await?
        }
        None => match job.own_result(world, request).await {
            Ok(result) => result,
            Err(failure) => {
                response.body = original.holding(job.work, |_, _| {});
                return Err(failure);
            }
        },
    };
    let result = choose_file(result, transform);
    let media_type = Format::of(&result).map_or("application/octet-stream", Format::media_type);
    let etag = format!("{prefix}{}\"", &blake3::hash(&result).to_hex()[..16]);
    let etag = HeaderValue::try_from(etag).expect("hashes are printable");
    let length = result.len();
    replace_body(response, original_bytes, etag, Body::from_bytes(result));
    response.head.headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response.head.headers.insert(CONTENT_LENGTH, length.into());
    Ok(())
}

/// A worker's WebP may be followed by a smaller file, which is for viewers who do not demand WebP.
fn choose_file(mut result: Bytes, transform: Transform) -> Bytes {
    let webp_bytes = match result.first_chunk::<8>() {
        Some([b'R', b'I', b'F', b'F', length @ ..]) => u32::from_le_bytes(*length) as usize + 8,
        _ => return result,
    };
    let smaller = result.split_off(webp_bytes.min(result.len()));
    if transform.demands_format || smaller.is_empty() { result } else { smaller }
}

fn replace_body(
    response: &mut UpstreamResponse,
    original_bytes: u64,
    etag: HeaderValue,
    body: Body,
) {
    let headers = &mut response.head.headers;
    OF_THE_ORIGINAL
        .iter()
        .chain(&caching::DIGEST_FIELDS)
        .for_each(|name| drop(headers.remove(name)));
    headers.insert(ORIGINAL_BYTES, original_bytes.into());
    headers.insert(ETAG, etag);
    response.body_bytes = body.bytes();
    response.body = body;
}
