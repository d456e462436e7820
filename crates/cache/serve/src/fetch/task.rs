//! One fetch: its request, its fill, and the places where other requests find it.

use std::borrow::Cow;
use std::sync::Arc;

use caching::{Storability, Terms, Unstorable};
use model::fields::stored;
use model::object::Head;
use model::{CacheKey, Guessed, Tags};
use ports::Entry;
use ports::account::Source;
use ports::resolved::Resolved;
use wire::exchange::Privacy;

use crate::cache::gate::Judge;
use crate::cache::keep;
use crate::cache::ownership::Role;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fetch::collapse::Places;
use crate::fetch::{compare, cookies, uncacheable};
use crate::fill::{Fill, Sharing};
use crate::origin::Answered;
use crate::route::Route;
use crate::world::World;
use crate::world::cookies::Expected;

/// A fetch in progress.
pub(super) struct Fetch<'a> {
    pub(super) world: &'a Arc<World>,
    pub(super) request: &'a CacheRequest,
    pub(super) places: Places,
    pub(super) fill: Arc<Fill>,
    /// What the response must be to be stored, if it is fetched for a comparison.
    pub(super) expected: Option<Arc<Expected>>,
    /// The key of the origin's response, if it may be the same without the request's cookie.
    pub(super) comparable: Option<CacheKey>,
    /// False once it is known that all headers of the response may be reused.
    pub(super) may_withhold: bool,
    /// Whether a higher tier has served the response stale.
    pub(super) is_stale: bool,
}

impl Drop for Fetch<'_> {
    fn drop(&mut self) {
        let Places { own, variant, .. } = self.places;
        for place in [own, variant].into_iter().flatten() {
            self.world.fills.leave(place, &self.fill);
        }
    }
}

impl Fetch<'_> {
    /// The hops to ask. A fetch that others can join only asks tiers above the one in which they
    /// find it, even if an owner has come back since: else its own question could wait for it.
    pub(super) fn route(&self) -> Route {
        match (self.request.bypass, self.places.own) {
            (CacheBypass::All, _) => Route::straight(self.world, self.request),
            (_, None) => Route::plan(self.world, self.request).alone(),
            (_, Some((_, rank, _))) => Route::above(self.world, self.request, rank),
        }
    }

    /// The tags that the origin gave a response, and its marks unless it `states_lifetime`.
    pub(super) fn tags(&self, head: &Head, states_lifetime: bool) -> Tags {
        let state = self.world.ledger.state();
        let Resolved { asked, kept, .. } = &self.request.resolved;
        let tags = caching::tags(state.secret(), &asked.host, &head.headers).unwrap_or_default();
        match states_lifetime {
            true => tags,
            false => tags.union(&Tags::from_marks(Guessed::marks_of(state.secret(), kept))),
        }
    }

    /// Whether a response may be stored, and on what terms. A copy that a higher tier shares does
    /// not depend on the credentials of this request.
    pub(super) fn terms(
        &self,
        head: &Head,
        storability: &Storability,
        privacy: Privacy,
    ) -> Result<Terms, Unstorable> {
        if self.expected.as_ref().is_some_and(|it| !cookies::has_head(it, self.request, head)) {
            return Err(Unstorable::Cookie);
        }
        match privacy {
            Privacy::Private => self.request.terms_by(storability).and(Err(Unstorable::Partial)),
            Privacy::Shared | Privacy::Stale => self.request.shared_terms(storability),
            Privacy::Unshared | Privacy::Unknown => self.request.terms_by(storability),
        }
    }

    /// Who may read the response with `head`, which came with `answer` and has these `terms`. This
    /// also updates what is known of the resource, before anybody reads the response.
    pub(super) fn sharing(
        &mut self,
        head: &Head,
        answer: &Answered,
        terms: Result<Terms, Unstorable>,
    ) -> Sharing {
        let (world, request) = (self.world, self.request);
        self.is_stale = answer.privacy == Privacy::Stale;
        if terms == Err(Unstorable::Cookie) && cookies::is_comparable(request, head) {
            let key = cookies::variant(world, request, head);
            uncacheable::note_comparable(world, request, key);
            self.comparable = Some(key).filter(|_| answer.source == Source::Origin);
        } else if self.expected.is_none() {
            uncacheable::note(world, request, self.places.looked_at.0, head.status, terms);
        }
        let terms = match (terms, answer.privacy) {
            (Ok(terms), _) => terms,
            (Err(reason), Privacy::Private) => return Sharing::Private(reason.as_str()),
            (Err(reason), _) => return Sharing::Nobody(reason.as_str()),
        };
        let fields = caching::selectors(&head.headers).into_fields();
        let key = request.variant_by(&fields, &request.headers);
        if !fields.is_empty() {
            if answer.source == Source::Origin {
                compare::offer(world, request, (key, head, terms), &self.fill);
            }
            keep::signpost(world, request, fields);
        }
        let (_, rank, audience) = self.places.looked_at;
        let place = (key, rank, audience);
        let is_open_now = match &self.expected {
            Some(expected) => !expected.needs_body(),
            None => key != request.key && self.places.own.is_some_and(|own| own != place),
        };
        if is_open_now {
            world.fills.also_at(place, &self.fill);
            self.places.variant = Some(place);
        }
        Sharing::Variant(key)
    }

    /// Whether a response for which there is memory is going to be stored. Of one whose length is
    /// unknown, the last one tells.
    pub(super) fn will_store(
        &self,
        sharing: Sharing,
        head: &Head,
        body_bytes: Option<u64>,
    ) -> bool {
        let (world, Sharing::Variant(key)) = (self.world, sharing) else { return false };
        let is_too_large =
            body_bytes.is_none() && world.fills.was_too_large(&key, world.host.now());
        !is_too_large && !keep::is_worse(world, self.request, key, head.status)
    }

    /// Stores the response. One that was served stale under a soft purge is not stored, since its
    /// time for that would begin again here.
    pub(super) fn keep(&self, key: CacheKey, entry: &Arc<Entry>) {
        let Fetch { world, request, .. } = *self;
        if let Some(copy) = entry.copy().filter(|_| self.is_stale)
            && !Judge::new(world, request).is_good(copy.object.head.as_of, &copy.object.tags)
        {
            return world.store.lend(entry.clone());
        }
        let role = match **entry {
            Entry::Manifest(_) => Role::of_manifest(world, request),
            _ => Role::of_object(world, request),
        };
        keep::fetched(world, request, key, entry, role, self.fill.readers());
    }

    /// The head as it is stored: without the fields that must not be reused.
    pub(super) fn reusable<'a>(&self, head: &'a Head) -> Cow<'a, Head> {
        let mut stored = match self.may_withhold.then(|| self.request.reusable(head)).flatten() {
            Some(headers) => Cow::Owned(head.with(headers)),
            None => Cow::Borrowed(head),
        };
        if self.request.resolved.viewer_path().is_some() {
            let paths = Vec::from_iter(self.request.resolved.earlier_paths());
            stored::set_rewritten_from(&mut stored.to_mut().headers, &paths);
        }
        stored
    }
}
