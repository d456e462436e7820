//! The loop that moves a body into a fill, and collects it for the store.

use std::sync::Arc;

use bytes::Bytes;
use caching::Terms;
use futures_util::StreamExt;
use http::{HeaderMap, StatusCode};
use model::limits::{CHUNK_BYTES_MAX, HIT_FOR_MISS, OBJECT_BYTES_MAX};
use model::object::Head;
use model::{Moment, Object};
use ports::account::Source;
use ports::entry::proof::Proof;
use ports::{Body, BodyError, BodyStream, CachedResponse, Chunk, DerivedKind, Entry};

use super::{Abort, FillTask, Step, Target, resume};
use crate::buffer::{FillHead, Sharing};
use crate::cache_request::{CacheRequest, Occasion};
use crate::lineage::Lineage;

/// A body that is arriving.
pub(super) struct Transfer {
    fill_head: Arc<FillHead>,
    body: BodyStream,
    /// `None` if it is not to be stored.
    parts: Option<EntryParts>,
    /// The head to store, if the body was resumed.
    weakened: Option<Box<Head>>,
    resumes_left: u32,
    /// Whether the rest is asked for elsewhere once its peer is ejected.
    may_switch: bool,
    is_broken: bool,
    /// From when it counts as an endless stream, if it may be one.
    endless_from: Option<Moment>,
}

/// What an entry needs besides head and body.
pub(super) enum EntryParts {
    Object(Terms),
    Slice(Terms),
    Derived(DerivedKind, Box<Lineage>),
}

