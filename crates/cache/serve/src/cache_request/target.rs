//! A request for the target of a followed redirect. It has the URL and the purges of the viewer's
//! request, a key of its own, and no credentials.

use std::sync::Arc;

use http::{HeaderName, HeaderValue};
use model::RequestHeaders;
use model::redirect::{Accepts, Location, RedirectTarget};

use super::CacheRequest;

/// Tiers continue the viewer's trace. The target does not get it.
const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

impl CacheRequest {
    /// What it fetches in place of the origin's response.
    #[inline]
    pub(crate) fn target(&self) -> Option<&RedirectTarget> {
        self.headers.metadata.redirect_target.as_deref()
    }

    /// The request for `location`, to which a redirect with this list of `tags` has led this one.
    pub(crate) fn redirected(self: &Arc<Self>, location: Location, tags: HeaderValue) -> Self {
        let mut headers = RequestHeaders::from(caching::redirect::for_target(&self.headers));
        headers.extend(self.headers.get(TRACEPARENT).map(|it| (TRACEPARENT, it.clone())));
        headers.metadata.source_tags = Some(Arc::new(tags));
        headers.metadata.request_id.clone_from(&self.headers.metadata.request_id);
        let request = CacheRequest {
            headers,
            redirected_from: Some(self.clone()),
            dictionary: None,
            ..CacheRequest::clone(self)
        };
        request.with_target(location, Accepts::Any)
    }

    /// The same request for `location`.
    pub(crate) fn with_target(mut self, location: Location, accepts: Accepts) -> CacheRequest {
        let target = RedirectTarget { location, accepts };
        self.headers.metadata.redirect_target = Some(Arc::new(target));
        CacheRequest { key: self.resolved.key(&self.headers), ..self }
    }
}
