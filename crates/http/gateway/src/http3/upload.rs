//! The body of a request, as `serve` reads it.
//!
//! It is read from QUIC's receive window when its reader asks, which is what makes the viewer send
//! more. The reader may be in another task than the exchange, which is told what the viewer has to
//! know: that it may go on, or that its body is malformed.
//!
//! The rest of a body that nobody wants is read and discarded. RFC 9114 §4.1 allows stopping the
//! stream instead, but then Chromium never reports the response.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::task::Context;
use std::time::Duration;

use futures_util::task::AtomicWaker;
use futures_util::{FutureExt, StreamExt, stream};
use http_core::fields;
use model::limits::streams::{DISCARD_IDLE, DISCARD_TIMEOUT, DISCARDED_BYTES_MAX};
use ports::{Body, BodyError, BodyStream, Chunk};
use tokio::time;

use crate::clock::Pace;
use crate::http3::code::Code;
use crate::http3::head;
use crate::http3::inbound::{Inbound, Part, Stop};
use crate::http3::link::Link;

/// What the reader of a body has to tell the exchange.
#[derive(Default)]
pub(crate) struct News {
    is_awaited: AtomicBool,
    is_malformed: AtomicBool,
    exchange: AtomicWaker,
}

impl News {
    /// Whether the reader asks for the first bytes, since the last call.
    pub(crate) fn take_awaited(&self) -> bool {
        self.is_awaited.swap(false, SeqCst)
    }

    /// Whether the body turned out to be malformed. `cx` is woken when there is news.
    pub(crate) fn is_malformed(&self, cx: &Context<'_>) -> bool {
        self.exchange.register(cx.waker());
        self.is_malformed.load(SeqCst)
    }

    fn tell(&self, what: &AtomicBool) {
        what.store(true, SeqCst);
        self.exchange.wake();
    }
}

/// The body of a request that announced `length` bytes, if it did.
pub(crate) fn body(
    link: &Arc<Link>,
    inbound: Inbound,
    begun: Option<Part>,
    length: Option<u64>,
    news: &Arc<News>,
) -> Body {
    let reader = Reader {
        link: Arc::clone(link),
        inbound: Some(inbound),
        begun,
        tally: Tally { announced: length, seen: 0 },
        news: Arc::clone(news),
        pace: Pace::default(),
        is_asked: false,
    };
    Body::Stream { bytes: length, stream: reader.stream() }
}

/// What the viewer sends through a WebSocket: only data (RFC 9114 §4.4). It may be quiet for as
/// long as its origin allows.
pub(crate) fn tunnelled(link: &Arc<Link>, inbound: Inbound) -> BodyStream {
    stream::unfold(Some((Arc::clone(link), inbound)), |state| async {
        let (link, mut inbound) = state?;
        let stop = match inbound.next().await {
            Ok(Some(Part::Data(data))) => {
                return Some((Ok(Chunk::Data(data)), Some((link, inbound))));
            }
            Ok(None) => return None,
            Ok(Some(Part::Section(_))) => Stop::Connection(Code::FrameUnexpected),
            Err(stop) => stop,
        };
        if let Stop::Connection(code) = stop {
            link.fail(code);
        }
        Some((Err(BodyError::Broken("the viewer left".into())), None))
    })
    .boxed()
}

struct Reader {
    link: Arc<Link>,
    /// None after the end of the body, and after an error.
    inbound: Option<Inbound>,
    /// What was read before there was a reader.
    begun: Option<Part>,
    tally: Tally,
    news: Arc<News>,
    pace: Pace,
    is_asked: bool,
}

impl Reader {
    fn stream(self) -> BodyStream {
        let stall = self.link.terms.limits.stall;
        stream::unfold(Some(self), move |reader| async move {
            let mut reader = reader?;
            match reader.next(stall).await {
                Ok(Some(Chunk::Data(data))) => Some((Ok(Chunk::Data(data)), Some(reader))),
                Ok(Some(Chunk::Trailers(trailers))) => Some((Ok(Chunk::Trailers(trailers)), None)),
                Ok(None) => None,
                Err(reason) => Some((Err(BodyError::Broken(reason.into())), None)),
            }
        })
        .boxed()
    }

    async fn next(&mut self, stall: Duration) -> Result<Option<Chunk>, &'static str> {
        if !self.is_asked {
            self.is_asked = true;
            self.news.tell(&self.news.is_awaited);
        }
        let due = self.pace.due(stall);
        let chunk = time::timeout_at(due, self.chunk()).await;
        let ended = self.inbound.take_if(|_| !matches!(chunk, Ok(Ok(Some(Chunk::Data(_))))));
        chunk.map_err(|_| "the viewer sent too little for too long")?.map_err(|stop| {
            match (stop, ended) {
                (Stop::Left, _) | (_, None) => return "the viewer left",
                (Stop::Connection(code), _) => self.link.fail(code),
                (Stop::Stream(code), Some(mut inbound)) => inbound.stop(code),
                (Stop::Refused(_), Some(mut inbound)) => inbound.stop(Code::MessageError),
            }
            self.news.tell(&self.news.is_malformed);
            "the viewer sent a malformed body"
        })
    }

    async fn chunk(&mut self) -> Result<Option<Chunk>, Stop> {
        let inbound = self.inbound.as_mut().ok_or(Stop::Left)?;
        let part = match self.begun.take() {
            Some(part) => Some(part),
            None => inbound.next().await?,
        };
        match part {
            Some(Part::Data(data)) => {
                self.tally.add(data.len())?;
                self.pace.moved(data.len() as u64, self.link.terms.limits.stall);
                Ok(Some(Chunk::Data(data)))
            }
            Some(Part::Section(section)) => {
                self.tally.end()?;
                let mut trailers = head::trailers(section)?;
                fields::clean_trailers(&mut trailers);
                // Nothing may follow, which is an error that is found here.
                inbound.next().await?;
                Ok(Some(Chunk::Trailers(trailers)))
            }
            None => self.tally.end().map(|()| None),
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let is_complete = self.tally.announced == Some(self.tally.seen);
        let Some(inbound) = self.inbound.take().filter(|_| !is_complete) else { return };
        let terms = &self.link.terms;
        let discarded = time::timeout(DISCARD_TIMEOUT, discard(inbound));
        terms.tasks.execute(terms.shutdown.token().run_until_cancelled_owned(discarded).map(drop));
    }
}

/// Reads until the body ends, pauses, or exceeds the limit.
async fn discard(mut inbound: Inbound) {
    let mut bytes = 0;
    while bytes <= DISCARDED_BYTES_MAX
        && let Ok(Ok(Some(part))) = time::timeout(DISCARD_IDLE, inbound.next()).await
    {
        let (Part::Data(piece) | Part::Section(piece)) = part;
        bytes += piece.len() as u64;
    }
}

/// Compares a body with its `Content-Length` (RFC 9114 §4.1.2).
struct Tally {
    announced: Option<u64>,
    seen: u64,
}

impl Tally {
    fn add(&mut self, bytes: usize) -> Result<(), Stop> {
        self.seen += bytes as u64;
        self.fits(|announced| self.seen <= announced)
    }

    fn end(&self) -> Result<(), Stop> {
        self.fits(|announced| self.seen == announced)
    }

    fn fits(&self, does: impl Fn(u64) -> bool) -> Result<(), Stop> {
        let fits = self.announced.is_none_or(does);
        if fits { Ok(()) } else { Err(Stop::Stream(Code::MessageError)) }
    }
}
