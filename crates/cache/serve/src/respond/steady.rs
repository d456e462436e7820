//! Steady: continues the response of a slow viewer after its body was evicted from the cache.
//!
//! The edge looks for the object again, in its cache and in the next tier, and continues where the
//! viewer is, if it is the same response. This happens only a few times per response, or a viewer
//! that reads a little now and then could have the whole object fetched each time. After
//! that, the rest is streamed to this viewer alone.

use std::sync::Arc;

use caching::ByteRange;
use futures_util::{StreamExt, stream};
use http::Method;
use http::header::DATE;
use model::object::Head;
use model::{Fields, Tags, Tier};
use ports::body::Cut;
use ports::{Account, Body, BodyError, BodyStream, Chunk};

use crate::buffer::FillHead;
use crate::cache_request::CacheRequest;
use crate::fill::resume;
use crate::obtain::obtain;
use crate::representation::{Form, Representation};
use crate::slice::assemble;
use crate::world::World;

/// What is needed to find a body again after it was evicted.
pub(crate) struct Steady {
    head: First,
    tags: Tags,
    /// The offset of the next byte to send.
    first: u64,
    /// The offset of the last byte to send; `None` for the end of the body.
    last: Option<u64>,
}

/// The head of the response that was begun.
enum First {
    Stored(Head<Fields>),
    Filling(Arc<FillHead>),
}

impl Steady {
    /// Notes this for a response that is about to be sent, if its body may be evicted meanwhile.
    pub(crate) fn of(representation: &Representation, cut: &Cut) -> Option<Steady> {
        let head = match &representation.form {
            Form::Stored(entry, ..) if entry.is_lent() => {
                First::Stored(entry.copy()?.object.head.clone())
            }
            Form::Filling(fill_head, ..) if representation.is_shared() => {
                First::Filling(fill_head.clone())
            }
            Form::Stored(..) | Form::Filling(..) | Form::Sliced(..) => return None,
        };
        let (first, last) = match cut {
            Cut::Whole => (0, None),
            Cut::Part(range) => (range.first, Some(range.last)),
            Cut::Parts(_) => return None,
        };
        Some(Steady { head, tags: representation.tags().clone(), first, last })
    }

    /// Makes `body` continue if it is evicted.
    pub(crate) fn hold(self, world: &Arc<World>, request: &CacheRequest, body: Body) -> Body {
        let Body::Stream { stream, bytes } = body else { return body };
        let request =
            CacheRequest { may_pass: false, slice: None, interim: None, ..request.clone() };
        let held = Held {
            world: world.clone(),
            request,
            steady: self,
            body: stream,
            attempts: resume::ATTEMPTS_MAX,
        };
        let next = |mut held: Box<Held>| async move {
            let piece = held.next().await?;
            Some((piece, held))
        };
        Body::Stream { stream: stream::unfold(Box::new(held), next).boxed(), bytes }
    }
}

struct Held {
    world: Arc<World>,
    request: CacheRequest,
    steady: Steady,
    body: BodyStream,
    attempts: u32,
}

impl Held {
    async fn next(&mut self) -> Option<Result<Chunk, BodyError>> {
        loop {
            match self.body.next().await {
                Some(Ok(Chunk::Data(data))) => {
                    self.steady.first += data.len() as u64;
                    return Some(Ok(Chunk::Data(data)));
                }
                Some(Err(BodyError::Evicted)) if self.attempts > 0 => {
                    self.attempts -= 1;
                    match Box::pin(self.again()).await {
                        Some(body) => self.body = body,
                        None => return Some(Err(BodyError::Evicted)),
                    }
                }
                Some(Err(BodyError::Evicted)) => match Box::pin(self.uncached()).await {
                    Some(body) => self.body = body,
                    None => return Some(Err(BodyError::Evicted)),
                },
                other => return other,
            }
        }
    }

    /// The rest of the body as a stream that no eviction ends.
    async fn uncached(&mut self) -> Option<BodyStream> {
        let Held { world, request, steady, .. } = self;
        let head = match &steady.head {
            First::Stored(head) => &head.unpacked(),
            First::Filling(fill_head) => &fill_head.head,
        };
        let stream = resume::uncached_rest(world, request, head, steady.first).await?;
        let Some(last) = steady.last else { return Some(stream) };
        let wanted = ByteRange { first: 0, last: last.checked_sub(steady.first)? };
        Some(Body::Stream { stream, bytes: None }.slice(wanted).into_stream())
    }

    /// The rest of the body, if the same response is found again.
    async fn again(&mut self) -> Option<BodyStream> {
        let Held { world, request, steady, .. } = self;
        let mut account = Account::open(world.host.now(), Tier::Edge, Method::GET);
        let representation = obtain(world, request, &mut account).await.ok()?;
        let first = match &steady.head {
            First::Stored(head) => &head.unpacked(),
            First::Filling(fill_head) => &fill_head.head,
        };
        let found = representation.head();
        // The bytes that were sent cannot be compared, so it takes a validator, or the very same message.
        let date = first.headers.get(DATE);
        let is_same = resume::is_same_response(first, found)
            && (caching::matches_strongly(&first.headers, &found.headers)
                || date.is_some() && date == found.headers.get(DATE));
        // Rule R3: purges find the body by the tags it began with, so the rest may have no others.
        if !is_same || steady.tags.union(representation.tags()) != steady.tags {
            return None;
        }
        let last = steady.last.or(representation.body_bytes()?.checked_sub(1))?;
        let range = ByteRange { first: steady.first, last };
        let (rest, _) = assemble::body(world, request, representation, Cut::Part(range));
        Some(rest.into_stream())
    }
}
