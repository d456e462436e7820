//! Fetches a response once without a viewer's own headers, and stores it for all values of them if
//! its content equals the candidate's that [`crate::fetch::compare`] has noted.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use http::header::ORIGIN;
use http::{HeaderName, Method};
use model::CacheKey;
use model::fields::stored;
use model::limits::{HIT_FOR_MISS, OBJECT_BYTES_MAX};
use ports::{Account, BodyStream, CachedResponse, Chunk, Entry, Selectors};

use crate::cache::keep;
use crate::cache::lookup::Found;
use crate::cache_request::CacheRequest;
use crate::fetch::compare::{bare, content_headers};
use crate::limits::comparisons;
use crate::obtain;
use crate::world::World;
use crate::world::fills::{Candidate, Comparison};

/// Starts or joins the comparison after which a copy may answer `request`, for which none was
/// `found`.
pub(crate) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    found: &Found,
) -> Option<BoxFuture<'static, ()>> {
    let Some(Entry::Varies(Selectors { fields, .. })) = found.signpost.as_deref() else {
        return None;
    };
    if found.copy.is_some() || request.directives().no_cache {
        return None;
    }
    let (now, mut shard) = (world.host.now(), world.fills.shard(&request.key));
    let (candidate, running) = match shard.comparisons.get(&request.key, now)?.clone() {
        Comparison::Due(candidate) => (candidate, None),
        Comparison::Running(candidate, running) => (candidate, Some(running)),
        Comparison::Different => return None,
    };
    let bare = bare(request, fields, &candidate.names);
    // Another name is like another value: each would otherwise get a copy of its own.
    let is_new = |name: &HeaderName| !fields.contains(name) && name != ORIGIN;
    let has_new_name = || request.shared().selecting().iter().any(is_new);
    let is_third = ![candidate.key, candidate.bare_key].contains(&found.key)
        || candidate.names != [stored::CONTEXT] && has_new_name();
    if !is_third || bare.variant_by(fields, &bare.headers) != candidate.bare_key {
        return None;
    }
    if let Some(running) = running {
        return Some(running.boxed());
    }
    let running = compare(world.clone(), bare, candidate.clone()).shared();
    let comparison = Comparison::Running(candidate, running.clone());
    shard.comparisons.set(request.key, comparison, now.plus(HIT_FOR_MISS));
    drop(shard);
    world.host.spawn(running.clone().boxed());
    Some(running.boxed())
}

/// With a named type, since the steps of a fetch lead here.
fn compare(
    world: Arc<World>,
    bare: CacheRequest,
    candidate: Arc<Candidate>,
) -> BoxFuture<'static, ()> {
    let compare = async move {
        let is_shared = share_if_same(&world, &bare, &candidate).await.is_some();
        let (now, comparisons) = (world.host.now(), &mut world.fills.shard(&bare.key).comparisons);
        let until = if is_shared { now } else { now.plus(HIT_FOR_MISS) };
        comparisons.set(bare.key, Comparison::Different, until);
    };
    compare.boxed()
}

/// Fetches the `bare` copy, and stores it for all values if it equals the candidate.
async fn share_if_same(
    world: &Arc<World>,
    bare: &CacheRequest,
    candidate: &Candidate,
) -> Option<()> {
    if comparisons::is_directory_refused(world, bare) {
        return None;
    }
    let permit = comparisons::permit(world, bare, comparisons::VIEWER_WAIT).await?;
    let mut account = Account::open(world.host.now(), bare.tier, Method::GET);
    let representation = obtain::find_or_fetch(world, bare, &mut account).await.ok()?;
    permit.answered(representation.head().status);
    if !representation.is_shared() {
        return None;
    }
    read_to_end(representation.into_body(world).into_stream()).await;
    if let Some(reader) = candidate.fill.upgrade().and_then(|fill| fill.join()) {
        read_to_end(reader.boxed()).await;
    }
    let (own, entry) = (world.store.find(&candidate.key)?, world.store.find(&candidate.bare_key)?);
    if content(&own)? != content(&entry)? {
        return None;
    }
    let mut head = entry.copy()?.object.head.unpacked();
    let mut implicit = caching::implicit_vary(&head.headers);
    implicit.retain(|name| !candidate.names.contains(name));
    stored::set_implicit_vary(&mut head.headers, &implicit);
    let CachedResponse { object, terms, born_at, .. } = entry.copy()?;
    let shared = entry.under(&head, object.tags.clone(), *terms, *born_at);
    keep::or_drop(world, bare, bare.variant(&head), shared);
    let fields = caching::selectors(&head.headers).into_fields();
    if !fields.is_empty() {
        keep::signpost(world, bare, fields);
    }
    Some(())
}

/// Waits until a body has arrived, or is too large to be stored.
pub(super) async fn read_to_end(mut body: BodyStream) {
    let mut bytes = 0;
    while bytes <= OBJECT_BYTES_MAX
        && let Some(Ok(Chunk::Data(data))) = body.next().await
    {
        bytes += data.len() as u64;
    }
}

/// A hash of the content. That of a large object is known by its version.
fn content(entry: &Entry) -> Option<blake3::Hash> {
    let object = &entry.copy()?.object;
    let headers = object.head.headers.unpack();
    let mut hasher = blake3::Hasher::new();
    hasher.update(object.head.status.as_str().as_bytes());
    hasher.update(content_headers(&headers).as_bytes());
    if let Entry::Manifest(_) = entry {
        hasher
            .update(caching::version(&CacheKey::of(&[]), &headers, object.body_bytes)?.as_bytes());
    }
    for piece in object.body().iter() {
        hasher.update(piece);
    }
    Some(hasher.finalize())
}
