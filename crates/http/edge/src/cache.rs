//! Asks the cache for the response to a request that it may answer.

mod images;

use std::sync::Arc;

use model::redirect::Location;
use ports::Account;
use ports::account::Source;
use serve::redirect::{self, Caching, Obtained};
use serve::viewer::{self, Probe, Representation, Unserved};
use serve::{CacheRequest, Response, image};

use crate::decision::{Handler, Lookup, PassReason};
use crate::refusal::Refusal;
use crate::{Edge, advice, prefetch, rehearsal};

/// What the cache has for a request.
pub(crate) enum Outcome {
    Response(Response),
    /// Nothing: it has to take the pass path.
    Pass(PassReason),
}

/// The outcome if one look-up in memory tells it.
#[inline]
pub(crate) fn probe(
    edge: &Arc<Edge>,
    lookup: &mut Lookup,
    account: &mut Account,
) -> Option<Outcome> {
    if let Some(wanted) = &lookup.image {
        return image::probe(
            &edge.world,
            &lookup.request,
            wanted.transform,
            wanted.detail,
            account,
        )
        .map(Outcome::Response);
    }
    match viewer::probe(&edge.world, &lookup.request, account) {
        Probe::Hit(obtained) if followed(edge, lookup, &obtained).is_some() => None,
        Probe::Hit(obtained) => {
            if prefetches(lookup) {
                prefetch::after_hit(edge, &lookup.request, &obtained);
            }
            Some(Outcome::Response(respond(edge, lookup, obtained, account)))
        }
        Probe::Pass(key) => {
            lookup.variant = key;
            Some(Outcome::Pass(PassReason::Uncacheable.unless_as_sent(&lookup.request)))
        }
        Probe::Miss => None,
    }
}

/// The outcome with a disk or the next tier.
pub(crate) async fn fetch(
    edge: &Arc<Edge>,
    lookup: &mut Lookup,
    handler: &mut Handler,
    account: &mut Account,
) -> Result<Outcome, Refusal> {
    let world = &edge.world;
    viewer::catch_up(world, &mut lookup.request).await;
    let mut image_failure = None;
    if let Some(wanted) = lookup.image.take() {
        match Box::pin(images::fetch(world, &lookup.request, &wanted, handler, account)).await? {
            Ok(response) => return Ok(Outcome::Response(response)),
            Err(failure) => image_failure = Some((wanted.transform, failure)),
        }
    }
    // With credentials, it is not known yet whether segments may be shared.
    if prefetches(lookup) && !lookup.request.shared().has_credentials() {
        prefetch::next(edge, &lookup.request);
    }
    match viewer::fetch(world, &lookup.request, lookup.is_polled, account).await {
        Ok(obtained) => {
            if let Some(location) = followed(edge, lookup, &obtained) {
                let found = (Obtained::Cached(Box::new(obtained)), location);
                let follow =
                    redirect::follow(world, &lookup.request, found, Caching::Allowed, account);
                return Ok(Outcome::Response(Box::pin(follow).await?));
            }
            if let Some((transform, failure)) = image_failure {
                if transform.is_optional() {
                    image::prefetch(world, &lookup.request, &obtained, transform);
                } else {
                    *handler = images::note_original(world, &lookup.request, failure, account);
                }
            }
            if prefetches(lookup) && obtained.is_shared() {
                prefetch::after_shared(edge, &lookup.request, &obtained);
            }
            Ok(Outcome::Response(respond(edge, lookup, obtained, account)))
        }
        Err(Unserved::Pass(key)) => {
            lookup.variant = key;
            Ok(Outcome::Pass(PassReason::NotShared.unless_as_sent(&lookup.request)))
        }
        Err(Unserved::Refused(error)) => {
            let complete = |clue| advice::complete(clue, world, &lookup.request, account, None);
            account.clue = lookup.clue.take().and_then(complete);
            Err(error.into())
        }
    }
}

/// A stale copy in place of a failure on the pass path, if it allows that (RFC 5861 §4).
pub(crate) fn stale(
    edge: &Edge,
    lookup: &mut Lookup,
    passed: &Result<Response, Refusal>,
    account: &mut Account,
) -> Option<Response> {
    let status = passed.as_ref().map_or_else(Refusal::status, |response| response.status);
    let find = || viewer::stale(&edge.world, &lookup.request, account);
    let stale = caching::is_failure(status).then(find)??;
    account.source = Source::Here;
    Some(respond(edge, lookup, stale, account))
}

/// An error page as it was last fetched.
pub(crate) fn last_copy(
    edge: &Edge,
    request: &CacheRequest,
    account: &mut Account,
) -> Option<Response> {
    let copy = viewer::last_copy(&edge.world, request, account)?;
    Some(viewer::respond(&edge.world, request, copy, true, account)).filter(|it| it.status == 200)
}

/// Where `obtained` leads, if it is a redirect that the site follows.
#[inline]
fn followed(edge: &Edge, lookup: &Lookup, obtained: &Representation) -> Option<Location> {
    let may_follow = obtained.is_redirect() && policy::follow::is_on(lookup.request.shared());
    may_follow.then(|| redirect::location(&edge.world, &lookup.request, obtained.head()))?
}

/// An error page is no part of a video, even if its path has a number.
fn prefetches(lookup: &Lookup) -> bool {
    lookup.request.behavior().prefetch_segments && lookup.request.may_pass
}

#[inline]
fn respond(
    edge: &Edge,
    lookup: &mut Lookup,
    mut obtained: Representation,
    account: &mut Account,
) -> Response {
    let world = &edge.world;
    if let Some(clue) = lookup.clue.take() {
        account.clue = advice::complete(clue, world, &lookup.request, account, Some(&mut obtained));
    }
    if let Some(observation) = &mut account.observation {
        rehearsal::observe::cached(world, &mut obtained, observation);
    }
    viewer::respond(world, &lookup.request, obtained, lookup.needs_map, account)
}
