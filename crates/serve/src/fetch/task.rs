//! One fetch: its request, its fill, and the places where other requests find it.

use std::borrow::Cow;
use std::sync::Arc;

use caching::{Terms, Vary};
use http::{HeaderName, StatusCode};
use model::Tags;
use model::object::Head;

use crate::cache::entry::Entry;
use crate::cache::keep;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fetch::collapse::Places;
use crate::fetch::fill::{Fill, Sharing};
use crate::fetch::route::Route;
use crate::world::World;

/// A fetch in progress.
pub(super) struct Fetch<'a> {
    pub(super) world: &'a Arc<World>,
    pub(super) request: &'a CacheRequest,
    pub(super) places: Places,
    pub(super) fill: Arc<Fill>,
}

impl Drop for Fetch<'_> {
    fn drop(&mut self) {
        let Places { own, variant, slice, .. } = self.places;
        for place in [own, variant, slice].into_iter().flatten() {
            self.world.fills.leave(place, &self.fill);
        }
    }
}

impl Fetch<'_> {
    /// The hops to ask.
    pub(super) fn route(&self) -> Route {
        match (self.places.own, self.request.bypass) {
            (None, _) | (_, CacheBypass::All) => Route::straight(self.world, self.request),
            (Some(_), CacheBypass::None | CacheBypass::OriginSide) => {
                Route::plan(self.world, self.request)
            }
        }
    }

    /// The tags that the origin gave a response.
    pub(super) fn tags(&self, head: &Head) -> Tags {
        let (state, host) = (self.world.ledger.state(), &self.request.resolved.asked.host);
        caching::tags(state.secret(), host, &head.headers).unwrap_or_default()
    }

    /// Whether a response may be stored, and on what terms.
    pub(super) fn terms(&self, head: &Head) -> Result<Terms, caching::Unstorable> {
        self.request.terms(head)
    }

    /// The variant that the response belongs to. This also updates the stored `Vary` fields and the
    /// places of the fill, before anybody reads the response.
    pub(super) fn share(&mut self, head: &Head) -> Sharing {
        let fields = match caching::vary(&head.headers) {
            Vary::None | Vary::Any => return Sharing::Variant(self.request.key),
            Vary::Fields(fields) => fields,
        };
        let key = caching::variant_key(&self.request.key, &fields, &self.request.headers);
        self.keep_signpost(fields);
        let (_, rank, audience) = self.places.looked_at;
        let place = (key, rank, audience);
        if self.places.own.is_some_and(|own| own != place) {
            self.world.fills.also_at(place, &self.fill);
            self.places.variant = Some(place);
        }
        Sharing::Variant(key)
    }

    fn keep_signpost(&self, fields: Vec<HeaderName>) {
        let known = self.world.store.find(&self.request.key);
        let same = match known.as_deref() {
            Some(Entry::Varies(known)) => **known == *fields,
            Some(Entry::Object(_) | Entry::Manifest(_) | Entry::Slice(_) | Entry::Encoded(_))
            | None => false,
        };
        if !same {
            keep::signpost(self.world, self.request.key, fields);
        }
    }

    /// Notes whether the resource is cacheable. Errors do not count, or all requests would go to a
    /// failing origin.
    pub(super) fn note_cacheability(&self, status: StatusCode, sharing: Sharing) {
        let place = self.places.looked_at;
        match sharing {
            Sharing::Nobody(_) if caching::is_failure(status) => {}
            Sharing::Nobody(_) => {
                self.world.fills.mark_uncacheable(place, self.world.host.now());
            }
            Sharing::Variant(_) => self.world.fills.unmark(place),
        }
    }

    /// The head without the fields that must not be reused.
    pub(super) fn reusable<'a>(&self, head: &'a Head) -> Cow<'a, Head> {
        match self.request.reusable(head) {
            Some(headers) => Cow::Owned(head.with(headers)),
            None => Cow::Borrowed(head),
        }
    }
}
