//! What a node knows about whether a cookie changes the response for a URL.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_channel::oneshot;
use futures_util::future::{BoxFuture, Shared};
use model::CacheKey;

/// How far the comparison for one variant is, on the node that asks the origin.
#[derive(Clone)]
pub(crate) enum CookieComparison {
    /// One viewer has got a response, and the next one starts it.
    Due(Sample),
    /// It is in progress.
    Running(Shared<BoxFuture<'static, ()>>),
    /// The stored copy is the same with a cookie, so it is refreshed without.
    Same,
    /// The cookie makes a difference.
    Different,
}

/// A response to a request with a cookie. Only its hashes are kept.
#[derive(Clone)]
pub(crate) struct Sample {
    /// A hash of the cookies.
    pub(crate) viewer: CacheKey,
    /// Cancelled if its body breaks off.
    pub(crate) content: Shared<oneshot::Receiver<Content>>,
}

/// What tells one response from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// A hash of the headers about the content, and one of the body.
    Whole(CacheKey, blake3::Hash),
    /// A hash of these headers with the validator and the length of a large body.
    Version(CacheKey),
}

/// What a fetch without credentials must bring to be stored.
#[derive(Debug)]
pub(crate) struct Expected {
    /// `None` if it refreshes a copy that was compared before: then any 200 will do.
    pub(crate) content: Option<Content>,
    differs: AtomicBool,
}

impl Expected {
    pub(crate) fn new(content: Option<Content>) -> Arc<Expected> {
        Arc::new(Expected { content, differs: AtomicBool::new(false) })
    }

    pub(crate) fn is_refresh(&self) -> bool {
        self.content.is_none()
    }

    /// Whether the result is only known at the end of the body.
    pub(crate) fn needs_body(&self) -> bool {
        matches!(self.content, Some(Content::Whole(..)))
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
