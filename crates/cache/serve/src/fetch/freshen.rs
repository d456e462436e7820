//! Updates a stored copy after a 304: the same content under a new head (RFC 9111 §4.3.4).
//!
//! Waiting requests read the stored content, even if the copy may not be stored any longer.

use std::sync::Arc;

use caching::{Terms, Unstorable};
use model::fields::stored;
use model::object::Head;
use model::{LogPosition, Moment, Tags};
use ports::Entry;
use ports::entry::proof::Proof;

use crate::fetch::cookies;
use crate::fetch::task::Fetch;
use crate::fill::writer::Writer;
use crate::fill::{Brings, Opening, Sharing};
use crate::lend::Loan;
use crate::manifest::Manifest;
use crate::origin::Answered;
use crate::world::cookies::CookieComparison;

/// A stored copy, updated after a 304.
pub(super) struct Freshened {
    entry: Arc<Entry>,
    head: Head,
    tags: Tags,
    terms: Result<Terms, Unstorable>,
    born_at: Moment,
}

impl Fetch<'_> {
    /// Updates the stored `entry` after a 304 (RFC 9111 §4.3.4). The 304 proves the content, unless
    /// there is only an older `proof`. Returns `None` if the slices of a large object could not be
    /// found under the new head.
    pub(super) fn freshened(
        &self,
        entry: Option<&Arc<Entry>>,
        (as_of, born_at, proof): (LogPosition, Moment, Option<Proof>),
        answer: &Answered,
    ) -> Option<Freshened> {
        let entry = entry?;
        let object = &entry.copy()?.object;
        let stored = object.head.unpacked();
        let mut head = Head { as_of, ..caching::freshen(&stored, &answer.head) };
        proof.into_iter().for_each(|proof| proof.weaken(&mut head, self.world.host.now()));
        // The stored fields may depend on all headers that have selected the copy so far.
        let implicit = [&stored, &answer.head].map(|head| caching::implicit_vary(&head.headers));
        stored::set_implicit_vary(&mut head.headers, &implicit.concat());
        if object.tags.is_versioned() {
            caching::add_tag(&mut head.headers, model::tag::VERSIONED);
            if caching::has_added_tag(&stored.headers, model::tag::CREDENTIALED) {
                caching::add_tag(&mut head.headers, model::tag::CREDENTIALED);
            }
        }
        let storability = self.request.storability(head.status, &head.headers);
        let terms = self.terms(&head, &storability, answer.privacy);
        if let Entry::Manifest(_) = entry.as_ref() {
            terms.ok().filter(|_| caching::is_same_version(&head.headers, &stored.headers))?;
        }
        // Rule R3: the union of both, since the content is old and the tags are new.
        let tags = self.tags(&head, storability.states_lifetime).union(&object.tags);
        Some(Freshened { entry: entry.clone(), head, tags, terms, born_at })
    }

    /// Stores the updated copy, and passes it to the waiting requests.
    pub(super) fn keep_freshened(
        &mut self,
        writer: Writer,
        freshened: Freshened,
        answer: &Answered,
    ) {
        let Freshened { mut entry, head, tags, terms, born_at } = freshened;
        let old = &entry.copy().expect("only copies are freshened").object;
        let sharing = match self.sharing(&head, answer, terms) {
            Sharing::Nobody(_) | Sharing::Private(_) => Sharing::Nobody("not-storable-any-more"),
            sharing @ Sharing::Variant(_) => sharing,
        };
        if let Some(key) = self.comparable {
            // The origin has confirmed the copy for a viewer with a cookie.
            cookies::note(self.world, key, CookieComparison::Same);
        }
        let mut opening = Opening {
            head: head.clone(),
            tags: tags.clone(),
            bypass: answer.bypass,
            body_bytes: Some(old.body_bytes),
            trail: answer.trail.clone(),
            source: answer.source.clone(),
            sharing,
            is_stored: true,
            revalidated: answer.head.status == http::StatusCode::NOT_MODIFIED,
            is_stale: self.is_stale,
            storability: None,
            brings: Brings::Whole,
        };
        if let (Ok(terms), Sharing::Variant(key)) = (terms, sharing) {
            entry = Arc::new(entry.under(&self.reusable(&head), tags, terms, born_at));
            if let Some(manifest) = Manifest::of(key, &entry) {
                opening.brings = Brings::Slices(manifest, None);
            }
            self.keep(key, &entry);
        }
        writer.open(opening);
        writer.complete_with(Loan::of(&self.world.host, &entry));
    }
}
