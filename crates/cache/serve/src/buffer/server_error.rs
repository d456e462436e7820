//! A fetch that ended in a 5xx, as its waiters see it. They must not all ask the failing origin.
//!
//! Equal requests without credentials get the error page. The others may start one more fetch for
//! every ten waiters, since the error may be about the one request that was sent. Each waiter is
//! counted at one node only, so that bound holds for all tiers together.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use http::HeaderName;
use model::CacheKey;
use model::limits::origins::WAITERS_PER_RETRY;
use model::object::Head;

use crate::cache_request::CacheRequest;

/// What the waiters of a fetch need to know of its 5xx.
#[derive(Debug)]
pub(crate) struct ServerError {
    vary: Vec<HeaderName>,
    /// The fingerprint of the requests that get the page, if any do.
    shared_with: Option<CacheKey>,
    retries: AtomicUsize,
}

impl ServerError {
    /// The error with `head` that `request` got, while so many `waiters` shared its fetch.
    pub(crate) fn new(request: &CacheRequest, head: &Head, waiters: usize) -> Arc<ServerError> {
        let vary = caching::vary(&head.headers).into_fields();
        let is_shareable =
            caching::is_shareable_error(&head.headers, &request.behavior().cache_policy);
        let shared_with = request.shared().fingerprint(&vary).filter(|_| is_shareable);
        let retries = AtomicUsize::new(waiters / WAITERS_PER_RETRY);
        Arc::new(ServerError { vary, shared_with, retries })
    }

    /// Whether `request` gets the error page.
    pub(crate) fn is_shared_with(&self, request: &CacheRequest) -> bool {
        self.shared_with.is_some() && self.shared_with == request.shared().fingerprint(&self.vary)
    }

    /// Counts one more fetch of the waiters, and returns whether they may start it.
    pub(crate) fn take_retry(&self) -> bool {
        let less = |left: usize| left.checked_sub(1);
        self.retries.try_update(Ordering::Relaxed, Ordering::Relaxed, less).is_ok()
    }
}
