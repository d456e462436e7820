//! Updates a stored copy after a 304: the same content under a new head (RFC 9111 §4.3.4).
//!
//! Waiting requests read the stored content, even if the copy may not be stored any longer.

use std::sync::Arc;

use caching::confirm::is_impersonal;
use caching::{Storability, Terms, Unstorable};
use model::fields::{remove_where, stored};
use model::limits::COOKIE_COMPARISON_MEMORY;
use model::object::Head;
use model::{LogPosition, Moment, Tags};
use ports::account::Source;
use ports::entry::proof::Proof;
use ports::{Entry, entry};
use wire::exchange::{Failure, Privacy};

use super::revalidate::{self, Confirmed};
use super::{FillTask, Step, object, sample};
use crate::buffer::{Absent, Brings, Sharing};
use crate::manifest::Manifest;
use crate::upstream::UpstreamResponse;
use crate::versioned;
use crate::world::comparison::{Comparison, Subject};

/// A stored copy, updated after a 304.
pub(super) struct Freshened {
    entry: Arc<Entry>,
    head: Head,
    tags: Tags,
    storability: Storability,
    terms: Result<Terms, Unstorable>,
    born_at: Moment,
}

impl FillTask<'_> {
    /// If a 304 does not confirm the stale copy, the sources are asked again, without validators.
    pub(super) fn classify_not_modified(&mut self, answer: Box<UpstreamResponse>) -> Step {
        let FillTask { world, request, .. } = *self;
        let confirm = |sent| revalidate::confirmed(world, request, sent, &answer);
        let freshened = match self.revalidation.take().map_or(Confirmed::Another, confirm) {
            Confirmed::Purged => return Step::fail(Absent::Overtaken),
            Confirmed::Good(copy, proof) => {
                let as_of = copy.object.head.as_of.min(answer.head.as_of);
                self.stale()
                    .and_then(|it| self.freshened(it, (as_of, copy.born_at, proof), &answer))
            }
            Confirmed::GoodAgain(as_of) => {
                let provenance = (as_of, entry::born_at(&answer.head), None);
                self.stale().and_then(|it| self.freshened(it, provenance, &answer))
            }
            Confirmed::Another => None,
        };
        if let Some(freshened) = freshened {
            Step::Freshen(answer, freshened)
        } else if self.sources.restart(object::route(world, request, &self.listing)) {
            Step::Ask
        } else {
            Step::fail(Failure::Unreachable)
        }
    }

    /// `entry` under the head of `answer`, which says nothing about purges.
    pub(super) fn renewed(
        &self,
        entry: &Arc<Entry>,
        proof: Proof,
        answer: &UpstreamResponse,
    ) -> Option<Box<Freshened>> {
        let copy = entry.copy()?;
        self.freshened(entry, (copy.object.head.as_of, copy.born_at, Some(proof)), answer)
    }

    /// Updates `entry` after a 304 (RFC 9111 §4.3.4). The 304 proves the content, unless
    /// there is only an older `proof`. Returns `None` if the slices of a large object could not be
    /// found under the new head.
    fn freshened(
        &self,
        entry: &Arc<Entry>,
        (as_of, born_at, proof): (LogPosition, Moment, Option<Proof>),
        answer: &UpstreamResponse,
    ) -> Option<Box<Freshened>> {
        let object = &entry.copy()?.object;
        let stored = object.head.unpacked();
        let mut head = Head { as_of, ..caching::freshen(&stored, &answer.head) };
        let is_complete = answer.head.status == http::StatusCode::NOT_MODIFIED
            && answer.privacy == Privacy::Shared
            && self.request.server().is_of_site;
        if object.tags.is_unconfirmed() && is_complete {
            // Further headers may be those of the viewer who has fetched the copy.
            let news = &answer.head.headers;
            remove_where(&mut head.headers, |it| !is_impersonal(it) && !news.contains_key(it));
        }
        proof.into_iter().for_each(|proof| proof.weaken(&mut head, self.world.host.now()));
        // The stored fields may depend on all headers that have selected the copy so far.
        let implicit = [&stored, &answer.head].map(|head| caching::implicit_vary(&head.headers));
        stored::set_implicit_vary(&mut head.headers, &implicit.concat());
        versioned::copy_tags(object, &mut head.headers);
        let storability = self.request.storability(head.status, &head.headers);
        if object.tags.is_unconfirmed() && answer.source == Source::Origin {
            self.restrict(&mut head, &storability);
        }
        let terms = self.terms(&head, &storability, answer.privacy);
        if let Entry::Manifest(_) = entry.as_ref() {
            terms.ok().filter(|_| caching::is_same_version(&head.headers, &stored.headers))?;
        }
        // Rule R3: the union of both, since the content is old and the tags are new.
        let tags = self.tags(&head, storability.states_lifetime).union(&object.tags.confirmed());
        Some(Box::new(Freshened { entry: entry.clone(), head, tags, storability, terms, born_at }))
    }

    pub(super) fn freshen(&mut self, answer: UpstreamResponse, freshened: Freshened) -> Step {
        let Freshened { mut entry, head, tags, storability, terms, born_at } = freshened;
        let old = &entry.copy().expect("only copies are freshened").object;
        let revalidated = answer.head.status == http::StatusCode::NOT_MODIFIED;
        let answer = UpstreamResponse {
            head,
            body_bytes: Some(old.body_bytes),
            storability: Some(storability),
            ..answer
        };
        if let Some(key) = self.mark(&answer, terms) {
            // The origin has confirmed the copy for a viewer with credentials.
            sample::note(
                self.world,
                (key, Subject::Credentials),
                Comparison::Same,
                COOKIE_COMPARISON_MEMORY,
            );
        }
        let mut fill_head = self.fill_head(answer, tags, terms, Some(&entry));
        fill_head.revalidated = revalidated;
        if let (Ok(terms), Sharing::Variant(key)) = (terms, fill_head.sharing) {
            let head = self.stored_head(&fill_head, &fill_head.head);
            entry = Arc::new(entry.under(&head, fill_head.tags.clone(), terms, born_at));
            if let Some(manifest) = Manifest::of(key, &entry) {
                fill_head.brings = Brings::Slices(manifest, None);
            }
        } else {
            fill_head.sharing = Sharing::Nobody("not-storable-any-more");
        }
        Step::Store(entry, Arc::new(fill_head), None)
    }
}
