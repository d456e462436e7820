//! What a node knows about whether credentials or a viewer's own headers change a response.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Shared};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use model::CacheKey;
use ports::Entry;

/// What may make no difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Subject {
    /// A cookie or `Authorization`, which keeps one variant from being stored.
    Credentials,
    /// Headers that the origin does not name in `Vary`, which give each value a copy of its own.
    Headers,
}

/// How far a comparison is, on the node that asks the origin.
#[derive(Clone)]
pub(crate) enum Comparison {
    /// One viewer has got a response, and the next one starts it.
    Due(Arc<Sample>),
    /// It is in progress; without a sample if it refreshes a copy.
    Running(Option<Arc<Sample>>, Shared<BoxFuture<'static, ()>>),
    /// The stored copy is the same with credentials, so it is refreshed without.
    Same,
    Different,
}

/// One viewer's response.
pub(crate) struct Sample {
    /// A hash of the credentials, or the key of the copy for the headers.
    pub(crate) viewer: CacheKey,
    /// The headers to leave out.
    pub(crate) names: Vec<HeaderName>,
    /// The key of the copy without them.
    pub(crate) anonymous_key: CacheKey,
    /// The member of a pool that has sent it. Others may have another `ETag`.
    pub(crate) pool_member: Option<u64>,
    /// What its request has accepted. Another coding would look like other content.
    pub(crate) accept_encoding: Option<HeaderValue>,
    /// For how long a difference is remembered.
    pub(crate) memory: Duration,
    /// `None` if its body breaks off.
    pub(crate) digest: Shared<BoxFuture<'static, Option<Digest>>>,
}

/// What tells one response from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Digest {
    /// A hash of the headers about the content, and one of the body.
    Whole(CacheKey, blake3::Hash),
    /// A hash of these headers with the validator and the length of a large body.
    Version(CacheKey),
}

impl Digest {
    pub(crate) fn of_version(response: &HeaderMap, length: u64) -> Option<Digest> {
        caching::version(&content_headers(response), response, length).map(Digest::Version)
    }

    /// That of a stored 200.
    pub(crate) fn of_entry(entry: &Entry) -> Option<Digest> {
        let object = &entry.copy().filter(|it| it.object.head.status == StatusCode::OK)?.object;
        let headers = object.head.headers.unpack();
        match entry {
            Entry::Manifest(_) => Digest::of_version(&headers, object.body_bytes),
            _ => Some(Digest::Whole(content_headers(&headers), hash(&object.body()))),
        }
    }
}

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

/// A hash of the headers that belong to the content of a response.
pub(crate) fn content_headers(response: &HeaderMap) -> CacheKey {
    caching::variant_key(&CacheKey::of(&[]), &OF_THE_CONTENT, response)
}

fn hash(body: &[Bytes]) -> blake3::Hash {
    body.iter().fold(&mut blake3::Hasher::new(), |hasher, piece| hasher.update(piece)).finalize()
}

/// What a fill without credentials must get to be stored.
#[derive(Debug)]
pub(crate) struct Expected {
    /// `None` if it refreshes a copy that was compared before: then any 200 will do.
    pub(crate) digest: Option<Digest>,
    differs: AtomicBool,
}

impl Expected {
    pub(crate) fn new(digest: Option<Digest>) -> Arc<Expected> {
        Arc::new(Expected { digest, differs: AtomicBool::new(false) })
    }

    pub(crate) fn is_refresh(&self) -> bool {
        self.digest.is_none()
    }

    /// Whether the result is only known at the end of the body.
    pub(crate) fn needs_body(&self) -> bool {
        matches!(self.digest, Some(Digest::Whole(..)))
    }

    pub(crate) fn has_body(&self, body: &[Bytes]) -> bool {
        self.check(!matches!(self.digest, Some(Digest::Whole(_, own)) if own != hash(body)))
    }

    /// Notes the result of one check, and returns it.
    pub(crate) fn check(&self, is_same: bool) -> bool {
        self.differs.fetch_or(!is_same, Ordering::Relaxed);
        is_same
    }

    /// Whether a check has failed.
    pub(crate) fn differs(&self) -> bool {
        self.differs.load(Ordering::Relaxed)
    }
}
