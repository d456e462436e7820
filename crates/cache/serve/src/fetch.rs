//! Fetches a response: asks the tiers above for it, streams it into a fill, and stores it if it may
//! be stored.
//!
//! Each fetch runs on its own, so it continues when the request that started it is cancelled.
//! Content is checked against purges before it is stored, and again at every look-up. So a response
//! that raced a purge is never served from the cache.

pub(crate) mod share;
pub(crate) mod uncacheable;
pub(crate) mod memory_budget;
pub(crate) mod collapse;
pub(crate) mod route;
pub(crate) mod revalidate;
mod task;
mod crowd;
mod freshen;
mod kept;
mod large;
pub(crate) mod resume;
pub(crate) mod refresh;
pub(crate) mod outcome;
pub(crate) mod compare;
pub(crate) mod cookies;

use std::sync::Arc;

use bytes::Bytes;
use caching::{Terms, Unstorable};
use futures_util::StreamExt;
use http::StatusCode;
use model::limits::{CROWD_MIN, CROWD_PAUSE, OBJECT_BYTES_MAX};
use model::object::Head;
use model::{CacheKey, Object, Tags};
use ports::account::Source;
use ports::{Body, BodyError, BodyStream, CachedResponse, Chunk, Entry, entry};
use wire::exchange::Failure;

use crate::cache_request::{CacheRequest, Occasion};
use crate::fetch::collapse::Places;
use crate::fetch::memory_budget::MemoryBudget;
use crate::fetch::revalidate::Confirmed;
use crate::fetch::task::Fetch;
use crate::fill::server_error::ServerError;
use crate::fill::writer::Writer;
use crate::fill::{Brings, Opening, Sharing};
use crate::lend::Loan;
use crate::origin::Answered;
use crate::route::Route;
use crate::shares::Share;
use crate::world::World;
use crate::world::cookies::Expected;

/// Fetches the response for `request` into `writer`'s fill. `stale` is a copy that may only need to
/// be revalidated. The share is held until the end.
pub(crate) async fn fetch(
    world: Arc<World>,
    mut request: Box<CacheRequest>,
    writer: Writer,
    (places, expected): (Places, Option<Arc<Expected>>),
    stale: Option<Arc<Entry>>,
    share: Option<Share>,
) {
    let fill = writer.fill().clone();
    // What is stored whole is small, and is fetched whole again.
    request.slice = request.slice.filter(|_| !matches!(stale.as_deref(), Some(Entry::Object(_))));
    let request = &*request;
    let mut fetch = Fetch {
        world: &world,
        request,
        places,
        fill,
        expected,
        comparable: None,
        may_withhold: true,
        is_stale: false,
    };
    let mut route = fetch.route().hedged_as(places.hedge_id);
    let question = stale
        .as_deref()
        .and_then(Entry::copy)
        .and_then(|copy| revalidate::question(&world, request, copy));
    let validators = question.as_ref().map(|question| &question.validators);
    let mut answered = route::first_answer(&world, request, validators, &mut route).await;
    if let Ok(answer) = &answered
        && answer.head.status == StatusCode::NOT_MODIFIED
    {
        let freshened = match question
            .map(|question| revalidate::confirmed(&world, request, question, answer))
        {
            Some(Confirmed::Purged) => return writer.overtaken(),
            Some(Confirmed::Good(copy, proof)) => {
                let as_of = copy.object.head.as_of.min(answer.head.as_of);
                fetch.freshened(stale.as_ref(), (as_of, copy.born_at, proof), answer)
            }
            Some(Confirmed::GoodAgain(as_of)) => {
                let born_at = entry::born_at(&answer.head);
                fetch.freshened(stale.as_ref(), (as_of, born_at, None), answer)
            }
            Some(Confirmed::Another) | None => None,
        };
        if let Some(freshened) = freshened {
            return fetch.keep_freshened(writer, freshened, answer);
        }
        route = fetch.route();
        answered = route::first_answer(&world, request, None, &mut route).await;
    }
    let mut answer = match answered {
        Err(failure) => return writer.fail(failure),
        Ok(answer) if answer.head.status == StatusCode::NOT_MODIFIED => {
            return writer.fail(Failure::Unreachable);
        }
        Ok(answer) => answer,
    };
    if let Some(kept) = fetch.kept_instead(stale.as_ref(), &mut answer) {
        return fetch.keep_freshened(writer, kept, &answer);
    }
    match fetch.slices_of(&mut answer) {
        Some(slices) => fetch.take_slices(writer, *answer, slices, share),
        None => fetch.take(writer, route, answer).await,
    }
}

