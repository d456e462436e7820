//! Finds out whether a viewer's own headers make a difference to a public response.
//!
//! A response is only reused for the same values of these headers, so one with a unique value would
//! never be reused. When the first request with another value comes, the node that asked the origin
//! fetches the response once without them. If that has the same content, it serves all values.

use std::sync::{Arc, Weak};

use caching::{RequestDirectives, Terms};
use futures_util::future::{BoxFuture, Shared};
use futures_util::{FutureExt, StreamExt};
use http::header::{self, AUTHORIZATION, CACHE_CONTROL, COOKIE, ORIGIN};
use http::{HeaderName, Method, StatusCode};
use model::CacheKey;
use model::limits::{HIT_FOR_MISS, OBJECT_BYTES_MAX};
use model::object::Head;
use wire::exchange::Mode;

use crate::account::Account;
use crate::body::{BodyStream, Chunk};
use crate::cache::entry::{CachedResponse, Entry, Selectors};
use crate::cache::keep;
use crate::cache::lookup::Found;
use crate::cache_request::{Asker, CacheRequest};
use crate::fetch::fill::Fill;
use crate::obtain;
use crate::world::World;

/// Besides status and body, these make the content. Others, such as request ids, differ anyway.
static OF_THE_CONTENT: [HeaderName; 10] = [
    header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
    header::ACCESS_CONTROL_ALLOW_ORIGIN,
    header::CONTENT_DISPOSITION,
    header::CONTENT_ENCODING,
    header::CONTENT_LANGUAGE,
    header::CONTENT_LOCATION,
    header::CONTENT_TYPE,
    header::ETAG,
    header::LINK,
    header::VARY,
];

/// How far the comparison for one resource is.
#[derive(Clone)]
pub(super) enum Comparison {
    /// A copy waits for it.
    Due(Arc<Candidate>),
    /// It is in progress.
    Running(Arc<Candidate>, Shared<BoxFuture<'static, ()>>),
    /// The headers make a difference.
    Different,
}

/// A copy that was fetched with headers which may make no difference.
pub(super) struct Candidate {
    key: CacheKey,
    /// These headers.
    names: Vec<HeaderName>,
    /// The key of the copy without them.
    bare_key: CacheKey,
    fill: Weak<Fill>,
}

/// Notes a response of the origin that is arriving in `fill`, if it is worth a comparison. The
/// origin must call it public, unless only the context selects it: without that, the request is one
/// that any anonymous viewer sends.
pub(super) fn offer(
    world: &World,
    request: &CacheRequest,
    (key, head, terms): (CacheKey, &Head, Terms),
    fill: &Arc<Fill>,
) {
    let mut names = caching::implicit_vary(&head.headers);
    if names.is_empty() || head.status != StatusCode::OK || terms.no_cache {
        return;
    }
    let sent = request.shared().selecting();
    names.retain(|name| name != ORIGIN && sent.contains(name));
    let fields = caching::selectors(&head.headers).into_fields();
    let is_public = caching::is_public(&head.headers, &request.behavior().cache_policy);
    let is_personal = fields.contains(&COOKIE) || fields.contains(&AUTHORIZATION);
    if names.is_empty() || is_personal || !(is_public || names == [policy::CONTEXT]) {
        return;
    }
    let bare_key = request.variant_by(&fields, &bare(request, &fields, &names).headers);
    let due =
        Comparison::Due(Arc::new(Candidate { key, names, bare_key, fill: Arc::downgrade(fill) }));
    let (now, comparisons) = (world.host.now(), &mut world.fills.shard(&request.key).comparisons);
    if matches!(comparisons.get(&request.key, now), None | Some(Comparison::Due(_))) {
        comparisons.set(request.key, due, now.plus(terms.lifetime));
    }
}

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
    if found.copy.is_some() || RequestDirectives::of(&request.headers).no_cache {
        return None;
    }
    let (now, mut shard) = (world.host.now(), world.fills.shard(&request.key));
    let (candidate, running) = match shard.comparisons.get(&request.key, now)?.clone() {
        Comparison::Due(candidate) => (candidate, None),
        Comparison::Running(candidate, running) => (candidate, Some(running)),
        Comparison::Different => return None,
    };
    let bare = bare(request, fields, &candidate.names);
    let is_third = ![candidate.key, candidate.bare_key].contains(&found.key);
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

/// `request` without credentials, and selecting by those of `fields` that are not among `names`.
fn bare(request: &CacheRequest, fields: &[HeaderName], names: &[HeaderName]) -> CacheRequest {
    let kept = fields.iter().filter(|name| !names.contains(name)).cloned();
    let mut bare = request.selecting_only(&kept.chain([ORIGIN]).collect::<Vec<_>>());
    let headers = Arc::make_mut(&mut bare.headers);
    headers.remove(CACHE_CONTROL);
    policy::drop_credentials(request.behavior(), headers);
    CacheRequest {
        mode: Mode::Collapse,
        may_pass: false,
        hedge_id: None,
        asker: Asker::Peer,
        is_unasked: true,
        interim: None,
        asked: Method::HEAD,
        slice: None,
        ..bare
    }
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
    let mut account = Account::open(world.host.now(), bare.tier, Method::GET);
    let representation = obtain::find_or_fetch(world, bare, &mut account).await.ok()?;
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
    caching::set_implicit_vary(&mut head.headers, &implicit);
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
async fn read_to_end(mut body: BodyStream) {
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
    hasher.update(caching::variant_key(&CacheKey::of(&[]), &OF_THE_CONTENT, &headers).as_bytes());
    if let Entry::Manifest(_) = entry {
        hasher
            .update(caching::version(&CacheKey::of(&[]), &headers, object.body_bytes)?.as_bytes());
    }
    for piece in object.body().iter() {
        hasher.update(piece);
    }
    Some(hasher.finalize())
}
