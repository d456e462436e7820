//! Decides how to take a response that may be large: as it is, or in slices.
//!
//! No response is thrown away. One that cannot be cut into slices is passed on as it came, be it
//! the whole object or a range of it.

use std::sync::Arc;

use caching::{Part, Ranged, Terms, Validators};
use http::{Method, StatusCode};
use model::Object;
use model::limits::SLICED_BYTES_MIN;
use model::object::Head;
use ports::account::Source;
use ports::{CachedResponse, Entry};
use wire::exchange::{Failure, Privacy};

use crate::fetch::task::Fetch;
use crate::fill::download::Download;
use crate::fill::writer::Writer;
use crate::fill::{Brings, Opening, Sharing};
use crate::manifest::Manifest;
use crate::origin::Answered;
use crate::shares::Share;

/// The slices of a large object that an answer contains.
pub(super) struct Slices {
    part: Part,
    terms: Terms,
}

impl Fetch<'_> {
    /// The slices in an answer, if it is to be stored in slices. If so, or if it is a range with
    /// every byte that others may get too, it gets the head of the whole object.
    pub(super) fn slices_of(&self, answer: &mut Answered) -> Option<Slices> {
        match answer.head.status {
            StatusCode::OK if answer.source == Source::Origin => self.slices_of_whole(answer),
            StatusCode::PARTIAL_CONTENT => self.slices_of_part(answer),
            _ => None,
        }
    }

    fn slices_of_whole(&self, answer: &Answered) -> Option<Slices> {
        let (fills, request, head) = (&self.world.fills, self.request, &answer.head);
        if !caching::is_better_sliced(head.status, &head.headers, answer.body_bytes) {
            return None;
        }
        let length = answer.body_bytes?;
        let ranged =
            caching::resolve(&Method::GET, &request.headers, head.status, &head.headers, length);
        let is_whole_due = request.has_range() && ranged == Ranged::Whole;
        if request.slice.is_some() && !is_whole_due {
            fills.mark_unsliceable(request.key, self.world.host.now());
        }
        if fills.is_unsliceable(&request.key, self.world.host.now()) {
            return None;
        }
        self.slices(head, answer.privacy, Part::whole(length))
    }

    fn slices_of_part(&self, answer: &mut Answered) -> Option<Slices> {
        let request = self.request;
        let is_unasked = request.slice.is_none()
            && (answer.source == Source::Origin || answer.privacy == Privacy::Private);
        caching::stated_part(&answer.head.headers).filter(|_| !is_unasked)?;
        let Some(part) = caching::part(&answer.head.headers, answer.body_bytes) else {
            self.world.fills.mark_unsliceable(request.key, self.world.host.now());
            return None;
        };
        let headers = caching::fields_of_whole(&answer.head.headers, part.length);
        let whole = Head { status: StatusCode::OK, ..answer.head.with(headers) };
        // An older node only sends a slice of what it shares.
        let privacy = match answer.privacy {
            Privacy::Unknown => Privacy::Shared,
            privacy => privacy,
        };
        let is_small = part.is_whole() && part.length < SLICED_BYTES_MIN;
        let slices = (!is_small).then(|| self.slices(&whole, privacy, part)).flatten();
        if slices.is_some() || part.is_whole() && privacy != Privacy::Private {
            answer.head = whole;
            answer.body_bytes = Some(part.length);
            answer.storability = None;
        } else if answer.source == Source::Origin && !self.has_version(&whole, part.length) {
            self.world.fills.mark_unsliceable(request.key, self.world.host.now());
        }
        slices
    }

    fn slices(&self, whole: &Head, privacy: Privacy, part: Part) -> Option<Slices> {
        if self.expected.as_ref().is_some_and(|expected| expected.needs_body()) {
            return None;
        }
        let terms = match privacy {
            // The other slices are only to be had by the manifest, whatever the request says.
            Privacy::Shared | Privacy::Stale => self.request.anonymous_terms(whole),
            Privacy::Private | Privacy::Unshared | Privacy::Unknown => {
                self.terms(whole, &self.request.storability(whole.status, &whole.headers), privacy)
            }
        };
        let is_useful = !part.slices().is_empty() && self.has_version(whole, part.length);
        terms.ok().filter(|_| is_useful).map(|terms| Slices { part, terms })
    }

    /// Whether slices of other responses can be recognised as parts of this one. Two origins may
    /// give one date to different content.
    fn has_version(&self, whole: &Head, length: u64) -> bool {
        let is_dated = Validators::strong(&whole.headers).is_none();
        caching::version(&self.request.key, &whole.headers, length).is_some()
            && !(is_dated && self.request.has_origin_group())
    }

    /// Stores the manifest, and hands the body to the waiting requests, which read on as they need.
    pub(super) fn take_slices(
        &mut self,
        writer: Writer,
        answer: Answered,
        Slices { part, terms }: Slices,
        share: Option<Share>,
    ) {
        let (world, request) = (self.world, self.request);
        let policy = &request.behavior().cache_policy;
        let tags = self.tags(&answer.head, caching::states_lifetime(&answer.head.headers, policy));
        let sharing = self.sharing(&answer.head, &answer, Ok(terms));
        let Answered { head, trail, source, bypass, body, .. } = answer;
        let Sharing::Variant(key) = sharing else { return writer.fail(Failure::Unreachable) };
        let kept = request.resolved.kept.clone();
        let mut object = Object::new(kept, tags.clone(), &self.reusable(&head), Vec::new());
        object.body_bytes = part.length;
        let entry = Arc::new(Entry::Manifest(CachedResponse::new(object, terms)));
        let Some(manifest) = Manifest::of(key, &entry) else {
            return writer.fail(Failure::Unreachable);
        };
        let (_, rank, _) = self.places.looked_at;
        let download = Download::begin(
            &world.fills.downloads,
            request,
            (manifest.clone(), rank),
            part,
            body.into_stream(),
            share,
        );
        self.keep(key, &entry);
        writer.open(Opening {
            head,
            tags,
            bypass,
            body_bytes: Some(part.length),
            trail,
            source,
            sharing,
            is_stored: true,
            revalidated: false,
            is_stale: self.is_stale,
            storability: None,
            brings: Brings::Slices(manifest, Some(download)),
        });
        writer.complete();
    }
}
