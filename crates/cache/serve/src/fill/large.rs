//! Decides how to take a response that may be large: as it is, or in slices.
//!
//! No response is thrown away. One that cannot be cut into slices is passed on as it came, be it
//! the whole object or a range of it.

use std::mem;
use std::sync::Arc;

use caching::{Part, Ranged, Terms, Validators};
use http::{Method, StatusCode};
use model::limits::{HIT_FOR_MISS, SLICED_BYTES_MIN};
use model::object::Head;
use ports::account::Source;
use ports::{Body, Entry};
use wire::exchange::{Failure, Privacy};

use crate::buffer::download::Download;
use crate::buffer::{Brings, Sharing};
use crate::fill::{FillTask, Step};
use crate::manifest::Manifest;
use crate::upstream::UpstreamResponse;
use crate::versioned;

/// The slices of a large object that an answer contains.
pub(super) struct Slices {
    part: Part,
    terms: Terms,
}

impl FillTask<'_> {
    /// The slices in an answer, if it is to be stored in slices. If so, or if it is a range with
    /// every byte that others may get too, it gets the head of the whole object.
    pub(super) fn slices_of(&self, answer: &mut UpstreamResponse) -> Option<Slices> {
        match answer.head.status {
            StatusCode::OK if answer.source == Source::Origin => self.slices_of_whole(answer),
            StatusCode::PARTIAL_CONTENT => self.slices_of_part(answer),
            _ => None,
        }
    }

    fn slices_of_whole(&self, answer: &UpstreamResponse) -> Option<Slices> {
        let request = self.request;
        let head = &answer.head;
        if !caching::is_better_sliced(head.status, &head.headers, answer.body_bytes) {
            return None;
        }
        let length = answer.body_bytes?;
        if versioned::must_stay_whole(&head.headers, length) {
            return None;
        }
        let ranged =
            caching::resolve(&Method::GET, &request.headers, head.status, &head.headers, length);
        let is_whole_due = request.has_range() && ranged == Ranged::Whole;
        if request.slice.is_some() && !is_whole_due {
            self.mark_unsliceable();
        }
        if self.world.fills.marks.unsliceable.has(request.key, self.world.host.now()) {
            return None;
        }
        self.slices(head, answer.privacy, Part::whole(length))
    }

    fn slices_of_part(&self, answer: &mut UpstreamResponse) -> Option<Slices> {
        let request = self.request;
        let is_unasked = request.slice.is_none()
            && (answer.source == Source::Origin || answer.privacy == Privacy::Private);
        caching::stated_part(&answer.head.headers).filter(|_| !is_unasked)?;
        let Some(part) = caching::part(&answer.head.headers, answer.body_bytes) else {
            self.mark_unsliceable();
            return None;
        };
        let headers = caching::fields_of_whole(&answer.head.headers, part.length);
        let whole = Head { status: StatusCode::OK, ..answer.head.with(headers) };
        let privacy = answer.privacy;
        let is_small = part.is_whole() && part.length < SLICED_BYTES_MIN;
        let slices = (!is_small).then(|| self.slices(&whole, privacy, part)).flatten();
        if slices.is_some() || part.is_whole() && privacy != Privacy::Private {
            answer.head = whole;
            answer.body_bytes = Some(part.length);
            answer.storability = None;
        } else if answer.source == Source::Origin && !self.has_version(&whole, part.length) {
            self.mark_unsliceable();
        }
        slices
    }

    fn slices(&self, whole: &Head, privacy: Privacy, part: Part) -> Option<Slices> {
        if self.expected().is_some_and(|expected| expected.needs_body()) {
            return None;
        }
        let terms = match privacy {
            // The other slices are only to be had by the manifest, whatever the request says.
            Privacy::Shared | Privacy::Stale => self.request.anonymous_terms(whole),
            Privacy::Private | Privacy::Unshared => {
                self.terms(whole, &self.request.storability(whole.status, &whole.headers), privacy)
            }
        };
        let is_useful = !part.slices().is_empty() && self.has_version(whole, part.length);
        terms.ok().filter(|_| is_useful).map(|terms| Slices { part, terms })
    }

    /// Whether slices of other responses can be recognised as parts of this one. Two origins may
    /// give one date to different content, and so may two queries of a redirect's target.
    fn has_version(&self, whole: &Head, length: u64) -> bool {
        let is_dated = Validators::strong(&whole.headers).is_none();
        caching::version(&self.request.key, &whole.headers, length).is_some()
            && !(is_dated
                && (self.request.has_origin_group() || !self.request.server().has_stable_url))
    }

    /// Remembers that the origin does not serve this resource in slices.
    pub(super) fn mark_unsliceable(&self) {
        let now = self.world.host.now();
        self.world.fills.marks.unsliceable.set(self.request.key, (), now, HIT_FOR_MISS);
    }

    /// Makes the manifest, and hands the body to the waiting requests, which read on as they need.
    pub(super) fn split(
        &mut self,
        mut answer: UpstreamResponse,
        Slices { part, terms }: Slices,
    ) -> Step {
        let policy = &self.request.behavior().cache_policy;
        let tags = self.tags(&answer.head, caching::states_lifetime(&answer.head.headers, policy));
        let body = mem::replace(&mut answer.body, Body::Empty).into_stream();
        self.mark(&answer, Ok(terms));
        let mut fill_head = self.fill_head(answer, tags, Ok(terms), None);
        let mut copy = self.copy(&fill_head, &fill_head.head, terms, Vec::new());
        copy.object.body_bytes = part.length;
        let entry = Arc::new(Entry::Manifest(copy));
        let Sharing::Variant(key) = fill_head.sharing else { unreachable!("it has terms") };
        let Some(manifest) = Manifest::of(key, &entry) else {
            return Step::fail(Failure::Unreachable);
        };
        let downloads = &self.world.fills.downloads;
        let object = (manifest.clone(), self.listing.key.tier);
        let share = self.resources.share.take();
        let download = Download::begin(downloads, self.request, object, part, body, share);
        fill_head.brings = Brings::Slices(manifest, Some(download));
        Step::Store(entry, Arc::new(fill_head), None)
    }
}
