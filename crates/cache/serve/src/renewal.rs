//! Renews the signed URL of a download that has begun: the origin decides again for its viewer.

use std::sync::Arc;

use http::Method;
use model::limits::origins::REDIRECT_HOPS_MAX;
use model::redirect::Accepts;

use crate::cache_request::CacheRequest;
use crate::origin::target;
use crate::pass;
use crate::world::World;

/// The `request` for a target with the URL to which its viewer is redirected now. `None` if that is
/// another target, whose bytes are never joined with those of this one, or if the viewer is refused.
pub(crate) async fn renewed(world: &Arc<World>, request: &CacheRequest) -> Option<CacheRequest> {
    let resource = request.target()?.location.resource();
    let first = for_redirect(request.redirected_from.as_deref()?);
    let mut head = pass::for_viewer(world, &first, &mut pass::outgoing(&first)).await.ok()?.head;
    let mut from = None;
    for _ in 0..REDIRECT_HOPS_MAX {
        let location = target::followed(world, &first, from.as_ref(), &head)?;
        if location.resource() == resource {
            return Some(request.clone().with_target(location, Accepts::Any));
        }
        let headers = caching::redirect::for_target(&first.headers);
        head = target::probe(world, request, &location, headers).await.ok()?.head;
        from = Some(location);
    }
    None
}

/// The viewer's `request` as a `GET` without conditions, so that its redirect is signed for that.
pub(crate) fn for_redirect(request: &CacheRequest) -> CacheRequest {
    let headers = request.upward_headers();
    CacheRequest { headers, method: Method::GET, slice: None, ..request.clone() }
}
