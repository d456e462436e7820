//! Takes a sample of an origin's response that may not depend on its viewer's credentials or headers.
//! When a second viewer comes, `obtain::compare` fetches it without them.

use std::sync::Arc;
use std::time::Duration;

use caching::confirm::is_file;
use caching::{Obstacles, Terms, Unstorable};
use futures_channel::oneshot;
use futures_util::{FutureExt, StreamExt, stream};
use http::header::{ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, CACHE_CONTROL, COOKIE, ORIGIN};
use http::{HeaderName, Method, StatusCode};
use model::CacheKey;
use model::fields::stored::{self, CONTEXT};
use model::limits::{COOKIE_COMPARISON_MEMORY, HIT_FOR_MISS, OBJECT_BYTES_MAX, SLICED_BYTES_MIN};
use model::object::Head;
use model::policy::ShareDespiteCookie;
use ports::{BodyStream, Chunk};
use wire::exchange::Mode;

use crate::buffer::reader::discard;
use crate::buffer::{FillBuffer, FillHead};
use crate::cache::{keep, lookup};
use crate::cache_request::{CacheRequest, Purpose};
use crate::world::World;
use crate::world::comparison::{Comparison, Digest, Expected, Sample, Subject, content_headers};

/// A body up to this size is read at once. A larger one arrives at its viewer's speed, so it is
/// known by its `ETag` and length if it has them, unless it is a page.
pub(super) const READ_AHEAD_BYTES: u64 = 128 * 1024;
/// A difference is remembered for at most so many lifetimes of the response. It may have changed
/// between the two requests, as a live playlist does.
const DIFFERENCE_LIFETIMES: u32 = 10;

/// A hash that tells one viewer from another.
pub(crate) fn viewer(request: &CacheRequest) -> CacheKey {
    caching::variant_key(&request.key, &[AUTHORIZATION, COOKIE], &request.headers)
}

/// Whether only the request's credentials keep a response from being stored, and a copy would be of
/// use.
pub fn is_comparable(request: &CacheRequest, head: &Head) -> bool {
    memory(request, head).is_some()
}

/// If so, for how long it is remembered that they make a difference.
pub(super) fn memory(request: &CacheRequest, head: &Head) -> Option<Duration> {
    let storability = request.storability(head.status, &head.headers);
    let own = request.obstacles();
    let is_compared = match storability.terms(|| own) {
        Err(Unstorable::Authorization) => true,
        Err(Unstorable::Cookie) => {
            request.behavior().cache_policy.share_despite_cookie != ShareDespiteCookie::IfTtl
        }
        Ok(_) | Err(_) => false,
    };
    let vary = caching::vary(&head.headers).into_fields();
    let is_selected =
        own.cookie && vary.contains(&COOKIE) || own.authorization && vary.contains(&AUTHORIZATION);
    // The copy would not answer a request with a header of its own.
    let is_selected = is_selected || storability.is_guessed && !request.takes_compared(&vary);
    let terms = storability.terms(|| Obstacles { cookie: false, authorization: false, ..own });
    let lifetime = useful_lifetime(head, terms).filter(|_| is_compared && !is_selected)?;
    Some(COOKIE_COMPARISON_MEMORY.min(lifetime.saturating_mul(DIFFERENCE_LIFETIMES)))
}

/// For how long a response with these `terms` would answer other requests, unless that is never.
fn useful_lifetime(head: &Head, terms: Result<Terms, Unstorable>) -> Option<Duration> {
    let is_content = matches!(head.status, StatusCode::OK | StatusCode::PARTIAL_CONTENT);
    let terms = terms.ok().filter(|it| is_content && !it.no_cache && !it.lifetime.is_zero())?;
    Some(terms.lifetime)
}

/// The key under which requests like this one look for a comparable response with `head`.
pub(super) fn variant(world: &World, request: &CacheRequest, head: &Head) -> CacheKey {
    let mut fields = caching::vary(&head.headers).into_fields();
    fields.extend(request.shared().selecting().into_iter().find(|name| name == ORIGIN));
    fields.extend(caching::implicit_vary(&head.headers).into_iter().find(|name| name == ACCEPT));
    fields.sort_by(|one, other| one.as_str().cmp(other.as_str()));
    fields.dedup();
    if !fields.is_empty() && world.store.find(&request.key).is_none() {
        keep::signpost(world, request, fields);
    }
    lookup::find(world, request).key
}

/// `request` without credentials, and selecting by those of `fields` that are not among `names`.
pub(crate) fn anonymous(
    request: &CacheRequest,
    fields: &[HeaderName],
    names: &[HeaderName],
) -> CacheRequest {
    let kept = fields.iter().filter(|name| !names.contains(name)).cloned();
    let mut plain =
        request.selecting_only(&Vec::from_iter(kept.chain([ORIGIN]))).without_credentials();
    plain.headers.remove(CACHE_CONTROL);
    CacheRequest {
        purpose: Purpose::Comparison,
        mode: Mode::Collapse,
        may_pass: false,
        hedge_id: None,
        interim: None,
        method: Method::GET,
        slice: None,
        ..plain
    }
}

