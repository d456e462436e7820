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
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Ping, PingPong, RecvStream};
use http::Request;
use model::limits::streams::{VIEWER_CONNECTION_WINDOW, VIEWER_WINDOW};
use model::transit::Reservation;
use tokio::time::Instant;
use tokio_util::sync::WaitForCancellationFutureOwned;

use crate::caller::Caller;
use crate::clock::Clock;
use crate::http2::alarm::Alarm;
use crate::http2::batched::Flusher;
use crate::http2::deferral::Deferral;
use crate::http2::exchange::Exchange;
use crate::http2::exchanges::{Exchanges, Progress, Running};
use crate::http2::outflow::BatchSize;
use crate::http2::pulse::{self, Pulse, Verdict};
use crate::http2::watched::Watched;
use crate::places::Place;
use crate::socket::Socket;
use crate::terms::Terms;

/// Turns of the exchanges and h2 before other tasks get the thread.
const TURNS_MAX: usize = 16;

type Accepted = (Request<RecvStream>, SendResponse<Bytes>);

/// A connection after its handshake.
pub(crate) struct Connection<'a, S> {
    terms: &'a Terms,
    caller: Caller,
    place: &'a Place,
    streams: h2::server::Connection<Watched<S>, Bytes>,
    flusher: Flusher<S>,
    batch: BatchSize,
    /// For a batch above the first size: encrypted, and in the kernel.
    reservation: Reservation,
    /// Since when the socket takes nothing.
    blocked_since: Option<Instant>,
    deferral: Deferral,
    /// The waker of h2 and the socket. It is muted while the task runs, which then looks at it.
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
        terms: &'a Terms,
        (caller, place): (Caller, &'a Place),
        (mut streams, flusher): (h2::server::Connection<Watched<S>, Bytes>, Flusher<S>),
        pulse: Arc<Pulse>,
    ) -> Connection<'a, S> {
        let look = Instant::now();
        flusher.keep_unsent(BatchSize::FIRST.bytes);
        Connection {
            terms,
            caller,
            place,
            flusher,
            batch: BatchSize::FIRST,
            reservation: Reservation::default(),
            blocked_since: None,
            deferral: Deferral::default(),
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
    pub(crate) async fn run(&mut self) {
        let viewer = self.caller.address;
        loop {
            // h2 does not wake itself for what it is told here, such as to close.
            self.alarm.ring();
            self.exchanges.shrink();
            self.pulse.outflow.heads.shrink();
            match poll_fn(|cx| self.poll_event(cx)).await {
                Event::Over(Ok(())) => return,
                Event::Over(Err(error)) => {
                    return tracing::debug!(%viewer, %error, "connection broke");
                }
                Event::Stopping => self.close(),
                // An idle connection returns its buffers.
                Event::Look if self.reservation.bytes() > 0 && self.exchanges.is_empty() => {
                    self.set_batch(BatchSize::FIRST);
                }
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
            return Poll::Ready(Event::Over(end));
        }
        if self.deferral.is_over(cx)
            && let Err(error) = self.flush()
        {
            return Poll::Ready(Event::Over(Err(error)));
        }
        if self.stage == Stage::Open && self.stopping.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Event::Stopping);
        }
        self.clock.poll_due(self.look, cx).map(|()| Event::Look)
    }

    /// Lets the exchanges and h2 take turns until both wait, or the connection has ended.
    fn poll_streams(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        for _ in 0..TURNS_MAX {
            self.alarm.mute();
            let progress = self.exchanges.run(&self.caller, &self.pulse);
            if self.pulse.is_shed.load(Relaxed) {
                return Poll::Ready(Err(io::Error::other(
                    "the viewer pauses, and memory is short",
                )));
            }
            if self.exchanges.is_empty() {
                self.deferral.cancel();
            } else if progress == Progress::Ended {
                self.deferral.begin();
            }
            if (self.alarm.has_rung() || progress != Progress::Idle)
                && let Poll::Ready(end) = self.poll_requests()
            {
                return Poll::Ready(end.map_err(io::Error::other));
            }
            if self.pulse.outflow.room() == 0 {
                self.flush()?;
            }
            self.alarm.set(cx);
            if self.alarm.has_rung() {
                self.alarm.ring();
            } else if !self.exchanges.is_due(cx) {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Passes the batch to the kernel, and begins the next one once that has all of it.
    fn flush(&mut self) -> io::Result<()> {
        // With h2's waker: the socket keeps only one, and h2 may be waiting for it too.
        if self.flusher.poll_flush(&mut self.alarm.context())?.is_pending() {
            self.blocked_since.get_or_insert_with(Instant::now);
            self.pulse.note_blocked(true);
            return Ok(());
        }
        let blocked = self.blocked_since.take().map(|since| since.elapsed());
        if blocked.is_some() {
            self.pulse.note_blocked(false);
        }
        // A single batch says nothing about the link: an idle socket takes it at once.
        if self.pulse.outflow.room() == 0 && self.pulse.outflow.scheduler.has_ready() {
            self.set_batch(self.batch.after(blocked.unwrap_or_default()));
        }
        self.pulse.outflow.begin_batch(self.batch);
        Ok(())
    }

    /// Changes the size of batches, if the budget allows that.
    fn set_batch(&mut self, next: BatchSize) {
        if self.reservation.resize(2 * (next.bytes - BatchSize::FIRST.bytes) as usize) {
            if next.bytes != self.batch.bytes {
                self.flusher.keep_unsent(next.bytes);
            }
            self.batch = next;
        }
    }

    /// Lets h2 read and write, and begins to answer the new requests.
    fn poll_requests(&mut self) -> Poll<Result<(), h2::Error>> {
        // Requests that are answered at once share it, since its end reads the clock.
        let mut running = None;
        while let Some(accepted) = ready!(self.poll_accept()).transpose()? {
            running = self.answer(accepted, running);
            // What the answer has woken h2 for is done by the next poll.
            self.alarm.has_rung();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_accept(&mut self) -> Poll<Option<Result<Accepted, h2::Error>>> {
        let mut accepted = self.streams.poll_accept(&mut self.alarm.context());
        if accepted.is_pending() && self.has_fitted_window() {
            // Polls again, so that the new window is sent.
            accepted = self.streams.poll_accept(&mut self.alarm.context());
        }
        if accepted.is_pending() {
            self.pulse.outflow.heads.note_idle();
            if self.pulse.intake.must_join() {
                self.pulse.intake.join_frames();
                self.alarm.ring();
            }
        }
        accepted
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

    /// Begins to answer a request. Returns `running`, or a new one, unless the answer has to wait.
    fn answer(&mut self, accepted: Accepted, running: Option<Running>) -> Option<Running> {
        let running = match running {
            Some(running) => running,
            // None if the connection was just closed to make room for another.
            None => (pulse::Exchange::begin(&self.pulse), self.place.busy()?),
        };
        let viewer = (&self.caller, &*self.pulse);
        let begin = |interim| Exchange::begin(self.terms, viewer, accepted, interim);
        let running = self.exchanges.start(viewer, running, begin)?;
        // A hit does not wait for responses from origins.
        self.deferral.cancel();
        Some(running)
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