impl FillTask<'_> {
    /// A private body leaves the fill at once, and goes on as on the pass path. A body that is here
    /// already needs no reservation, and no reader waits for its pieces.
    pub(super) fn take_body(
        &mut self,
        fill_head: FillHead,
        body: Body,
        parts: Option<EntryParts>,
    ) -> Step {
        let has_stated_length = self.expected_bytes(&fill_head) == body.bytes();
        // Equal requests that have joined get a 5xx too.
        if has_stated_length && fill_head.is_private() && !fill_head.head.status.is_server_error() {
            let body = match self.resources.share.take() {
                Some(share) => share.during(body),
                None => body,
            };
            self.writer.hand_over(fill_head, body);
            return Step::Done;
        }
        let (chunks, bytes, parts) = match (&body, parts) {
            (Body::Whole { chunks, bytes }, Some(parts)) if has_stated_length => {
                (chunks, *bytes, parts)
            }
            (_, parts) => return self.open(fill_head, body.into_stream(), parts),
        };
        // A piece would keep its whole buffer in memory. A small one is copied anyway.
        let pieces = chunks.iter().flat_map(|it| it.chunks(CHUNK_BYTES_MAX));
        let copies = || pieces.map(Bytes::copy_from_slice).collect();
        let blocks = if Object::packs(bytes) { chunks.to_vec() } else { copies() };
        match self.entry(parts, &fill_head, &fill_head.head, blocks) {
            Some(entry) => Step::Store(entry, Arc::new(fill_head), None),
            None => self.open(fill_head, body.into_stream(), None),
        }
    }

    /// Publishes the head, and reserves the memory for a body that is to be stored.
    pub(super) fn open(
        &mut self,
        mut fill_head: FillHead,
        body: BodyStream,
        mut parts: Option<EntryParts>,
    ) -> Step {
        // All of it at once, so that collecting it does not fail half-way.
        self.reserve(&mut parts, fill_head.body_bytes.unwrap_or_default());
        fill_head.is_stored &= parts.is_some();
        // The origin is not asked again for what it has made for one request.
        let may_resume = self.is_object()
            && !fill_head.is_private()
            && fill_head.head.status != StatusCode::PARTIAL_CONTENT;
        Step::Stream(Box::new(Transfer {
            may_switch: may_resume
                && matches!(fill_head.sharing, Sharing::Variant(_))
                && !self.has_slow_source(&fill_head),
            is_broken: false,
            endless_from: self.endless_from(&fill_head),
            fill_head: self.writer.open(fill_head),
            body,
            parts,
            weakened: None,
            resumes_left: if may_resume { resume::ATTEMPTS_MAX } else { 0 },
        }))
    }

    pub(super) async fn stream(&mut self, mut transfer: Box<Transfer>) -> Step {
        let expected = self.expected_bytes(&transfer.fill_head);
        let end = loop {
            let chunk = match transfer.body.next().await {
                Some(Ok(Chunk::Data(chunk))) => chunk,
                Some(Ok(Chunk::Trailers(_))) => continue,
                Some(Err(BodyError::GivenUp)) => break Err(Abort::GivenUp),
                Some(Err(_)) => break Err(Abort::Broken),
                None => break Ok(()),
            };
            let is_endless = transfer.endless_from.is_some_and(|it| it <= self.world.host.now());
            if is_endless {
                // It is still collected: a body that ends was a download, and is stored.
                self.writer.refuse_new_readers();
            }
            if !self.is_wanted(&chunk, expected, is_endless) && self.writer.abandon().is_err() {
                break Err(Abort::Abandoned);
            }
            let bytes = self.writer.written_bytes() + chunk.len() as u64;
            if transfer.parts.is_some() && transfer.fill_head.body_bytes < Some(bytes) {
                self.reserve(&mut transfer.parts, bytes);
            }
            if expected == Some(bytes)
                && let Some(entry) = self.collect(&mut transfer, &chunk)
            {
                return Step::Store(entry, transfer.fill_head, Some(transfer.body));
            }
            if self.writer.push(chunk).await.is_err() {
                break Err(Abort::Abandoned);
            }
            // The peer has just been ejected, and another one may send the rest sooner.
            if transfer.may_switch
                && expected != Some(bytes)
                && self.has_slow_source(&transfer.fill_head)
            {
                return Step::Resume(transfer);
            }
        };
        transfer.is_broken = true;
        self.note_size(&transfer.fill_head);
        match end {
            _ if expected.map_or(end.is_ok(), |bytes| bytes == self.writer.written_bytes()) => {
                let entry = self.collect(&mut transfer, &Bytes::new());
                entry.map_or(Step::Done, |entry| Step::Store(entry, transfer.fill_head, None))
            }
            Ok(()) | Err(Abort::Broken) => Step::Resume(transfer),
            Err(reason) => Step::Abort(reason),
        }
    }

    pub(super) async fn resume(&mut self, mut transfer: Box<Transfer>) -> Step {
        let FillHead { head, source, sharing, .. } = &*transfer.fill_head;
        let is_from_origin = *source == Source::Origin;
        let failed = Step::Abort(if is_from_origin { Abort::GivenUp } else { Abort::Broken });
        let (Some(route), 1..) = (&mut self.sources.route, transfer.resumes_left) else {
            return failed;
        };
        route.note_broken(source);
        let head = transfer.weakened.as_deref().unwrap_or(head);
        let request = match sharing {
            Sharing::Variant(_) if is_from_origin => {
                &self.request.clone().without_credentials_for(head)
            }
            Sharing::Variant(key) => {
                &self.request.clone().without_credentials_for(head).in_coding_of(*key, head)
            }
            Sharing::Nobody(_) | Sharing::Private(_) => self.request,
        };
        let occasion = if is_from_origin { Occasion::Completion } else { Occasion::Wish };
        let written = (self.writer.written_bytes(), Some(&self.writer));
        let rest = resume::rest(self.world, request, written, head, &mut self.sources, occasion);
        transfer.may_switch = false;
        let Some((rest, body)) = rest.await else {
            // A slow body is better than none.
            return if transfer.is_broken { failed } else { Step::Stream(transfer) };
        };
        // Rule R3: the whole body is only as recent, and as well proven, as its oldest part.
        let mut head = Box::new(Head { as_of: head.as_of.min(rest.as_of), ..head.clone() });
        Proof::of(&rest).weaken(&mut head, self.world.host.now());
        transfer.weakened = Some(head);
        transfer.body = body;
        transfer.resumes_left -= 1;
        Step::Stream(transfer)
    }

    /// Reserves `bytes` in all for a body that is to be stored. Otherwise it is only streamed.
    fn reserve(&mut self, parts: &mut Option<EntryParts>, bytes: u64) {
        let empty = || self.world.fills.memory.empty_permit(self.request.site());
        let memory = self.resources.memory.get_or_insert_with(empty);
        parts.take_if(|_| bytes > OBJECT_BYTES_MAX || !memory.resize(bytes));
        if parts.is_none() {
            self.writer.stop_retaining();
        }
    }

    fn expected_bytes(&self, FillHead { head, body_bytes, .. }: &FillHead) -> Option<u64> {
        if self.is_object() { caching::stated_length(&head.headers) } else { *body_bytes }
    }

    fn endless_from(&self, FillHead { head, body_bytes, .. }: &FillHead) -> Option<Moment> {
        let may_be_endless = body_bytes.is_none()
            && self.is_object()
            && caching::may_be_endless(&head.headers, &self.request.behavior().cache_policy);
        may_be_endless.then(|| head.received_at.plus(caching::ENDLESS_AFTER))
    }

    fn has_slow_source(&self, fill_head: &FillHead) -> bool {
        matches!(&fill_head.source, Source::Peer(name, _) if self.world.outliers.is_ejected(name))
    }

    pub(super) fn is_object(&self) -> bool {
        matches!(self.target, Target::Object { .. })
    }

    /// Whether to take `chunk`: for the fill's readers, or for the cache alone.
    fn is_wanted(&self, chunk: &Bytes, expected: Option<u64>, is_endless: bool) -> bool {
        let CacheRequest { party, purpose, .. } = *self.request;
        if !self.is_object() || purpose.is_for_cache() || self.writer.readers() > 0 {
            return true;
        }
        let left = expected.map(|bytes| bytes.saturating_sub(self.writer.written_bytes()));
        !is_endless
            && self.world.fills.leftovers.take(
                party,
                chunk.len() as u64,
                left,
                self.world.host.now(),
            )
    }

    /// Remembers whether a body whose length was unknown is too large to be stored.
    fn note_size(&self, fill_head: &FillHead) {
        let (Sharing::Variant(key), None) = (fill_head.sharing, fill_head.body_bytes) else {
            return;
        };
        let fills = &self.world.fills;
        match self.writer.written_bytes() > fills.body_bytes_max() {
            true => fills.marks.too_large.set(key, (), self.world.host.now(), HIT_FOR_MISS),
            false => fills.marks.too_large.clear(key),
        }
    }

    /// The entry for the body that ends with `last`, if it may be stored and is still in memory.
    fn collect(&self, transfer: &mut Transfer, last: &Bytes) -> Option<Arc<Entry>> {
        let parts = transfer.parts.take()?;
        let blocks = self.writer.collected_and(last)?;
        let head = transfer.weakened.as_deref().unwrap_or(&transfer.fill_head.head);
        self.entry(parts, &transfer.fill_head, head, blocks)
    }

    fn entry(
        &self,
        parts: EntryParts,
        fill_head: &FillHead,
        head: &Head,
        blocks: Vec<Bytes>,
    ) -> Option<Arc<Entry>> {
        Some(Arc::new(match parts {
            EntryParts::Object(_) if self.expected().is_some_and(|it| !it.has_body(&blocks)) => {
                return None;
            }
            EntryParts::Object(terms) => Entry::Object(self.copy(fill_head, head, terms, blocks)),
            EntryParts::Slice(terms) => {
                // Purges match the manifest's URL and tags (rule R16).
                let url = self.request.resolved.stored_url.clone();
                let head = head.with(HeaderMap::new());
                let object = Object::new(url, fill_head.tags.clone(), &head, blocks);
                Entry::Slice(CachedResponse::new(object, terms))
            }
            EntryParts::Derived(kind, lineage) => {
                let is_persistent =
                    matches!(self.target, Target::Derived { is_persistent: true, .. });
                lineage.into_entry(kind, is_persistent, blocks)?
            }
        }))
    }
}
