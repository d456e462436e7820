//! Follows an origin's redirect at the viewer's edge.
//!
//! The origin decides for each viewer: its redirect is cached and collapsed like any response. Each
//! hop after it is a request of its own (`hop`), and only the bytes of its target are shared. If a
//! target refuses, the origin is asked once more.

mod hop;

use std::sync::Arc;

use caching::redirect::{for_viewer, forbid_sharing, is_refusal};
use http::header::LOCATION;
use http::{HeaderMap, HeaderValue};
use model::Tags;
use model::fields::stored::PoolMember;
use model::limits::origins::REDIRECT_HOPS_MAX;
use model::object::Head;
use model::redirect::Location;
use ports::Account;
use wire::exchange::Failure;

use crate::cache::gate::{Judge, ServePermit};
use crate::cache::lookup;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::cache_status::{CACHE_STATUS, X_CACHE};
use crate::delivery::Delivery;
use crate::failure::CacheError;
use crate::message::Response;
use crate::origin::target;
use crate::representation::{Representation, Version};
use crate::respond::guard;
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::{pass, renewal, respond, viewer};

const FAILED: CacheError = CacheError::Failed(Failure::Redirect);

/// The response of an origin or a target, before it is made into that of a viewer.
pub enum Obtained {
    /// From the cache, or from a fill.
    Cached(Box<Representation>),
    /// From the pass path.
    Passed(Box<UpstreamResponse>),
}

/// Whether caches may answer the requests of a viewer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Caching {
    Allowed,
    /// The site's settings pass the viewer's request, and so its hops too.
    Bypassed,
}

/// Where the origin's response with `head` redirects `request`, if that is followed.
#[cold]
pub fn location(world: &World, request: &CacheRequest, head: &Head) -> Option<Location> {
    target::followed(world, request, None, head)
}

/// The response to `request`, which the origin's `redirect` leads to `location`.
pub async fn follow(
    world: &Arc<World>,
    request: &CacheRequest,
    (redirect, location): (Obtained, Location),
    caching: Caching,
    account: &mut Account,
) -> Result<Response, CacheError> {
    let request = Arc::new(CacheRequest { interim: None, ..request.clone() });
    let mut cx = Context { world, request, caching, account };
    let redirect = cx.take(redirect);
    match cx.hops(&redirect, location).await {
        Ok(None) => return Err(FAILED),
        Ok(Some(last)) if !is_refusal(last.obtained.head().status) && cx.holds(&redirect) => {
            return Ok(cx.respond(redirect, last));
        }
        Ok(Some(_)) | Err(FAILED) => {}
        Err(error) => return Err(error),
    }
    let again = cx.ask_origin_again(&redirect).await?;
    let Some(location) = target::followed(world, &cx.request, None, again.head()) else {
        return Ok(again.into_response(world, &cx.request, cx.account));
    };
    let redirect = cx.take(again);
    let last = cx.hops(&redirect, location).await?.ok_or(FAILED)?;
    Ok(cx.respond(redirect, last))
}

/// What is needed of the origin's redirect.
struct Redirect {
    /// As its viewer would get them.
    headers: HeaderMap,
    /// Its tags as a list. The target's response gets them, so that their purges cover it.
    tag_list: HeaderValue,
    /// Set unless the origin has made it for this request alone (rule R28).
    permit: Option<(ServePermit, Tags)>,
    pool_member: Option<PoolMember>,
}

/// The request for the last target, and its response.
struct LastHop {
    request: Box<CacheRequest>,
    obtained: Obtained,
}

struct Context<'a> {
    world: &'a Arc<World>,
    /// The viewer's.
    request: Arc<CacheRequest>,
    caching: Caching,
    account: &'a mut Account,
}

