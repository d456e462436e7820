//! Which copies of a resource a request selects, and where the response to it is stored.

use std::borrow::Cow;

use caching::Ranged;
use caching::slot::{Accepted, Slot};
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, IF_RANGE, ORIGIN, RANGE};
use http::{HeaderMap, HeaderName, StatusCode};
use model::fields::stored;
use model::image::Transform;
use model::object::Head;
use model::{CacheKey, RequestHeaders};
use policy::SharedRequest;

use super::CacheRequest;

impl CacheRequest {
    /// The key whose owners it asks. All sizes of an image have the owners of their original.
    pub(crate) fn routing_key(&self) -> CacheKey {
        match self.headers.metadata.image {
            Some(_) => self.resolved.original_key(&self.headers),
            None => self.key,
        }
    }

    /// The request for this size and format of its image, or for the original. Only whole
    /// responses are fetched for it, and only through the cache.
    pub(crate) fn with_image(mut self, image: Option<Transform>) -> CacheRequest {
        self.headers.metadata.image = image;
        CacheRequest {
            key: self.resolved.key(&self.headers),
            slice: None,
            may_pass: false,
            dictionary: None,
            ..self
        }
    }

    /// The key under which the response with `head` is stored.
    pub(crate) fn variant(&self, head: &Head) -> CacheKey {
        self.variant_with(&caching::selectors(&head.headers).into_fields(), head)
    }

    /// The same if `fields` are those that select it.
    pub(crate) fn variant_with(&self, fields: &[HeaderName], head: &Head) -> CacheKey {
        let slot = (head.status == StatusCode::OK && self.has_slots(fields))
            .then(|| Accepted::of(&self.headers).slot_of(&head.headers, self.slice.is_some()));
        // Some players offer no compression, and buckets often do not know the types of segments.
        let is_for_players = self.behavior().prefetch_segments;
        let widened = |slot| {
            if is_for_players && slot == Slot::Identity { Slot::IdentityForAll } else { slot }
        };
        match slot.flatten().map(widened).filter(|slot| self.slots().any(|it| it == *slot)) {
            Some(slot) => slot.key(&self.base_key(fields, &self.headers)),
            None => self.variant_by(fields, &self.headers),
        }
    }

    /// The keys of all copies that `fields` select for it, the best first. The last one is for its
    /// exact headers.
    pub(crate) fn variants<'a>(
        &'a self,
        fields: &'a [HeaderName],
    ) -> impl Iterator<Item = CacheKey> + 'a {
        let slots = self.has_slots(fields).then(|| {
            let base = self.base_key(fields, &self.headers);
            self.slots().map(move |slot| slot.key(&base))
        });
        let exact = move || self.variant_by(fields, &self.headers);
        // A client that reads ranges stays with the copy that the origin has sent for those.
        let first = (slots.is_some() && self.slice.is_some()).then(exact);
        first.into_iter().chain(slots.into_iter().flatten()).chain(std::iter::once_with(exact))
    }

    /// For a range, the origin chooses among several codings: the best slot changes as others fill.
    fn slots(&self) -> impl Iterator<Item = Slot> + use<> {
        let accepted = Accepted::of(&self.headers);
        let is_encoded = |slot: &Slot| matches!(slot, Slot::Encoded(_));
        let is_range = self.slice.is_some() || self.headers.contains_key(RANGE);
        let is_ambiguous = is_range && accepted.slots().filter(is_encoded).count() > 1;
        accepted.slots().filter(move |slot| !is_ambiguous || !is_encoded(slot))
    }

    /// The request for more of the copy under `key` with `head`. If that is in a slot, the origin
    /// might choose another coding for this client.
    pub(crate) fn in_coding_of(mut self, key: CacheKey, head: &Head) -> CacheRequest {
        let fields = caching::selectors(&head.headers).into_fields();
        if self.has_slots(&fields)
            && key != self.variant_by(&fields, &self.headers)
            && let Some(coding) = Accepted::of(&self.headers).narrowed_to(&head.headers)
        {
            self.headers.insert(ACCEPT_ENCODING, coding);
        }
        self
    }

    /// What it gets of a `response` with so many `bytes`. `If-Range` proves nothing if the client may
    /// have begun with another coding: many origins give all the same validators.
    pub(crate) fn ranged(&self, status: StatusCode, response: &HeaderMap, bytes: u64) -> Ranged {
        let is_ambiguous = self.headers.contains_key(IF_RANGE)
            && response.contains_key(CONTENT_ENCODING)
            && self.has_slots(&caching::vary(response).into_fields())
            && Accepted::of(&self.headers).narrowed_to(response).is_some();
        if is_ambiguous {
            Ranged::Whole
        } else {
            caching::resolve(&self.method, &self.headers, status, response, bytes)
        }
    }

    /// Whether the copies that `fields` select are stored by their coding: not if `Accept-Encoding`
    /// is in the cache key.
    pub(crate) fn has_slots(&self, fields: &[HeaderName]) -> bool {
        let policy = &self.behavior().cache_policy;
        fields.contains(&ACCEPT_ENCODING)
            && !policy.normalises_accept_encoding()
            && !policy.headers.listed().iter().any(|it| it.as_header() == ACCEPT_ENCODING)
    }

    /// The key that `headers` select by `fields` without `Accept-Encoding`.
    pub(crate) fn base_key(&self, fields: &[HeaderName], headers: &RequestHeaders) -> CacheKey {
        let others = fields.iter().filter(|name| *name != ACCEPT_ENCODING).cloned();
        self.variant_by(&Vec::from_iter(others), headers)
    }

    /// The key of the variant that a request with `headers` selects by `fields`.
    pub fn variant_by(&self, fields: &[HeaderName], headers: &RequestHeaders) -> CacheKey {
        if !fields.contains(&stored::CONTEXT) {
            return caching::variant_key(&self.key, fields, headers);
        }
        let headers = SharedRequest { headers, ..self.shared() }.with_context();
        caching::variant_key(&self.key, fields, &headers)
    }

    /// Whether a response with `status` that `fields` select may answer the request. Content also
    /// answers requests with further headers, except `Origin`. An error or a temporary redirect
    /// does not: it may be the answer to a missing API key.
    pub(crate) fn accepts(&self, status: StatusCode, fields: &[HeaderName]) -> bool {
        let is_content = status.is_success() || matches!(status.as_u16(), 300 | 301 | 308);
        if !is_content {
            return self.is_selected_by(fields);
        }
        !self.headers.contains_key(ORIGIN)
            || fields.contains(&ORIGIN)
            || !self.shared().may_select(&ORIGIN)
    }

    /// Whether `fields` name all its headers that may select a copy.
    pub(super) fn is_selected_by(&self, fields: &[HeaderName]) -> bool {
        self.shared().selecting().iter().all(|name| fields.contains(name))
    }

    /// Whether the response with `head`, which is shared under `key`, may answer the request.
    pub(crate) fn selects(&self, head: &Head, key: CacheKey) -> bool {
        let fields = caching::selectors(&head.headers).into_fields();
        self.variants(&fields).any(|it| it == key)
            && (self.accepts(head.status, &fields)
                || caching::has_added_tag(&head.headers, model::tag::VERSIONED)
                    && caching::kept::allows_any_origin(&head.headers))
            && !self.distrusts(head.status, || Cow::Borrowed(&head.headers))
            && stored::anonymous(&head.headers).is_none_or(|it| self.takes_anonymous(it, &fields))
            && self.target().is_none_or(|it| caching::redirect::accepts(it, &head.headers))
    }
}
