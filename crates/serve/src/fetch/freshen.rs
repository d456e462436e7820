//! Updates a stored copy after a 304: the same content under a new head (RFC 9111 §4.3.4).
//!
//! Waiting requests read the stored content, even if the copy may not be stored any longer.

use std::sync::Arc;

use caching::{Terms, Validators};
use model::object::Head;
use model::{LogPosition, Moment, Object, Tags};

use crate::cache::entry::{CachedResponse, Entry};
use crate::cache::keep;
use crate::cache::lend::Loan;
use crate::cache::manifest::Manifest;
use crate::cache::proof::Proof;
use crate::fetch::fill::writer::Writer;
use crate::fetch::fill::{Brings, Opening, Sharing};
use crate::fetch::task::Fetch;
use crate::origin::Answered;

/// A stored copy, updated after a 304.
pub(super) struct Freshened {
    entry: Arc<Entry>,
    head: Head,
    tags: Tags,
    terms: Option<Terms>,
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
        let terms = self.terms(&head).ok();
        if let Entry::Manifest(_) = entry.as_ref() {
            let etag = |head: &Head| Validators::strong(&head.headers).etag;
            terms.filter(|_| etag(&head).is_some() && etag(&head) == etag(&stored))?;
        }
        // Rule R3: the union of both, since the content is old and the tags are new.
        let tags = self.tags(&head).union(&object.tags);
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
        let sharing = match &terms {
            Some(_) => self.share(&head),
            None => Sharing::Nobody("not-storable-any-more"),
        };
        self.note_cacheability(head.status, sharing);
        let mut opening = Opening {
            head: head.clone(),
            tags: tags.clone(),
            bypass: answer.bypass,
            body_bytes: Some(old.body_bytes),
            trail: answer.trail.clone(),
            source: answer.source.clone(),
            sharing,
            revalidated: true,
            brings: Brings::Whole,
        };
        if let (Some(terms), Sharing::Variant(key)) = (terms, sharing) {
            let (attributes, body) = (old.attributes.clone(), old.body().to_vec());
            let mut object = Object::new(attributes, tags, &self.reusable(&head), body);
            object.body_bytes = old.body_bytes;
            let copy = CachedResponse::new(object, terms).born_by(born_at);
            entry = Arc::new(match entry.as_ref() {
                Entry::Manifest(_) => Entry::Manifest(copy),
                Entry::Object(_) | Entry::Slice(_) | Entry::Encoded(_) | Entry::Varies(_) => {
                    Entry::Object(copy)
                }
            });
            if let Some(manifest) = Manifest::of(key, &entry) {
                opening.brings = Brings::Slice(manifest, None);
            }
            keep::or_lend(self.world, self.request, key, &entry);
        }
        writer.open(opening);
        writer.complete_with(Loan::of(&self.world.host, &entry));
    }
}
