//! Finds out whether a cookie makes a difference to a response that does not say so.
//!
//! Such a response goes only to its own viewer, and the node that asked the origin keeps a hash of
//! it. When a second viewer comes, `obtain::cookies` fetches it without credentials. Only that
//! response is ever stored, and only if it is the same.

use bytes::Bytes;
use caching::Unstorable;
use futures_channel::oneshot;
use futures_util::{FutureExt, StreamExt, stream};
use http::header::{AUTHORIZATION, COOKIE, ORIGIN};
use http::{HeaderMap, StatusCode};
use model::CacheKey;
use model::limits::COOKIE_COMPARISON_MEMORY;
use model::object::Head;
use model::policy::ShareDespiteCookie;
use ports::{BodyStream, Chunk};

use crate::cache::{keep, lookup};
use crate::cache_request::CacheRequest;
use crate::fetch::compare::content_headers;
use crate::world::World;
use crate::world::cookies::{Content, CookieComparison, Expected, Sample};

/// A body up to this size is read at once. A larger one arrives at its viewer's speed, so it is
/// known by its validator and length if it has them.
const READ_AHEAD_BYTES: u64 = 128 * 1024;

/// A hash that tells one viewer from another.
pub(crate) fn viewer(request: &CacheRequest) -> CacheKey {
    caching::variant_key(&request.key, &[COOKIE], &request.headers)
}

/// Whether only the request's cookie keeps a response from being stored, and a copy would be of use.
pub fn is_comparable(request: &CacheRequest, head: &Head) -> bool {
    let behavior = request.behavior();
    behavior.cache_policy.share_despite_cookie != ShareDespiteCookie::IfTtl
        && request.terms(head) == Err(Unstorable::Cookie)
        && !policy::beyond_the_key(behavior, &request.headers).contains_key(AUTHORIZATION)
        && is_useful(request, head)
}

/// Whether a response to a request without credentials could answer those with a cookie.
fn is_useful(request: &CacheRequest, head: &Head) -> bool {
    let vary = caching::vary(&head.headers).into_fields();
    matches!(head.status, StatusCode::OK | StatusCode::PARTIAL_CONTENT)
        && !vary.contains(&COOKIE)
        && request.anonymous_terms(head).is_ok_and(|it| !it.no_cache && !it.lifetime.is_zero())
}

/// The key under which requests like this one look for a comparable response with `head`.
pub(super) fn variant(world: &World, request: &CacheRequest, head: &Head) -> CacheKey {
    let mut fields = caching::vary(&head.headers).into_fields();
    if request.shared().selecting().contains(&ORIGIN) && !fields.contains(&ORIGIN) {
        fields.push(ORIGIN);
        fields.sort_by(|one, other| one.as_str().cmp(other.as_str()));
    }
    if !fields.is_empty() && world.store.find(&request.key).is_none() {
        keep::signpost(world, request, fields);
    }
    lookup::find(world, request).key
}

/// Lets the next viewer compare the origin's response under `key`. Returns its `body`.
pub(super) fn sample(
    world: &World,
    request: &CacheRequest,
    key: CacheKey,
    (head, body_bytes): (&Head, Option<u64>),
    body: BodyStream,
) -> BodyStream {
    let is_part = head.status == StatusCode::PARTIAL_CONTENT;
    let length = match is_part {
        true => caching::part(&head.headers, body_bytes).map(|part| part.length),
        false => body_bytes.filter(|bytes| *bytes > READ_AHEAD_BYTES),
    };
    let version = length.and_then(|length| version(&head.headers, length));
    let (sender, content) = oneshot::channel();
    let due = CookieComparison::Due(Sample { viewer: viewer(request), content: content.shared() });
    if is_part && version.is_none() || !note(world, key, due) {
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
pub(super) fn note(world: &World, key: CacheKey, comparison: CookieComparison) -> bool {
    let now = world.host.now();
    let marks = &mut world.fills.shard(&key).cookies;
    let is_open = matches!(
        marks.get(&key, now),
        None | Some(CookieComparison::Due(_) | CookieComparison::Same)
    );
    if is_open {
        marks.set(key, comparison, now.plus(COOKIE_COMPARISON_MEMORY));
    }
    is_open
}

/// Whether the `head` of a response without credentials is the expected one.
pub(super) fn has_head(expected: &Expected, request: &CacheRequest, head: &Head) -> bool {
    let length = caching::stated_length(&head.headers);
    let is_same = match expected.content {
        None => true,
        Some(Content::Whole(headers, _)) => headers == content_headers(&head.headers),
        known @ Some(Content::Version(_)) => {
            known == length.and_then(|length| version(&head.headers, length))
        }
    };
    // A failing origin says nothing about cookies.
    let has_failed = head.status.is_server_error() || head.status == StatusCode::TOO_MANY_REQUESTS;
    !has_failed && expected.check(is_same && is_useful(request, head))
}

/// The same for its body.
pub(super) fn has_body(expected: &Expected, blocks: &[Bytes]) -> bool {
    let Some(Content::Whole(_, body)) = expected.content else { return true };
    let mut hasher = blake3::Hasher::new();
    for block in blocks {
        hasher.update(block);
    }
    expected.check(hasher.finalize() == body)
}

fn version(response: &HeaderMap, length: u64) -> Option<Content> {
    caching::version(&content_headers(response), response, length).map(Content::Version)
}

/// `body`, whose content goes to `sender` at its end. A small one is read before its first byte is
/// passed on, since its viewer may leave after the head.
fn hashed(
    body: BodyStream,
    (headers, length): (CacheKey, Option<u64>),
    sender: oneshot::Sender<Content>,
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
            _ = sender.send(Content::Whole(headers, hasher.finalize()));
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
    sender: oneshot::Sender<Content>,
}

/// The same body, once `length` bytes of it have arrived, or it has broken off.
async fn read_ahead(mut body: BodyStream, length: u64) -> BodyStream {
    let mut pieces = Vec::new();
    let mut left = length;
    while let Some(piece) = body.next().await {
        left = match &piece {
            Ok(Chunk::Data(data)) => left.saturating_sub(data.len() as u64),
            Ok(Chunk::Trailers(_)) | Err(_) => 0,
        };
        pieces.push(piece);
        if left == 0 {
            break;
        }
    }
    stream::iter(pieces).chain(body).boxed()
}
