//! Gives a kept file a coding that a request accepts, since the origin no longer can.

use std::sync::Arc;

use bytes::Bytes;
use caching::Coding;
use caching::slot::Accepted;
use http::header::CONTENT_ENCODING;
use model::Object;
use model::limits::CHUNK_BYTES_MAX;
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use ports::{CachedResponse, Encoders, Entry};

use crate::cache_request::CacheRequest;
use crate::race::yield_now;
use crate::world::World;

/// `entry` if `request` accepts its coding; else the same content with gzip, or without a coding.
pub(super) async fn for_request(
    world: &World,
    request: &CacheRequest,
    entry: Arc<Entry>,
) -> Option<Arc<Entry>> {
    let CachedResponse { object, terms, born_at, .. } = entry.copy()?;
    let mut head = object.head.unpacked();
    if !head.headers.contains_key(CONTENT_ENCODING) {
        return Some(entry);
    }
    let from = Coding::of(&head.headers)?;
    let accepted = Accepted::of(&request.headers);
    if accepted.has(from) {
        return Some(entry);
    }
    let to = Some(Coding::Gzip).filter(|it| accepted.has(*it));
    let encoders = world.encoders.as_deref()?;
    let mut memory = world.fills.memory.empty_permit(request.site());
    let mut body = encoders.decode(from, &object.body().concat(), DICTIONARY_BYTES_MAX).ok()?;
    if let Some(to) = to {
        memory.resize(body.len() as u64).then_some(())?;
        body = encode(encoders, &body, to).await?;
    }

    caching::add_vary(&mut head.headers);
    caching::encode_fields(&mut head.headers, Coding::Gzip);
    if to.is_none() {
        head.headers.remove(CONTENT_ENCODING);
    }
    caching::set_length(&mut head.headers, body.len() as u64);
    let pieces = body.chunks(CHUNK_BYTES_MAX).map(Bytes::copy_from_slice).collect();
    let object = Object::new(object.attributes.clone(), object.tags.clone(), &head, pieces);
    Some(Arc::new(Entry::Object(CachedResponse::new(object, *terms).born_by(*born_at))))
}

async fn encode(encoders: &dyn Encoders, content: &[u8], coding: Coding) -> Option<Vec<u8>> {
    let mut encoder = encoders.begin(coding).ok()?;
    let mut body = Vec::new();
    for piece in content.chunks(CHUNK_BYTES_MAX) {
        body.extend(encoder.push(piece).ok()?);
        yield_now().await;
    }
    body.extend(encoder.finish().ok()?);
    Some(body)
}
