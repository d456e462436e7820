//! Whether a viewer may have an error page or a fallback page: only if it would get that page at
//! its own URL, as far as authentication and signatures go.

use std::mem;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use policy::NoAccess;

use super::{Context, Flow};
use crate::access::signed;
use crate::decision::Decision;
use crate::refusal::Refusal;
use crate::request::{SentUrl, ViewerRequest};
use crate::subrequest::Parent;
use crate::{Edge, rules};

/// Needs the I/O of the page's rules for authentication.
pub(super) fn check<'a>(cx: &'a mut Context<'_>) -> BoxFuture<'a, Flow> {
    let check = async move {
        let Some(parent) = cx.parent else { return Flow::Continue(()) };
        if let Some(original) = &parent.original
            && !opens(cx.edge, original, cx.request).await
        {
            return Flow::Break(Decision::Refuse(Refusal::NoAccess(NoAccess::AccessDenied)));
        }
        // From here on the guards are checked, and a purge of the viewer's URL covers the page,
        // unless that is about an outage.
        if parent.page.as_deref().is_none_or(|(_, status)| !status.is_server_error()) {
            let page = cx.request.resolved.clone();
            cx.request.resolved = page.rewritten_from(&parent.resolved.unsigned());
        }
        Flow::Continue(())
    };
    check.boxed()
}

/// Whether what the viewer has sent opens `page`.
async fn opens(edge: &Arc<Edge>, original: &Parent, page: &mut ViewerRequest) -> bool {
    let Some(viewer) = original.viewer else { return false };
    // The query may have a signed policy that covers the page too.
    let query = original.url.target.split_once('?').map_or("", |(_, query)| query);
    let target = format!("{}?{query}", page.resolved.requested_url.path.without_query());
    page.sent = SentUrl { target, ..original.url.clone() };
    let own = mem::replace(&mut page.headers, original.headers.clone());
    let is_signed = signed::is_admitted(edge, page, viewer);
    page.handshake.clone_from(&original.handshake);
    let is_open = is_signed && rules::is_authenticated(edge, page, viewer).await;
    page.headers = own;
    page.sent = SentUrl::default();
    is_open
}
