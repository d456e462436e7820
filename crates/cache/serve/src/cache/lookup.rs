//! Lookup: finds the copy for a request, and asks the gate whether it may be served (rule R5).
//!
//! Purged copies are never returned, and neither are their validators (R14). For a resource with
//! `Vary`, its key holds a signpost, the list of these fields, and each variant is stored under a
//! derived key (RFC 9111 §4.1).

use std::borrow::Cow;
use std::cmp::Reverse;
use std::sync::Arc;

use caching::{Plan, RequestDirectives, Stored, Validators, Validity, Why};
use futures_util::future::BoxFuture;
use http::header::RANGE;
use http::{HeaderName, StatusCode};
use model::fields::{Common, stored};
use model::policy::SetCookie;
use model::{CacheKey, Moment};
use ports::account::Verdict;
use ports::{Account, CachedResponse, Entry, Outline, Selectors};

use crate::cache::gate::{Gate, Judge, ServePermit};
use crate::cache::ownership::Role;
use crate::cache::{slices, unconfirmed};
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::manifest::Manifest;
use crate::world::World;
use crate::world::load::Load;

const VALIDATORS: [Common; 2] = [Common::named("etag"), Common::named("last-modified")];

/// The result of a look-up, with the key of the variant that the request selects.
pub(crate) struct Found {
    pub(crate) copy: Option<Arc<Entry>>,
    /// What may be done with the copy; [`Gate::Old`] if there is none.
    gate: Gate,
    /// When the gate has said so, if there is a copy.
    pub(crate) judged_at: Moment,
    /// Whether a copy was found that has been purged.
    was_purged: bool,
    /// Whether there is no entry in memory under the key.
    is_missing: bool,
    /// Whether the origin must confirm that the copy is for everybody.
    is_unconfirmed: bool,
    /// Whether copies are served although this node may have missed purges.
    is_lenient: bool,
    /// The key of the variant that the request selects, as far as it is known.
    pub(crate) key: CacheKey,
    /// The list of the resource's `Vary` fields, if there is one.
    pub(crate) signpost: Option<Arc<Entry>>,
}

impl Found {
    /// Moves the copy out, with its permit.
    pub(crate) fn take(&mut self) -> Found {
        let gate = std::mem::replace(&mut self.gate, Gate::Old);
        Found { copy: self.copy.take(), gate, signpost: None, ..*self }
    }

    /// Whether both look-ups found the same copy under the same key.
    pub(crate) fn is_same(&self, other: &Found) -> bool {
        let address = |found: &Found| found.copy.as_ref().map(Arc::as_ptr);
        address(self) == address(other) && self.key == other.key
    }

    /// Whether the resource has had a response that could be stored.
    pub(crate) fn is_known(&self) -> bool {
        !self.is_missing || self.signpost.is_some()
    }

    /// The request headers that select among the copies of the resource.
    pub(crate) fn selectors(&self) -> &[HeaderName] {
        fields_of(self.signpost.as_deref())
    }

    /// The same if it has a copy of an object that is not stored in slices.
    pub(crate) fn unsliced(self) -> Option<Found> {
        matches!(self.copy.as_deref(), Some(Entry::Object(_))).then_some(self)
    }

    /// Whether a disk has an entry that memory lacks.
    pub(crate) fn is_on_disk(&self, world: &World) -> bool {
        self.is_missing && world.store.load(&self.key).is_some()
    }

    /// The read from disk that may find a copy, if there is none in memory.
    pub(crate) fn load(&self, world: &World) -> Option<Load> {
        self.is_missing.then(|| world.load(&self.key))?
    }

