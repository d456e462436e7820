//! The task of one HTTP/2 connection: it accepts requests, lets h2 read and write for all streams,
//! and regularly checks whether the connection must be closed.
//!
//! When the connection ends, h2 ends its streams, and an incomplete one never looks complete. When
//! the node stops or the connection is idle for too long, we send GOAWAY and finish the requests in
//! progress (RFC 9113 §6.8).

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Ping, PingPong, RecvStream};
use http::Request;
use model::limits::streams::{VIEWER_CONNECTION_WINDOW, VIEWER_WINDOW};
use tokio::time::Instant;
use tokio_util::sync::WaitForCancellationFutureOwned;

use crate::caller::Caller;
use crate::clock::Clock;
use crate::http2::alarm::Alarm;
use crate::http2::batched::Flusher;
use crate::http2::exchange;
use crate::http2::exchanges::Exchanges;
use crate::http2::pulse::{Exchange, Pulse, Verdict};
use crate::http2::watched::Watched;
use crate::places::Place;
use crate::socket::Socket;
use crate::terms::Terms;

/// Turns of the exchanges and h2 before other tasks get the thread.
const TURNS_MAX: usize = 16;

type Accepted = (Request<RecvStream>, SendResponse<Bytes>);

/// A connection after its handshake.
pub(crate) struct Connection<'a, S> {
    terms: &'a Arc<Terms>,
    caller: Arc<Caller>,
    place: &'a Place,
    streams: h2::server::Connection<Watched<S>, Bytes>,
    flusher: Flusher<S>,
    /// h2's waker. It is muted while exchanges run, since h2 is polled right after them.
    alarm: Alarm,
    exchanges: Exchanges,
    pings: Option<PingPong>,
    pulse: Arc<Pulse>,
    window: u32,
    look: Instant,
    clock: Clock,
    stage: Stage,
    stopping: Pin<Box<WaitForCancellationFutureOwned>>,
}

/// Whether there may be more requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Open,
    /// GOAWAY was sent.
    Closing,
}

/// What happens on a connection.
enum Event {
    /// The connection has ended, cleanly or with an error.
    Over(io::Result<()>),
    /// The node is stopping.
    Stopping,
    /// It is time to check the connection.
    Look,
}

impl<'a, S: Socket> Connection<'a, S> {
    pub(crate) fn new(
        terms: &'a Arc<Terms>,
        (caller, place): (Caller, &'a Place),
        (mut streams, flusher): (h2::server::Connection<Watched<S>, Bytes>, Flusher<S>),
        pulse: Arc<Pulse>,
    ) -> Connection<'a, S> {
        let look = Instant::now();
        Connection {
            terms,
            caller: Arc::new(caller),
            place,
            flusher,
            alarm: Alarm::default(),
            exchanges: Exchanges::default(),
            pings: streams.ping_pong(),
            streams,
            pulse,
            window: VIEWER_WINDOW,
            look,
            clock: Clock::set(look),
            stage: Stage::Open,
            stopping: Box::pin(terms.shutdown.token().cancelled_owned()),
        }
    }

    /// Runs until the connection ends or is closed.
    pub(crate) async fn run(mut self) {
        let viewer = Arc::clone(&self.caller);
        loop {
            match poll_fn(|cx| self.poll_event(cx)).await {
                Event::Over(Ok(())) => return,
                Event::Over(Err(error)) => {
                    return tracing::debug!(%viewer, %error, "connection broke");
                }
                Event::Stopping => self.close(),
                Event::Look => match (self.pulse.verdict(&self.terms.limits), self.stage) {
                    (Verdict::Wait(duration), _) => self.look = Instant::now() + duration,
                    (Verdict::Ask, _) => self.ask(),
                    (Verdict::Retire, Stage::Open) => {
                        self.close();
                        self.look = Instant::now() + self.terms.limits.head;
                    }
                    (Verdict::Retire, Stage::Closing) => return,
                    (Verdict::Cut(why), _) => {
                        return tracing::debug!(%viewer, why, "connection cut");
                    }
                },
            }
        }
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Event> {
        if let Poll::Ready(end) = self.poll_streams(cx) {
            return Poll::Ready(Event::Over(end.map_err(io::Error::other)));
        }
        if let Poll::Ready(Err(error)) = self.flusher.poll_flush(cx) {
            return Poll::Ready(Event::Over(Err(error)));
        }
        if self.stage == Stage::Open && self.stopping.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Event::Stopping);
        }
        self.clock.poll_due(self.look, cx).map(|()| Event::Look)
    }

    /// Lets the exchanges and h2 take turns until both wait, or the connection has ended.
    fn poll_streams(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), h2::Error>> {
        for _ in 0..TURNS_MAX {
            self.alarm.mute();
            self.exchanges.run();
            let mut has_started = false;
            while let Poll::Ready(asked) = self.poll_accept(cx) {
                let Some((request, respond)) = asked.transpose()? else {
                    return Poll::Ready(Ok(()));
                };
                self.alarm.mute();
                has_started |= self.answer(request, respond);
            }
            if !self.exchanges.is_due(cx) && !has_started {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    fn poll_accept(&mut self, cx: &Context<'_>) -> Poll<Option<Result<Accepted, h2::Error>>> {
        self.alarm.set(cx);
        match self.streams.poll_accept(&mut self.alarm.context()) {
            // Polls again, so that the new window is sent.
            Poll::Pending if self.has_fitted_window() => {
                self.streams.poll_accept(&mut self.alarm.context())
            }
            asked => asked,
        }
    }

    /// Adapts the receive window to the uploads, and returns whether it changed. A second change
    /// must wait until the viewer has acknowledged the first.
    fn has_fitted_window(&mut self) -> bool {
        let window = self.pulse.intake.window();
        let is_due = window != self.window && self.streams.set_initial_window_size(window).is_ok();
        if is_due {
            self.streams.set_target_window_size(window.max(VIEWER_CONNECTION_WINDOW));
            self.window = window;
        }
        is_due
    }

    /// Begins to answer a request, and returns whether that has to wait.
    fn answer(&mut self, request: Request<RecvStream>, respond: SendResponse<Bytes>) -> bool {
        // None if the connection was just closed to make room for another.
        let Some(busy) = self.place.busy() else { return false };
        let running = Exchange::begin(&self.pulse);
        let terms = Arc::clone(self.terms);
        let (caller, pulse) = (Arc::clone(&self.caller), Arc::clone(&self.pulse));
        self.exchanges.start(Box::pin(async move {
            exchange::run(&terms, &caller, request, respond, &pulse).await;
            drop((running, busy));
        }))
    }

    fn close(&mut self) {
        self.stage = Stage::Closing;
        self.streams.graceful_shutdown();
    }

    /// Sends a ping to check whether the viewer is still there; any data from it counts as an
    /// answer.
    fn ask(&mut self) {
        if let Some(pings) = &mut self.pings {
            // Removes the last answer from h2, which otherwise sends no new ping.
            let _ = pings.poll_pong(&mut Context::from_waker(Waker::noop()));
            let _ = pings.send_ping(Ping::opaque());
        }
        self.pulse.note_asked();
    }
}
