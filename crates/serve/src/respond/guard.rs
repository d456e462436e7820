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

use std::mem;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use bytes::Bytes;
use caching::Validators;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt, Stream, StreamExt};
use model::limits::CHUNK_BYTES_MAX;
use model::position::Watermark;
use model::{Attributes, Moment, Tags, WhenFenced};

use crate::body::{Body, BodyError, BodyStream, Chunk};
use crate::cache::gate::ServePermit;
use crate::cache::proof::Proof;
use crate::cache_request::CacheRequest;
use crate::representation::Version;
use crate::respond::flights::{Flight, stops};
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
    let departure = Departure {
        world: world.clone(),
        attributes: request.resolved.kept.clone(),
        asked: (!Arc::ptr_eq(&request.resolved.asked, &request.resolved.kept))
            .then(|| request.resolved.asked.clone()),
        tags: tags.clone(),
        permit,
    };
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

/// Tells the sender to stop a response.
#[derive(Default)]
pub(crate) struct Recall(Watched);

#[derive(Default)]
enum Watched {
    /// There is nothing that a purge could stop.
    #[default]
    Nothing,
    /// It is small, and only registered when it has to wait.
    Later(Departure),
    /// It is registered.
    Now(Watch),
}

impl Recall {
    /// Whether the response was stopped by a purge.
    pub(super) fn is_cut(&self) -> bool {
        match &self.0 {
            Watched::Nothing | Watched::Later(_) => false,
            Watched::Now(watch) => watch.is_cut(),
        }
    }

    /// Ready once no more of the response may be sent; a purge wakes `context`.
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.0 = match mem::take(&mut self.0) {
            Watched::Later(departure) => Watched::Now(departure.board()),
            watched @ (Watched::Nothing | Watched::Now(_)) => watched,
        };
        let Watched::Now(watch) = &mut self.0 else { return Poll::Pending };
        watch.boarded.flight.waker.register(context.waker());
        watch.objection().map_or(Poll::Pending, |_| Poll::Ready(()))
    }
}

/// A response that is about to be sent.
struct Departure {
    world: Arc<World>,
    attributes: Arc<Attributes>,
    asked: Option<Arc<Attributes>>,
    tags: Tags,
    permit: ServePermit,
}

impl Departure {
    /// Registers the response.
    fn board(self) -> Watch {
        let Departure { world, attributes, asked, tags, permit } = self;
        let flight = Arc::new(Flight {
            attributes,
            asked,
            tags,
            checked: Watermark::at(permit.judged_at()),
            is_cut: AtomicBool::new(false),
            waker: AtomicWaker::new(),
        });
        let id = world.flights.board(&flight);
        // A purge may have been applied after the gate's check, but before this flight was
        // registered.
        flight.cut_if_old(&world.ledger.state());
        let time = Mutex::new((permit.runs_from(), permit.vouched_until()));
        Watch { boarded: Arc::new(Boarded { world, id, flight, time }) }
    }
}

/// The registration of a response, for as long as it is sent.
struct Boarded {
    world: Arc<World>,
    id: u64,
    flight: Arc<Flight>,
    /// The time from which a node without a lease counts, and the end of the lease.
    time: Mutex<(Proof, Moment)>,
}

impl Drop for Boarded {
    fn drop(&mut self) {
        self.world.flights.leave(self.id);
    }
}

/// Checks whether a response may continue.
#[derive(Clone)]
struct Watch {
    boarded: Arc<Boarded>,
}

/// Whether the rest of a response is still proven.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Time {
    /// It is.
    Enough,
    /// Not for much longer.
    Short,
    /// It is not any more.
    Over,
}

/// Why a response is broken off if it is no longer proven.
const UNHEARD: &str = "purges may cover it that this node has not heard of";

impl Watch {
    fn objection(&mut self) -> Option<&'static str> {
        if self.is_cut() {
            return Some("a purge covers it");
        }
        (self.time() == Time::Over).then_some(UNHEARD)
    }

    fn is_cut(&self) -> bool {
        self.boarded.flight.is_cut.load(Ordering::Acquire)
    }

    fn time(&self) -> Time {
        let Boarded { world, flight, time, .. } = &*self.boarded;
        let mut time = time.lock().unwrap_or_else(PoisonError::into_inner);
        let (runs_from, vouched_until) = &mut *time;
        if world.host.now() <= *vouched_until {
            return Time::Enough;
        }
        let known = world.ledger.knowledge();
        let now = world.host.now();
        if let Some(until) = known.valid_until.filter(|until| now <= *until) {
            *vouched_until = until;
            return Time::Enough;
        }
        let purging = stops(&known.state, &flight.attributes);
        let is_strict = purging.is_some_and(|purging| purging.when_fenced != WhenFenced::StaleOk);
        let (age, longest) = (runs_from.age_at(now), known.state.times().recheck());
        match is_strict {
            true if age > longest => Time::Over,
            true if age > longest / 2 => Time::Short,
            true | false => Time::Enough,
        }
    }

    fn revalidate(&self, time: (Proof, Moment)) {
        *self.boarded.time.lock().unwrap_or_else(PoisonError::into_inner) = time;
    }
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