    /// The same for only its head, if a viewer wants a range of a large one.
    pub(crate) fn outline(
        &self,
        world: &World,
        request: &CacheRequest,
    ) -> Option<BoxFuture<'static, Option<Outline>>> {
        let wants_range = request.purpose.is_for_viewer() && request.headers.contains_key(RANGE);
        (self.is_missing && wants_range).then(|| world.store.outline(&self.key))?
    }

    /// What the caching rules need to know about the copy.
    pub(crate) fn facts(&self, now: Moment) -> Option<Stored<'_>> {
        let headers = &self.copy()?.object.head.headers;
        let facts = self.facts_for_serving(now)?;
        let has_validator = match facts.validity {
            Validity::Sound => headers.has_any(&VALIDATORS),
            Validity::Softened(_) | Validity::Outdated(_) | Validity::Unproven => {
                !Validators::strong(&headers.unpack()).is_none()
            }
        };
        Some(Stored { has_validator, ..facts })
    }

    /// The same without validators, which only matter if it cannot be served as it is.
    pub(crate) fn facts_for_serving(&self, now: Moment) -> Option<Stored<'_>> {
        let copy = self.copy()?;
        let validity = match self.gate {
            Gate::Serve(_) | Gate::Softened(..) if self.is_unconfirmed => Validity::Unproven,
            Gate::Serve(_) => Validity::Sound,
            Gate::Softened(_, validity) => validity,
            Gate::Unproven => Validity::Unproven,
            Gate::Old => return None,
        };
        let age = copy.object.head.age_at(now);
        Some(Stored { terms: &copy.terms, age, has_validator: false, validity })
    }

    /// Which caches a fetch must bypass to replace what was found.
    pub(crate) fn bypass(&self, request: &CacheRequest) -> CacheBypass {
        let is_doubtful = match self.gate {
            Gate::Serve(_) | Gate::Softened(..) => false,
            Gate::Unproven => true,
            Gate::Old => self.was_purged,
        };
        if is_doubtful { request.bypass.max(CacheBypass::OriginSide) } else { request.bypass }
    }

    /// Notes that the origin failed with `status`. The copy is then served without asking again for
    /// as long as the distribution caches that error.
    pub(crate) fn excuse(&self, request: &CacheRequest, status: StatusCode, now: Moment) {
        if let (Some(copy), Some(least)) =
            (self.copy(), policy::error_min_ttl(&request.resolved.distribution, status))
        {
            copy.excuse_until(now.plus(least));
        }
    }

    /// Whether the copy is stale, but served all the same because the origin has just failed.
    pub(crate) fn is_excused(&self, why: Why, now: Moment) -> bool {
        let is_stale = matches!(why, Why::Stale | Why::Softened);
        let has_excuse = self.copy().is_some_and(|copy| copy.is_excused_at(now));
        is_stale && has_excuse && self.facts(now).is_some_and(caching::may_serve_on_error)
    }

    /// Asks the gate again, after a fetch has taken some time.
    #[inline]
    pub(crate) fn judge_again(&mut self, world: &World, request: &CacheRequest) {
        let judge = Judge::new(world, request);
        self.gate = self.copy().map_or(Gate::Old, |copy| judge.copy(copy));
        self.is_lenient = self.copy().is_some_and(|copy| judge.is_lenient(copy));
        self.judged_at = judge.now();
    }

    /// Asks the gate again, and returns whether the copy may be served since the origin has failed.
    pub(crate) fn survives_failure(&mut self, world: &World, request: &CacheRequest) -> bool {
        self.judge_again(world, request);
        if let (Gate::Unproven, Some(copy)) = (&self.gate, self.copy()) {
            Judge::new(world, request).excuse(copy);
            self.judge_again(world, request);
        }
        self.facts(world.host.now()).is_some_and(caching::may_serve_on_error)
    }

    /// The reason for a fetch, with its own value if only the variant is missing.
    pub(crate) fn why(&self, why: Why) -> Why {
        if self.signpost.is_some() && why == Why::Missing { Why::VaryMissing } else { why }
    }

    /// Counts the copy as served, and returns it with the permission to send it.
    pub(crate) fn admit(
        self,
        world: &World,
        request: &CacheRequest,
        account: &mut Account,
        verdict: Verdict,
    ) -> (Arc<Entry>, ServePermit) {
        account.verdict = verdict;
        let (permit, detail) = match self.gate {
            Gate::Serve(permit) => (Some(permit), self.is_lenient.then_some("fenced")),
            Gate::Softened(permit, _) => (Some(permit), Some("softened")),
            Gate::Unproven | Gate::Old => (None, None),
        };
        account.detail = detail;
        let (entry, mut permit) =
            self.copy.zip(permit).expect("a plan to serve is only made for what passed the gate");
        permit.is_stale = verdict == Verdict::Stale;
        if entry.hits() == 0 && matches!(*entry, Entry::Object(_)) {
            let ownership = Role::of_object(world, request).ownership_of(world, &entry);
            world.store.set_ownership(&self.key, ownership);
        }
        world.store.note_hit(&self.key, &entry);
        (entry, permit)
    }

    /// The copy, unless it was purged.
    pub(crate) fn copy(&self) -> Option<&CachedResponse> {
        self.copy.as_deref()?.copy()
    }
}

/// Finds the copy that `request` selects, and asks the gate about it.
pub(crate) fn find(world: &World, request: &CacheRequest) -> Found {
    let mut found = select(world, request, |key| world.store.find(key));
    if let Some((target, copy)) = request.target().zip(found.copy())
        && !caching::redirect::accepts(target, &copy.object.head.headers.unpack())
    {
        found.copy = None;
        found.gate = Gate::Old;
    }
    found
}

/// The same with what a disk has at hand, unless the request is for the target of a redirect. Another
/// look-up may not find it again.
pub(crate) fn peek(world: &World, request: &CacheRequest) -> Found {
    select(world, request, |key| world.store.peek(key))
}

/// The same with `manifest`, which is not in memory; `None` if another copy is found, or none.
pub(crate) fn with(world: &World, request: &CacheRequest, manifest: &Manifest) -> Option<Found> {
    let found = select(world, request, |key| {
        world.store.find(key).or_else(|| (*key == manifest.key).then(|| manifest.entry().clone()))
    });
    Arc::ptr_eq(found.copy.as_ref()?, manifest.entry()).then_some(found)
}

