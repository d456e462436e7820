//! Turns the response with an image into that with one of its sizes.

mod recipe;

use std::mem;
use std::sync::Arc;

use http::header::{
    CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, IF_NONE_MATCH, LAST_MODIFIED,
};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::image::{Format, ImageFailure};
use model::limits::images::FILE_BYTES_MAX;
use ports::Body;

use crate::cache_request::CacheRequest;
use crate::lineage::Lineage;
use crate::upstream::UpstreamResponse;
use crate::world::World;

use recipe::Job;

const ORIGINAL_BYTES: HeaderName = HeaderName::from_static("shoal-original-bytes");
/// What a result does not inherit. Without a date, `If-Range` cannot confuse a result with its original.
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

/// The size of the original, if `response` is a result.
pub(crate) fn original_bytes(response: &HeaderMap) -> Option<u64> {
    response.get(ORIGINAL_BYTES)?.to_str().ok()?.parse().ok().filter(|it| *it <= FILE_BYTES_MAX)
}

/// Gives the `response` the size and format that `request` asks for.
///
/// The `ETag` has two hashes. That of the original and the transform confirms a copy without any
/// computation. That of the result makes it strong, since CPUs may round differently.
pub(crate) async fn apply(
    world: &Arc<World>,
    request: &CacheRequest,
    mut response: Box<UpstreamResponse>,
    lineage: Lineage,
) -> Result<Box<UpstreamResponse>, ImageFailure> {
    let transform = request.headers.metadata.image.ok_or(ImageFailure::Unchanged)?;
    let body = mem::replace(&mut response.body, Body::Empty);
    let headers = &mut response.head.headers;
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
        response.head.status = StatusCode::NOT_MODIFIED;
        response.body_bytes = Some(0);
        return Ok(response);
    }
    let result = job.result(world, request, lineage).await?;
    let format = Format::of(&result).ok_or(ImageFailure::Damaged)?;
    let etag = format!("{prefix}{}\"", &blake3::hash(&result).to_hex()[..16]);
    headers.insert(ETAG, HeaderValue::try_from(etag).expect("hashes are printable"));
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(format.media_type()));
    headers.insert(CONTENT_LENGTH, result.len().into());
    response.body_bytes = Some(result.len() as u64);
    response.body = Body::from_bytes(result);
    Ok(response)
}
