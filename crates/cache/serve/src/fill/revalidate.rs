//! Revalidates a copy: which validators are sent to the tier above, and what a 304 means (rule
//! R14).
//!
//! A purged copy is never revalidated. If a soft purge covers it, or an unknown purge may cover it,
//! only a strong `ETag` is used: a weak validator says that the content is good enough, which is
//! just what the purge denies. The same holds if the copy may come from another origin of a group:
//! two servers may give one date or weak tag to different content.

use caching::Validators;
use caching::confirm::names_version;
use http::HeaderMap;
use model::LogPosition;
use ports::CachedResponse;
use ports::entry::proof::Proof;

use crate::cache::gate::{Gate, Judge};
use crate::cache_request::CacheRequest;
use crate::upstream::UpstreamResponse;
use crate::versioned;
use crate::world::World;

/// A request to revalidate a copy.
pub(crate) struct Revalidation<'a> {
    copy: &'a CachedResponse,
    /// Its fields, unpacked.
    headers: HeaderMap,
    pub(crate) validators: Validators,
    strength: Strength,
}

/// What a 304 must prove.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Strength {
    /// That the content is good enough.
    Any,
    /// That every byte is the same: a purge covers the copy, or may cover it.
    Strong,
}

/// What a 304 means for the copy.
pub(crate) enum Confirmed<'a> {
    /// The copy is still good, and as old as before. If the 304 does not prove that every byte is
    /// the same, it says nothing about purges that this node has not applied, and the copy keeps
    /// this older proof.
    Good(&'a CachedResponse, Option<Proof>),
    /// The copy, which was softened or unproven, is good as of this log position (rule R14).
    GoodAgain(LogPosition),
    /// A purge has covered the copy meanwhile.
    Purged,
    /// The 304 is about another response.
    Another,
}

/// The request to revalidate `copy`; `None` if it was purged or has no validators (rule R14).
pub(crate) fn begin<'a>(
    world: &World,
    request: &CacheRequest,
    copy: &'a CachedResponse,
) -> Option<Revalidation<'a>> {
    if !versioned::may_revalidate(request, &copy.object) {
        return None;
    }
    let unpacked = copy.object.head.headers.unpack();
    let headers = &unpacked;
    let (validators, strength) = match Judge::new(world, request).copy(copy) {
        // The copy may have been fetched with another query.
        Gate::Serve(_) if !request.server().has_stable_url => {
            (Validators::strong(headers), Strength::Strong)
        }
        Gate::Serve(_) if request.has_origin_group() => {
            (Validators::strong(headers), Strength::Any)
        }
        Gate::Serve(_) => (Validators::of(headers), Strength::Any),
        Gate::Softened(..) | Gate::Unproven => (Validators::strong(headers), Strength::Strong),
        Gate::Old => return None,
    };
    (!validators.is_none()).then_some(Revalidation {
        copy,
        headers: unpacked,
        validators,
        strength,
    })
}

/// What `answer`, a 304 to `revalidation`, means. It asks the gate again, since a purge may have
/// arrived meanwhile (rule R14).
pub(crate) fn confirmed<'a>(
    world: &World,
    request: &CacheRequest,
    revalidation: Revalidation<'a>,
    answer: &UpstreamResponse,
) -> Confirmed<'a> {
    let Revalidation { copy, headers, strength, .. } = revalidation;
    let ours = &headers;
    let theirs = &answer.head.headers;
    let judge = Judge::new(world, request);
    let gate = judge.copy(copy);
    match (gate, strength) {
        (Gate::Old, _) => Confirmed::Purged,
        _ if copy.object.tags.is_unconfirmed() && !names_version(ours, theirs) => {
            Confirmed::Another
        }
        (_, Strength::Any) if !caching::matches(ours, theirs) => Confirmed::Another,
        (_, Strength::Strong) if !caching::matches_strongly(ours, theirs) => Confirmed::Another,
        // The part of the log that this node has not applied may contain a hard purge of the copy.
        (Gate::Softened(..) | Gate::Unproven, Strength::Strong) => {
            Confirmed::GoodAgain(answer.head.as_of.min(judge.applied()))
        }
        (Gate::Serve(permit), _) => {
            let is_proven = caching::matches_strongly(ours, theirs);
            Confirmed::Good(copy, (!is_proven).then_some(permit.proof()))
        }
        (Gate::Softened(..) | Gate::Unproven, _) => {
            Confirmed::Good(copy, Some(Proof::of(&copy.object.head)))
        }
    }
}