fn select(
    world: &World,
    request: &CacheRequest,
    stored: impl Fn(&CacheKey) -> Option<Arc<Entry>>,
) -> Found {
    let mut entry = stored(&request.key);
    let signpost = entry.take_if(|entry| matches!(**entry, Entry::Varies(_)));
    let Some(signpost) = signpost else { return judge(world, request, &[], request.key, entry) };
    let found = best_variant(world, request, fields_of(Some(&signpost)), &stored);
    Found { signpost: Some(signpost), ..found }
}

/// The first fresh copy of those that `fields` select; else one on a disk, else the youngest.
fn best_variant(
    world: &World,
    request: &CacheRequest,
    fields: &[HeaderName],
    stored: &dyn Fn(&CacheKey) -> Option<Arc<Entry>>,
) -> Found {
    let mut candidates = Vec::new();
    for key in request.variants(fields) {
        let found = judge(world, request, fields, key, stored(&key));
        let facts = found.facts_for_serving(found.judged_at);
        if facts.is_some()
            && matches!(caching::plan(&RequestDirectives::default(), facts), Plan::Serve)
        {
            return found;
        }
        candidates.push(found);
    }
    let was_purged = candidates.iter().any(|it| it.was_purged);
    let now = world.host.now();
    let rank = |it: &Found| {
        (it.is_on_disk(world), it.copy().map(|copy| Reverse(copy.object.head.age_at(now))))
    };
    // Without any, that is the last key.
    let best = candidates.into_iter().max_by_key(rank).expect("the exact headers have a key");
    Found { was_purged, ..best }
}

/// Asks the gate about the `entry` under `key`, which `fields` select.
#[inline(always)]
fn judge(
    world: &World,
    request: &CacheRequest,
    fields: &[HeaderName],
    key: CacheKey,
    entry: Option<Arc<Entry>>,
) -> Found {
    let is_missing = entry.is_none();
    let copy = entry.filter(|entry| {
        entry.copy().is_some_and(|copy| is_for(copy, request, fields))
            && !slices::is_barely_begun(world, request, key, entry)
    });
    let mut found = Found {
        copy,
        gate: Gate::Old,
        judged_at: Moment::START,
        was_purged: false,
        is_missing,
        is_unconfirmed: false,
        is_lenient: false,
        key,
        signpost: None,
    };
    if found.copy.is_some() {
        found.judge_again(world, request);
        found.was_purged = found.copy.take_if(|_| matches!(found.gate, Gate::Old)).is_some();
    }
    if let Some(entry) = &found.copy
        && unconfirmed::needs_confirmation(world, request, entry)
    {
        found.is_unconfirmed = true;
        if !unconfirmed::is_confirmable(entry) {
            found.copy = None;
            found.gate = Gate::Old;
        }
    }
    found
}

/// The request headers that select among the copies under `key`, as far as memory knows them.
pub(crate) fn selectors(world: &World, key: &CacheKey) -> Vec<HeaderName> {
    fields_of(world.store.find(key).as_deref()).to_vec()
}

fn fields_of(entry: Option<&Entry>) -> &[HeaderName] {
    match entry {
        Some(Entry::Varies(Selectors { fields, .. })) => fields,
        Some(Entry::Object(_) | Entry::Manifest(_) | Entry::Slice(_) | Entry::Derived(_))
        | None => &[],
    }
}

/// Whether `copy`, which `fields` select, may answer the request. The key is a strong hash, but the
/// gate checks purges by the copy's attributes, so these must be equal to the request's.
fn is_for(copy: &CachedResponse, request: &CacheRequest, fields: &[HeaderName]) -> bool {
    let policy = &request.behavior().cache_policy;
    let head = &copy.object.head;
    *copy.object.attributes == *request.resolved.stored_url
        && !policy.is_disabled()
        && !(request.headers.metadata.is_background && wants_keepable(&copy.object, request))
        && (!copy.is_restricted() || meets_restrictions(copy, request, fields))
        && (request.accepts(head.status, fields) || is_for_any_origin(&copy.object))
        && !request.distrusts(head.status, || Cow::Owned(head.headers.unpack()))
}

/// A copy with a cookie may be from before the policy was changed.
#[cold]
fn meets_restrictions(
    copy: &CachedResponse,
    request: &CacheRequest,
    fields: &[HeaderName],
) -> bool {
    (!copy.sets_cookie() || request.behavior().cache_policy.set_cookie == SetCookie::Share)
        && stored::anonymous_copy(&copy.object.head.headers)
            .is_none_or(|kind| request.takes_anonymous(kind, fields))
}

/// Whether it is a versioned file that all origins may read, whichever has asked for it.
#[cold]
fn is_for_any_origin(object: &model::Object) -> bool {
    object.tags.is_versioned() && caching::kept::allows_any_origin(&object.head.headers.unpack())
}

/// Whether a request that warms the cache would get a copy that can be kept, unlike `object`.
#[cold]
fn wants_keepable(object: &model::Object, request: &CacheRequest) -> bool {
    object.tags.is_versioned()
        && !request.has_credentials()
        && caching::has_added_tag(&object.head.headers.unpack(), model::tag::CREDENTIALED)
}
