//! Passes a `GET` or `HEAD` without a body, as the viewer sent it.

use std::mem;
use std::sync::Arc;

use caching::{Unstorable, Why};
use futures_util::FutureExt;
use model::image::ImageFailure;
use model::{NodeName, Origin};
use ports::Account;
use ports::account::Verdict;
use serve::UpstreamResponse;
use serve::origin::Outgoing;
use serve::redirect::{self, Caching, Obtained};
use serve::respond::passed;
use serve::{CacheRequest, Response, World, image, viewer};
use wire::exchange::Failure;

use super::change;
use super::purge_tags::RulePurges;
use crate::decision::{Lookup, PassReason};
use crate::refusal::Refusal;
use crate::request::ViewerRequest;
use crate::{Edge, advice};

pub(super) async fn send(
    edge: &Arc<Edge>,
    mut request: Box<ViewerRequest>,
    reason: PassReason,
    mut lookup: Option<&mut Lookup>,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let world = &edge.world;
    account.verdict = Verdict::Forwarded(Why::Bypass);
    account.stored = false;
    account.collapsed = false;
    let clue = lookup.as_mut().and_then(|lookup| lookup.clue.take());
    let replaced = lookup.as_mut().map(|lookup| lookup.restore_sent());
    let own = lookup.is_none().then(|| Box::new(as_sent(world, &mut request)));
    let sent = either(&lookup, &own);
    let mut outgoing = serve::pass::outgoing(sent);
    outgoing.connection = request.connection(false);
    outgoing.original_head = account.observation.as_ref().map(|it| it.original_head.clone());
    let relayed_by = account.record.is_some().then(Arc::default);
    outgoing.relayed_by.clone_from(&relayed_by);
    let answered = match RulePurges::of(edge, &request) {
        Some(purges) => Box::pin(send_and_purge(edge, sent.clone(), outgoing, purges)).await,
        None => serve::pass::for_viewer(world, sent, &mut outgoing).await.map_err(Refusal::from),
    };
    if let Some((lookup, replaced)) = lookup.as_mut().zip(replaced) {
        lookup.put_back(replaced);
    }
    let for_cache = either(&lookup, &own);
    let mut answer = match answered {
        Ok(answer) => answer,
        Err(refusal) => {
            account.clue =
                clue.and_then(|it| advice::complete(it, world, for_cache, account, None));
            return Err(refusal);
        }
    };
    if let Some(relayed_by) = relayed_by {
        account.begin_step("way");
        account.explain(|| way(for_cache, relayed_by.get()));
    }
    let may_cache =
        matches!(reason, PassReason::Uncacheable | PassReason::NotShared | PassReason::AsSent);
    account.detail = match &lookup {
        Some(lookup) if may_cache => {
            let terms = viewer::note_passed(world, for_cache, lookup.variant, &answer.head);
            Some(terms.map_or_else(Unstorable::as_str, |_| reason.as_str()))
        }
        _ => Some(reason.as_str()),
    };
    if policy::follow::is_redirect(answer.head.status)
        && let Some(location) = redirect::location(world, for_cache, &answer.head)
    {
        let caching = if may_cache { Caching::Allowed } else { Caching::Bypassed };
        let found = (Obtained::Passed(answer), location);
        return Ok(Box::pin(redirect::follow(world, for_cache, found, caching, account)).await?);
    }
    account.clue = clue.and_then(|clue| advice::passed(clue, world, for_cache, &mut answer));
    if let Some(transform) = request.passed_image
        && let Err(failure) =
            Box::pin(image::resize_passed(world, for_cache, transform, &mut answer)).await
    {
        account.detail = Some(failure.as_str());
        if failure != ImageFailure::Unchanged {
            image::forbid_storing(&mut answer.head.headers);
        }
    }
    Ok(passed::to_viewer(world, for_cache, *answer, account))
}

/// How `request` has reached the origin, in words.
fn way(request: &CacheRequest, relayed_by: Option<&NodeName>) -> String {
    let mut origins = request.resolved.distribution.origins_of(request.behavior());
    match relayed_by {
        Some(relay) => format!("to the origin through {relay}"),
        None if origins.all(Origin::is_relayed) => "to the origin by its via or tunnel".to_owned(),
        None => "direct to the origin".to_owned(),
    }
}

/// A rule takes this request for a write, so its tags are purged even if the viewer leaves.
async fn send_and_purge(
    edge: &Edge,
    request: CacheRequest,
    mut outgoing: Outgoing,
    purges: RulePurges,
) -> Result<Box<UpstreamResponse>, Refusal> {
    let permit = edge.changes.begin(&request.resolved.distribution.name);
    let permit = permit.ok_or(Refusal::Failed(Failure::Overloaded))?;
    let world = edge.world.clone();
    let exchange = async move {
        let answer = serve::pass::for_viewer(&world, &request, &mut outgoing).await?;
        purges.after(answer.head.status, &answer.head.headers);
        drop(permit);
        Ok(answer)
    };
    change::even_if_dropped(&*edge.world.host, exchange.boxed()).await
}

/// The request of the look-up, or else the one that was made for passing.
fn either<'a>(
    lookup: &'a Option<&mut Lookup>,
    own: &'a Option<Box<CacheRequest>>,
) -> &'a CacheRequest {
    let of_lookup = lookup.as_ref().map(|lookup| &lookup.request);
    of_lookup.or(own.as_deref()).expect("one is made if there is no look-up")
}

/// `request` with all its cookies and directives. This takes its headers.
pub(super) fn as_sent(world: &World, request: &mut ViewerRequest) -> CacheRequest {
    let headers = mem::take(&mut request.headers);
    request.cache_request(headers, world.host.now())
}