/// Samples the response in `fill`, which is stored under `key` for its viewer's headers. The origin
/// must call it public, unless only the context selects it: without that, the request is one that
/// any anonymous viewer sends.
pub(super) fn with_headers(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    head: &Head,
    terms: Terms,
    fill: &Arc<FillBuffer>,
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
    if names.is_empty() || is_personal || !(is_public || names == [CONTEXT]) {
        return;
    }
    let anonymous_key = request.variant_by(&fields, &anonymous(request, &fields, &names).headers);
    let fill = Arc::downgrade(fill);
    let store = world.store.clone();
    let digest = async move {
        if let Some(reader) = fill.upgrade().and_then(|fill| fill.join()) {
            discard(reader.boxed(), OBJECT_BYTES_MAX).await;
        }
        Digest::of_entry(&*store.find(&key)?)
    };
    let pool_member = stored::pool_member(&head.headers).map(|it| it.mark);
    let sample = Sample {
        viewer: request.variant_by(&fields, &request.headers),
        accept_encoding: request.headers.get(ACCEPT_ENCODING).cloned(),
        names,
        anonymous_key,
        pool_member,
        memory: HIT_FOR_MISS,
        digest: digest.boxed().shared(),
    };
    note(world, (request.key, Subject::Headers), Comparison::Due(Arc::new(sample)), terms.lifetime);
}

/// Samples a response that is not stored, and returns its `body`. Only hashes of it are kept.
pub(super) fn with_credentials(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    &FillHead { ref head, body_bytes, .. }: &FillHead,
    body: BodyStream,
) -> BodyStream {
    let is_part = head.status == StatusCode::PARTIAL_CONTENT;
    let length = match is_part {
        true => caching::part(&head.headers, body_bytes).map(|part| part.length),
        false if is_file(head.status, &head.headers) => {
            body_bytes.filter(|bytes| *bytes > READ_AHEAD_BYTES)
        }
        false => body_bytes.filter(|bytes| *bytes >= SLICED_BYTES_MIN),
    };
    let version = length.and_then(|length| Digest::of_version(&head.headers, length));
    let (sender, digest) = oneshot::channel();
    let digest = digest.map(Result::ok).boxed().shared();
    let sample = Sample {
        viewer: viewer(request),
        names: vec![CONTEXT],
        accept_encoding: request.headers.get(ACCEPT_ENCODING).cloned(),
        anonymous_key: key,
        pool_member: stored::pool_member(&head.headers).map(|it| it.mark),
        memory: memory(request, head).unwrap_or_default(),
        digest,
    };
    let due = Comparison::Due(Arc::new(sample));
    if is_part && version.is_none()
        || !note(world, (key, Subject::Credentials), due, COOKIE_COMPARISON_MEMORY)
    {
        return body;
    }
    match version {
        Some(version) => {
            _ = sender.send(version);
            body
        }
        None => hashed(body, (content_headers(&head.headers), body_bytes), sender),
    }
}

/// Notes how far the comparison under `key` is, unless one is running or has found a difference.
pub(super) fn note(
    world: &World,
    key: (CacheKey, Subject),
    new: Comparison,
    ttl: Duration,
) -> bool {
    world.fills.marks.comparisons.update(key, world.host.now(), ttl, |old| {
        matches!(old, None | Some(Comparison::Due(_) | Comparison::Same)).then_some(new)
    })
}

/// Whether the `head` of a response without credentials is the expected one.
pub(super) fn has_head(expected: &Expected, request: &CacheRequest, head: &Head) -> bool {
    let length = caching::stated_length(&head.headers);
    let is_same = match expected.digest {
        None => true,
        Some(Digest::Whole(headers, _)) => headers == content_headers(&head.headers),
        known @ Some(Digest::Version(_)) => {
            known == length.and_then(|length| Digest::of_version(&head.headers, length))
        }
    };
    // A failing origin says nothing about credentials.
    let has_failed = head.status.is_server_error() || head.status == StatusCode::TOO_MANY_REQUESTS;
    let is_useful = || {
        useful_lifetime(head, request.terms(head)).is_some()
            && !caching::vary(&head.headers).into_fields().contains(&COOKIE)
    };
    !has_failed && expected.check(is_same && is_useful())
}

/// `body`, whose digest goes to `sender` at its end. A small one is read before its first byte is
/// passed on, since its viewer may leave after the head.
fn hashed(
    body: BodyStream,
    (headers, length): (CacheKey, Option<u64>),
    sender: oneshot::Sender<Digest>,
) -> BodyStream {
    let step = move |(mut body, mut state): (BodyStream, Option<Hashing>)| async move {
        let piece = body.next().await;
        let is_whole = match (&piece, &mut state) {
            (Some(Ok(Chunk::Data(data))), Some(Hashing { hasher, .. })) => {
                length == Some(hasher.update(data).count())
            }
            (None, Some(Hashing { hasher, .. })) => length.is_none_or(|it| it == hasher.count()),
            _ => false,
        };
        if let Some(Hashing { hasher, sender }) = state.take_if(|_| is_whole) {
            _ = sender.send(Digest::Whole(headers, hasher.finalize()));
        }
        let state = state.filter(|_| !matches!(piece, Some(Err(_))));
        piece.map(|piece| (piece, (body, state)))
    };
    let hashing = Hashing { hasher: Box::default(), sender };
    let body = stream::unfold((body, Some(hashing)), step).fuse().boxed();
    match length {
        Some(length @ ..=READ_AHEAD_BYTES) => read_ahead(body, length).flatten_stream().boxed(),
        Some(_) | None => body,
    }
}

struct Hashing {
    hasher: Box<blake3::Hasher>,
    sender: oneshot::Sender<Digest>,
}

/// The same body, once it has arrived with its `length`, or has broken off.
pub(super) async fn read_ahead(mut body: BodyStream, length: u64) -> BodyStream {
    let mut pieces = Vec::new();
    let mut bytes = 0;
    loop {
        let Some(piece) = body.next().await else { return stream::iter(pieces).boxed() };
        if let Ok(Chunk::Data(data)) = &piece {
            bytes += data.len() as u64;
        }
        let is_last = piece.is_err() || bytes > length;
        pieces.push(piece);
        if is_last {
            break;
        }
    }
    stream::iter(pieces).chain(body).boxed()
}
