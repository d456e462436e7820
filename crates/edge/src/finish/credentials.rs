//! Whether a viewer may have an error page or a fallback page: only if it would get that page at
//! its own URL, as far as authentication and signatures go.

use std::mem;
use std::sync::Arc;

use http::HeaderMap;
use model::Viewer;
use serve::World;

use crate::enforce::signed;
use crate::parse::SentUrl;
use crate::rules;
use crate::visit::Visit;

/// What a viewer has sent, before credentials were removed from its request.
pub(super) struct Credentials {
    viewer: Viewer,
    headers: HeaderMap,
    sent: SentUrl,
}

impl Credentials {
    /// Those of `visit`, if it may get a page that needs any.
    #[inline]
    pub(super) fn of(visit: &Visit) -> Option<Box<Credentials>> {
        let site = &visit.resolved.distribution;
        let has_pages = visit.resolved.behavior().fallback_page.is_some()
            || site.custom_error_responses.iter().any(|it| it.response_page_path.is_some());
        let has_guards =
            || site.has_restricted_behavior() || site.rules.iter().any(|it| it.auth().is_some());
        let viewer = visit.viewer.filter(|_| has_pages && has_guards())?;
        let headers = visit.headers.clone();
        Some(Box::new(Credentials { viewer, headers, sent: visit.sent.clone() }))
    }

    /// Whether they open `page`, which is this node's own request.
    pub(super) async fn open(&self, world: &Arc<World>, page: &mut Visit) -> bool {
        // The query may have a signed policy that covers the page too.
        let query = self.sent.target.split_once('?').map_or("", |(_, query)| query);
        let target = format!("{}?{query}", page.resolved.asked.path.without_query());
        page.sent = SentUrl { host: self.sent.host.clone(), target };
        let own = mem::replace(&mut page.headers, self.headers.clone());
        let is_signed = signed::is_admitted(world, page, self.viewer);
        let request = rules::request_of(page, self.viewer);
        let is_open = is_signed && rules::is_authenticated(world, request).await;
        page.headers = own;
        page.sent = SentUrl::default();
        is_open
    }
}
