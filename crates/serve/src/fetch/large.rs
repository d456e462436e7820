//! Decides how to take a response that may be large: whole, as one slice of a large object, or not
//! at all.
//!
//! If a viewer asks for a range, only a slice is requested at first. Of a large response that the
//! origin could also send in ranges, only the first slice is taken. A response that cannot be
//! divided is requested whole, and that is remembered for a while.

use std::sync::Arc;

use caching::{Piece, Terms};
use http::StatusCode;
use model::Object;
use model::limits::SLICED_BYTES_MIN;
use wire::exchange::Failure;

use crate::account::Source;
use crate::cache::entry::{CachedResponse, Entry};
use crate::cache::keep;
use crate::cache::manifest::Manifest;
use crate::cache_request::CacheRequest;
use crate::fetch::fill::writer::Writer;
use crate::fetch::fill::{Brings, Opening, Sharing};
use crate::fetch::route::{self, Route};
use crate::fetch::task::Fetch;
use crate::origin::Answered;
use crate::slice::fetch;

/// How to take an answer.
pub(super) enum Arranged {
    /// As it is. If the body breaks off, the rest is requested along this route.
    Whole(Box<Answered>, Route),
    /// As one slice of a large object, with the head of the whole object.
    Slice(Box<Answered>, Part),
}

/// The part of a large object that an answer contains.
pub(super) struct Part {
    number: u64,
    length: u64,
    terms: Terms,
}

enum Arrangement {
    Whole,
    Slice(Part),
    Useless,
}

impl Fetch<'_> {
    /// Decides how to take an answer, and asks again if it is useless.
    pub(super) async fn arranged(
        &self,
        mut answer: Box<Answered>,
        route: Route,
    ) -> Result<Arranged, Failure> {
        match self.arrangement(&mut answer) {
            Arrangement::Whole => return Ok(Arranged::Whole(answer, route)),
            Arrangement::Slice(part) => return Ok(Arranged::Slice(answer, part)),
            Arrangement::Useless => drop(answer),
        }
        let request = Box::new(CacheRequest { slice: None, ..self.request.clone() });
        let mut route = self.route();
        let mut answer =
            Box::pin(route::first_answer(self.world, &request, None, &mut route)).await?;
        let length = answer.body_bytes;
        Ok(match self.part_of_whole(&mut answer, length) {
            Some(part) => Arranged::Slice(answer, part),
            None => Arranged::Whole(answer, route),
        })
    }

    fn arrangement(&self, answer: &mut Answered) -> Arrangement {
        let (world, request) = (self.world, self.request);
        let length = answer.body_bytes;
        match (answer.head.status, request.slice) {
            (StatusCode::PARTIAL_CONTENT, asked) => {
                let is_asked_for = asked.is_some() || answer.source != Source::Origin;
                let piece = caching::piece(&answer.head.headers, length);
                let taken = match piece.filter(|_| is_asked_for) {
                    Some(piece) => self.take_for(piece, answer),
                    None => None,
                };
                match taken {
                    Some(arrangement) => arrangement,
                    None if asked.is_none() => Arrangement::Whole,
                    None => {
                        world.fills.mark_unsliceable(request.key, world.host.now());
                        Arrangement::Useless
                    }
                }
            }
            (StatusCode::RANGE_NOT_SATISFIABLE, Some(_)) => Arrangement::Useless,
            (StatusCode::OK, Some(_)) if answer.source == Source::Origin => {
                if length.is_none_or(|bytes| bytes >= SLICED_BYTES_MIN) {
                    world.fills.mark_unsliceable(request.key, world.host.now());
                }
                Arrangement::Whole
            }
            (_, None) => match self.part_of_whole(answer, length) {
                Some(part) => Arrangement::Slice(part),
                None => Arrangement::Whole,
            },
            (_, Some(_)) => Arrangement::Whole,
        }
    }

    /// Gives a partial response the head of the whole object, if its range can be used.
    fn take_for(&self, piece: Piece, answer: &mut Answered) -> Option<Arrangement> {
        let (Piece::Whole(length) | Piece::Slice { length, .. }) = piece;
        let mut head = answer.head.clone();
        head.status = StatusCode::OK;
        head.headers = caching::fields_of_whole(&head.headers, length);
        let arrangement = match piece {
            Piece::Whole(_) => {
                answer.body_bytes = Some(length);
                Arrangement::Whole
            }
            Piece::Slice { number, length } => {
                let terms = self.terms(&head).ok()?;
                Arrangement::Slice(Part { number, length, terms })
            }
        };
        answer.head = head;
        Some(arrangement)
    }

    /// The first slice of a whole response, if the object is better fetched in slices.
    fn part_of_whole(&self, answer: &mut Answered, length: Option<u64>) -> Option<Part> {
        let (world, head) = (self.world, &answer.head);
        let is_sliced = answer.source == Source::Origin
            && caching::is_better_sliced(head.status, &head.headers, length)
            && !world.fills.is_unsliceable(&self.request.key, world.host.now());
        let terms = is_sliced.then(|| self.terms(head).ok())??;
        Some(Part { number: 0, length: length?, terms })
    }

    /// Stores the manifest, and takes one slice. Waiting requests then fetch the slices they need.
    pub(super) async fn take_slice(&mut self, writer: Writer, answer: Box<Answered>, part: Part) {
        let Part { number, length, terms } = part;
        let Answered { head, trail, source, bypass, body, .. } = *answer;
        let tags = self.tags(&head);
        let sharing = self.share(&head);
        self.note_cacheability(head.status, sharing);
        let Sharing::Variant(key) = sharing else {
            return writer.fail(Failure::Unreachable);
        };
        let reusable = self.reusable(&head);
        let mut object =
            Object::new(self.request.resolved.kept.clone(), tags.clone(), &reusable, Vec::new());
        object.body_bytes = length;
        let entry = Arc::new(Entry::Manifest(CachedResponse::new(object, terms)));
        let Some(manifest) = Manifest::of(key, &entry) else {
            return writer.fail(Failure::Unreachable);
        };
        keep::or_lend(self.world, self.request, key, &entry);
        let (_, rank, audience) = self.places.looked_at;
        let place = (manifest.slice_key(number), rank, audience);
        self.world.fills.also_at(place, &self.fill);
        self.places.slice = Some(place);
        let opening = Opening {
            head: head.clone(),
            tags,
            bypass,
            body_bytes: Some(length),
            trail,
            source,
            sharing,
            revalidated: false,
            brings: Brings::Slice(manifest.clone(), Some(number)),
        };
        writer.open(opening);
        let (world, request) = (self.world, self.request);
        fetch::fill_slice(world, request, writer, &manifest, number, &head, body).await;
    }
}