impl Fetch<'_> {
    /// Streams a response into the fill, and stores it if it may be stored and is still completely
    /// in memory at the end.
    async fn take(&mut self, writer: Writer, route: Route, mut answer: Box<Answered>) {
        if writer.readers() >= CROWD_MIN
            && let Body::Stream { stream, bytes } = answer.body
        {
            let stream = crowd::gather(stream, self.world.host.sleep(CROWD_PAUSE)).await;
            answer.body = Body::Stream { stream, bytes };
        }
        let Head { status, headers, .. } = &answer.head;
        let judge = || self.request.storability(*status, headers);
        let storability = answer.storability.unwrap_or_else(judge);
        self.may_withhold = storability.may_withhold;
        let mut terms = self.terms(&answer.head, &storability, answer.privacy);
        if *status == StatusCode::PARTIAL_CONTENT {
            // A part that is no slice marks its URL only if the whole is uncacheable too.
            terms = terms.and(Err(Unstorable::Partial));
        }
        let sharing = self.sharing(&answer.head, &answer, terms);
        if answer.head.status.is_server_error() {
            let waiters = writer.readers().saturating_sub(1);
            let error = ServerError::new(self.request, &answer.head, waiters);
            self.fill.server_error.get_or_init(|| error);
        }
        let tags = self.tags(&answer.head, storability.states_lifetime || terms.is_err());
        let Answered { head, body_bytes, trail, source, bypass, body, .. } = *answer;
        let mut keeping = match (terms, sharing) {
            (Ok(terms), Sharing::Variant(key)) => Some(Keeping { key, terms, tags: tags.clone() }),
            (Ok(_) | Err(_), _) => None,
        };
        let mut opening = Opening {
            is_stored: self.will_store(sharing, &head, body_bytes),
            head,
            tags,
            bypass,
            body_bytes,
            trail,
            source,
            sharing,
            revalidated: false,
            is_stale: self.is_stale,
            storability: Some(storability),
            brings: Brings::Whole,
        };
        // A body that is here already needs no budget, and no reader waits for its pieces.
        if keeping.is_some()
            && self.expected.is_none()
            && let Some(blocks) = whole(&opening.head, &body)
            && let Some(kept) = self.keep_whole(&mut keeping, &opening.head, Some(blocks))
        {
            return writer.open_complete(opening, kept);
        }
        let mut body = body.into_stream();
        if let Some(key) = self.comparable {
            let head = (&opening.head, body_bytes);
            body = cookies::sample(self.world, self.request, key, head, body);
        }
        let is_wanted = terms.is_ok() && body_bytes.unwrap_or(0) <= OBJECT_BYTES_MAX;
        let mut budget = match is_wanted {
            true => {
                MemoryBudget::wanted(&self.world.fills, self.request.site(), &writer, body_bytes)
            }
            false => MemoryBudget::none(&self.world.fills, self.request.site(), &writer),
        };
        opening.is_stored &= budget.is_wanted();
        let opening = writer.open(opening);
        let pumped = self.pump(&writer, &mut budget, &mut keeping, route, &opening, body);
        let pumped = pumped.await;
        if let (Sharing::Variant(key), None) = (sharing, body_bytes) {
            self.world.fills.note_size(key, writer.written_bytes(), self.world.host.now());
        }
        match pumped {
            Ok(()) => writer.complete(),
            Err(Unfinished::GivenUp) => writer.give_up(),
            Err(Unfinished::Broken) => {}
        }
    }

    /// Moves the body into the fill. The object is stored before its last byte is sent, so a client
    /// that has all of it finds it in the cache.
    async fn pump(
        &self,
        writer: &Writer,
        budget: &mut MemoryBudget<'_>,
        keeping: &mut Option<Keeping>,
        mut route: Route,
        Opening { head, source, sharing, .. }: &Opening,
        mut body: BodyStream,
    ) -> Result<(), Unfinished> {
        let expected = caching::stated_length(&head.headers);
        let mut weakened: Option<Box<Head>> = None;
        // The origin is not asked again for what it has made for one request.
        let is_final =
            matches!(sharing, Sharing::Private(_)) || head.status == StatusCode::PARTIAL_CONTENT;
        let mut resumes = if is_final { 0 } else { resume::ATTEMPTS_MAX };
        let (unfinished, occasion) = match source {
            Source::Origin => (Unfinished::GivenUp, Occasion::Completion),
            Source::Here | Source::Peer(..) => (Unfinished::Broken, Occasion::Wish),
        };
        loop {
            let head = weakened.as_deref().unwrap_or(head);
            let broken = match body.next().await {
                Some(Ok(Chunk::Data(chunk))) => {
                    if !self.is_worth_it(writer, &chunk, expected) {
                        writer.abandon().map_err(|_| Unfinished::Broken)?;
                    }
                    budget.take(writer, chunk.len() as u64);
                    if expected == Some(writer.written_bytes() + chunk.len() as u64)
                        && let Some(kept) =
                            self.keep_whole(keeping, head, writer.collected_and(&chunk))
                    {
                        writer.complete_with(kept);
                        // Reads trailers and the end of the body, so that the connection is
                        // released.
                        while let Some(Ok(Chunk::Trailers(_))) = body.next().await {}
                        return Ok(());
                    }
                    writer.push(chunk).await.map_err(|_| Unfinished::Broken)?;
                    false
                }
                Some(Ok(Chunk::Trailers(_))) => false,
                end @ (None | Some(Err(_))) => {
                    let is_whole = match expected {
                        Some(bytes) => bytes == writer.written_bytes(),
                        None => end.is_none(),
                    };
                    if is_whole {
                        let kept = self.keep_whole(keeping, head, writer.collected());
                        kept.into_iter().for_each(|kept| writer.complete_with(kept));
                        return Ok(());
                    }
                    if matches!(end, Some(Err(BodyError::GivenUp))) {
                        return Err(Unfinished::GivenUp);
                    }
                    true
                }
            };
            if broken {
                resumes = resumes.checked_sub(1).ok_or(unfinished)?;
                route.note_broken(source);
                let mut request = Box::new(CacheRequest { occasion, ..self.request.clone() });
                if let Sharing::Variant(_) = sharing {
                    *request = request.without_credentials_for(head);
                }
                let rest = Box::pin(resume::rest(self.world, &request, writer, head, &mut route));
                let rest = rest.await.ok_or(unfinished)?;
                // Rule R3: the whole body is only as recent, and as well proven, as its oldest
                // part.
                let mut head = Box::new(Head { as_of: head.as_of.min(rest.as_of), ..head.clone() });
                rest.proof.weaken(&mut head, self.world.host.now());
                (weakened, body) = (Some(head), rest.body);
            }
        }
    }

    /// Whether to take `chunk`: for the fill's readers, or for the cache alone.
    fn is_worth_it(&self, writer: &Writer, chunk: &Bytes, expected: Option<u64>) -> bool {
        let CacheRequest { party, is_unasked, .. } = *self.request;
        let left = expected.map(|bytes| bytes.saturating_sub(writer.written_bytes()));
        let (bytes, now) = (chunk.len() as u64, self.world.host.now());
        is_unasked
            || writer.readers() > 0
            || self.world.fills.leftovers.take(party, bytes, left, now)
    }

    /// Stores the object if it may be stored and is still completely in memory.
    fn keep_whole(
        &self,
        keeping: &mut Option<Keeping>,
        head: &Head,
        blocks: Option<Vec<Bytes>>,
    ) -> Option<Loan> {
        let (Keeping { key, terms, tags }, blocks) = keeping.take().zip(blocks)?;
        if self.expected.as_ref().is_some_and(|it| !cookies::has_body(it, &blocks)) {
            return None;
        }
        let object =
            Object::new(self.request.resolved.kept.clone(), tags, &self.reusable(head), blocks);
        let entry = Arc::new(Entry::Object(CachedResponse::new(object, terms)));
        self.keep(key, &entry);
        Some(Loan::of(&self.world.host, &entry))
    }
}

/// The pieces of `body` as they are stored, if it has arrived whole, and as long as `head` says.
fn whole(head: &Head, body: &Body) -> Option<Vec<Bytes>> {
    let Body::Whole { chunks, bytes } = body else { return None };
    // A piece would keep the connection's buffer in memory. A small one is copied when it is stored.
    let own = |piece: &Bytes| match Object::packs(*bytes) {
        true => piece.clone(),
        false => Bytes::copy_from_slice(piece),
    };
    (caching::stated_length(&head.headers) == Some(*bytes))
        .then(|| chunks.iter().map(own).collect())
}

/// Why a body is incomplete.
#[derive(Clone, Copy)]
enum Unfinished {
    /// It broke off on the way, or it has no readers any more.
    Broken,
    /// The origin broke it off, and could not send the rest when asked again.
    GivenUp,
}

/// Where an object is to be stored, and on what terms.
struct Keeping {
    key: CacheKey,
    terms: Terms,
    tags: Tags,
}
