//! Stops responses that a purge covers while they are being sent (rule R21).
//!
//! Each piece is checked before it is sent, which costs an atomic load and a look at the clock.
//! [`stop_old`] marks responses that a purge covers. A node without a lease also stops responses
//! that were proven too long ago, unless they are proven again in time. A stopped response is
//! broken off, so it never looks complete.
//!
//! A small body in memory is usually sent at once, and only registered if it has to wait for its
//! viewer. While bytes wait that were already taken from a body, the sender polls the [`Recall`] in
//! the response's delivery.

mod revalidation;

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use bytes::Bytes;
use caching::Validators;
use futures_util::{FutureExt, Stream, StreamExt};
use model::Tags;
use model::limits::CHUNK_BYTES_MAX;
use ports::{Body, BodyError, BodyStream, Chunk};

use crate::cache::gate::ServePermit;
use crate::cache_request::CacheRequest;
use crate::delivery::recall::{Departure, Recall, Time, UNHEARD, Watch, Watched};
use crate::representation::Version;
use crate::respond::guard::revalidation::Revalidation;
use crate::world::World;

/// Stops every response to a viewer that a known purge covers, and returns their number. It must be
/// called after every change of the state, before the change is acknowledged.
pub fn stop_old(world: &World) -> u64 {
    world.flights.cut_old(&world.ledger.state())
}

/// Attaches the checks to a body that is sent under `permit`, and has these tags and this version.
/// The [`Recall`] can stop it.
pub(crate) fn guard(
    world: &Arc<World>,
    request: &CacheRequest,
    (tags, version): (&Tags, Version),
    permit: ServePermit,
    body: Body,
) -> (Body, Recall) {
    if permit.is_private() {
        return (body, Recall::default());
    }
    let departure = Box::new(Departure {
        world: world.clone(),
        attributes: request.resolved.stored_url.clone(),
        others: match request.resolved.has_other_urls() {
            true => request.resolved.other_urls().cloned().collect(),
            false => Box::default(),
        },
        tags: tags.clone(),
        permit,
    });
    match &body {
        Body::Empty => return (body, Recall::default()),
        Body::Whole { bytes, .. } if *bytes <= CHUNK_BYTES_MAX as u64 => {
            return (body, Recall(Watched::Later(departure)));
        }
        Body::Whole { .. } | Body::Stream { .. } => {}
    }
    let bytes = body.bytes();
    let watch = departure.board();
    let guarded = Guarded {
        watch: watch.clone(),
        asks: Some((request.clone(), version.read())),
        revalidation: None,
        inner: body.into_stream(),
        pending: Bytes::new(),
        is_over: false,
    };
    (Body::Stream { stream: guarded.boxed(), bytes }, Recall(Watched::Now(watch)))
}

struct Guarded {
    watch: Watch,
    /// The request and the version that is sent, as long as it can be revalidated.
    asks: Option<(CacheRequest, Validators)>,
    /// The revalidation in progress.
    revalidation: Option<Revalidation>,
    inner: BodyStream,
    pending: Bytes,
    is_over: bool,
}

impl Guarded {
    /// The reason not to send the next byte, if there is one. Content whose proof runs out soon is
    /// revalidated, and waits for the result once the proof has run out.
    fn objection(&mut self, context: &mut Context<'_>) -> Poll<Option<&'static str>> {
        let time = match self.watch.is_cut() {
            true => return Poll::Ready(self.watch.objection()),
            false => self.watch.time(),
        };
        if time == Time::Enough {
            return Poll::Ready(None);
        }
        if self.revalidation.is_none() {
            let asks = self.asks.as_ref();
            let world = &self.watch.boarded.world;
            self.revalidation =
                asks.and_then(|(request, version)| revalidation::begin(world, request, version));
        }
        let revalidated =
            self.revalidation.as_mut().map(|revalidation| revalidation.poll_unpin(context));
        match revalidated {
            Some(Poll::Pending) if time == Time::Over => return Poll::Pending,
            Some(Poll::Pending) => return Poll::Ready(None),
            Some(Poll::Ready(Some(revalidated))) => {
                self.watch.revalidate(revalidated);
                self.revalidation = None;
                return Poll::Ready(None);
            }
            Some(Poll::Ready(None)) | None => (self.asks, self.revalidation) = (None, None),
        }
        Poll::Ready((time == Time::Over).then_some(UNHEARD))
    }

    /// The next bytes, at most as many as may be sent after one check.
    fn piece(&mut self) -> Bytes {
        let length = self.pending.len().min(CHUNK_BYTES_MAX);
        self.pending.split_to(length)
    }
}

impl Stream for Guarded {
    type Item = Result<Chunk, BodyError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if this.is_over {
            return Poll::Ready(None);
        }
        this.watch.boarded.flight.waker.register(context.waker());
        if this.pending.is_empty() {
            match this.inner.poll_next_unpin(context) {
                Poll::Ready(Some(Ok(Chunk::Data(data)))) => this.pending = data,
                Poll::Pending if !this.watch.is_cut() => return Poll::Pending,
                Poll::Pending => {}
                Poll::Ready(Some(Ok(Chunk::Trailers(trailers))))
                    if this.watch.objection().is_none() =>
                {
                    return Poll::Ready(Some(Ok(Chunk::Trailers(trailers))));
                }
                Poll::Ready(Some(Ok(Chunk::Trailers(_)))) => {}
                end @ Poll::Ready(None | Some(Err(_))) => {
                    this.is_over = true;
                    return end;
                }
            }
        }
        if let Some(objection) = std::task::ready!(this.objection(context)) {
            this.is_over = true;
            this.watch.boarded.flight.is_cut.store(true, Ordering::Release);
            return Poll::Ready(Some(Err(BodyError::Broken(objection.into()))));
        }
        Poll::Ready(Some(Ok(Chunk::Data(this.piece()))))
    }
}