impl Context<'_> {
    fn take(&mut self, redirect: Obtained) -> Redirect {
        let Context { world, request, account, .. } = self;
        let host = &request.resolved.requested_url.host;
        let tag_list = caching::tag_list(host, &redirect.head().headers);
        let (permit, is_shared) = match &redirect {
            Obtained::Cached(found) if !found.permit.is_private() => {
                (Some((found.permit.clone(), found.tags().clone())), found.is_shared())
            }
            Obtained::Cached(_) | Obtained::Passed(_) => (None, false),
        };
        let mut headers = redirect.into_response(world, request, account).headers.into_map();
        if !is_shared && request.shared().has_credentials() {
            forbid_sharing(&mut headers);
        }
        if tag_list.is_err() {
            // No purge could find the bytes by these tags.
            self.caching = Caching::Bypassed;
        }
        let tag_list = tag_list.unwrap_or(HeaderValue::from_static(""));
        Redirect { headers, tag_list, permit, pool_member: self.account.pool_member }
    }

    /// Follows `redirect` to `location`, and further ones from there; `None` if they do not end.
    async fn hops(
        &mut self,
        redirect: &Redirect,
        mut location: Location,
    ) -> Result<Option<LastHop>, CacheError> {
        let Context { world, request: first, account, .. } = self;
        for _ in 0..REDIRECT_HOPS_MAX {
            account.begin_step("follow-redirect");
            account.explain(|| format!("to {location}"));
            let mut request =
                Box::new(first.redirected(location.clone(), redirect.tag_list.clone()));
            viewer::catch_up(world, &mut request).await;
            let obtained = hop::fetch(world, &request, &location, self.caching, account).await?;
            match target::followed(world, first, Some(&location), obtained.head()) {
                Some(next) => location = next,
                None => return Ok(Some(LastHop { request, obtained })),
            }
        }
        Ok(None)
    }

    /// Whether the gate still admits `redirect`, after its hops have taken some time.
    fn holds(&self, redirect: &Redirect) -> bool {
        let judge = Judge::new(self.world, &self.request);
        redirect.permit.as_ref().is_none_or(|(permit, tags)| judge.still_admits(permit, tags))
    }

    /// The origin's response in place of `old`, which later viewers of this edge get too.
    async fn ask_origin_again(&mut self, old: &Redirect) -> Result<Obtained, CacheError> {
        let Context { world, request, account, .. } = self;
        account.explain(|| "asks the origin for a new redirect".into());
        let mut request = Box::new(renewal::for_redirect(request));
        if self.caching == Caching::Allowed {
            let found = lookup::find(world, &request);
            let location = found.copy().and_then(|it| it.object.head.headers.get(&LOCATION));
            // Another viewer may have had it replaced already.
            if location == old.headers.get(LOCATION).map(HeaderValue::as_bytes)
                && let Some(copy) = &found.copy
            {
                world.store.drop_if(&found.key, copy);
            }
            // The tiers above have the same one.
            request.bypass = CacheBypass::All;
            viewer::catch_up(world, &mut request).await;
            if let Ok(found) = hop::from_cache(world, &request, account).await? {
                return Ok(Obtained::Cached(found));
            }
        }
        hop::note_pass(account);
        pass::for_viewer(world, &request, &mut pass::outgoing(&request)).await.map(Obtained::Passed)
    }

    fn respond(&mut self, redirect: Redirect, last: LastHop) -> Response {
        let Context { world, account, .. } = self;
        let LastHop { mut request, mut obtained } = last;
        let mut unguarded = redirect.permit;
        match &mut obtained {
            Obtained::Cached(found) if !found.permit.is_private() => {
                if let Some((permit, _)) = unguarded.take() {
                    found.permit.limit_to(&permit, world.host.now());
                }
            }
            Obtained::Cached(_) => {}
            // A rehearsal would take it for the origin's response.
            Obtained::Passed(_) => account.observation = None,
        }
        if is_refusal(obtained.head().status) {
            account.detail = Some("target-refused");
        }
        request.coding.take_if(|_| caching::forbids_transform(&redirect.headers));
        let mut response = obtained.into_response(world, &request, account);
        // Purges stop no private response, but this one stands for a redirect that they cover.
        if let Some((permit, tags)) = unguarded {
            let content = (&tags, Version::Unknown);
            let (body, recall) = guard::guard(world, &request, content, permit, response.body);
            response.body = body;
            response.delivery = Delivery::of(recall);
        }
        account.pool_member = redirect.pool_member;
        let of_target = response.headers.unpacked();
        let mut headers = for_viewer(redirect.headers, response.status, of_target);
        // These tell where the bytes have come from.
        for name in [CACHE_STATUS, X_CACHE] {
            headers.extend(of_target.remove(&name).map(|value| (Some(name), value)));
        }
        Response { headers: headers.into(), ..response }
    }
}

impl Obtained {
    fn head(&self) -> &Head {
        match self {
            Obtained::Cached(found) => found.head(),
            Obtained::Passed(answer) => &answer.head,
        }
    }

    fn into_response(
        self,
        world: &Arc<World>,
        request: &CacheRequest,
        account: &mut Account,
    ) -> Response {
        match self {
            Obtained::Cached(found) => respond::to_viewer(world, request, *found, true, account),
            Obtained::Passed(answer) => {
                respond::passed::to_viewer(world, request, *answer, account)
            }
        }
    }
}
