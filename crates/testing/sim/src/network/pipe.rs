//! A pipe: frames in one direction between two processes, each with its time of arrival.
//!
//! The number of frames in transit is limited, so a slow reader slows down its writer. A pipe only
//! ends without an error if its writer finishes it. If the writer is dropped or the connection
//! breaks, it ends with an error.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::poll_fn;
use futures_util::{FutureExt, Stream};
use parking_lot::{Mutex, MutexGuard};

use super::meter::Speech;
use super::{Network, Way};
use crate::executor::Sleep;

/// The maximum number of frames in transit.
const WINDOW: usize = 16;

/// The stream ended early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Broken {
    /// The connection broke.
    #[error("the connection broke")]
    Off,
    /// The sender cannot send the rest, nor can anybody else.
    #[error("the rest cannot be had")]
    GivenUp,
}

/// How a pipe ends.
type End = Result<(), Broken>;

/// The state shared by writer and reader.
pub(super) struct Pipe {
    /// Its direction.
    pub(super) way: Way,
    /// The stream and side that it belongs to.
    speech: Speech,
    network: Arc<Network>,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    frames: VecDeque<(Duration, Bytes)>,
    end: Option<(Duration, End)>,
    reader: Option<Waker>,
    writer: Option<Waker>,
    reader_is_gone: bool,
}

/// Opens a pipe. Returns it, so that it can be broken, and its two ends.
pub(super) fn open(
    network: Arc<Network>,
    way: Way,
    speech: Speech,
) -> (Weak<Pipe>, Writer, Reader) {
    let pipe = Arc::new(Pipe { way, speech, network, inner: Mutex::default() });
    let reader = Reader { pipe: pipe.clone(), timer: None };
    (Arc::downgrade(&pipe), Writer(pipe), reader)
}

impl Pipe {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    /// Drops all frames that have not arrived by `now`. Both ends notice at the time `found_out`.
    pub(super) fn break_off(&self, now: Duration, found_out: Duration) {
        let mut inner = self.lock();
        inner.frames.retain(|(arrival, _)| *arrival <= now);
        if inner.end.is_none_or(|(at, _)| at > now) {
            inner.end = Some((found_out, Err(Broken::Off)));
        }
        inner.wake();
    }

    fn end(&self, end: End) {
        let Some(arrival) = self.network.arrival(self.way) else { return };
        let mut inner = self.lock();
        if inner.end.is_none() {
            inner.end = Some((arrival, end));
        }
        inner.wake();
    }
}

impl Inner {
    fn wake(&mut self) {
        let both = [self.reader.take(), self.writer.take()];
        both.into_iter().flatten().for_each(Waker::wake);
    }
}

/// The sending end.
pub(super) struct Writer(Arc<Pipe>);

impl Writer {
    /// Sends a frame, once there is room in the pipe.
    pub(super) async fn send(&self, frame: Bytes) -> Result<(), Broken> {
        let Pipe { way, speech, network, .. } = &*self.0;
        poll_fn(|context| {
            let mut inner = self.0.lock();
            if inner.reader_is_gone || inner.end.is_some() {
                return Poll::Ready(Err(Broken::Off));
            }
            if inner.frames.len() < WINDOW {
                return Poll::Ready(Ok(()));
            }
            inner.writer = Some(context.waker().clone());
            Poll::Pending
        })
        .await?;
        network.trace(*way, &frame);
        network.meter.weigh(*way, *speech, &frame);
        if let Some(arrival) = network.arrival(*way) {
            let mut inner = self.0.lock();
            inner.frames.push_back((arrival, frame));
            inner.wake();
        }
        Ok(())
    }

    /// Ends the pipe without an error.
    pub(super) fn finish(self) {
        self.0.end(Ok(()));
    }

    /// Ends the pipe with the message that nobody has the rest.
    pub(super) fn give_up(self) {
        self.0.end(Err(Broken::GivenUp));
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        if self.0.lock().end.is_none() {
            self.0.end(Err(Broken::Off));
        }
    }
}

/// The receiving end: frames, then the end of the stream or an error.
pub(super) struct Reader {
    pipe: Arc<Pipe>,
    timer: Option<Sleep>,
}

impl Stream for Reader {
    type Item = Result<Bytes, Broken>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let reader = self.get_mut();
        let clock = &reader.pipe.network.setting.clock;
        loop {
            let now = clock.now();
            let mut inner = reader.pipe.lock();
            let next = match (inner.frames.front(), inner.end) {
                (Some((arrival, _)), _) if *arrival <= now => {
                    let frame = inner.frames.pop_front().map(|(_, frame)| Ok(frame));
                    inner.wake();
                    return Poll::Ready(frame);
                }
                (Some((arrival, _)), _) => Some(*arrival),
                (None, Some((at, end))) if at <= now => {
                    inner.end = Some((at, Ok(())));
                    return Poll::Ready(end.err().map(Err));
                }
                (None, end) => end.map(|(at, _)| at),
            };
            inner.reader = Some(context.waker().clone());
            drop(inner);
            let Some(next) = next else { return Poll::Pending };
            let timer = reader.timer.insert(clock.sleep_until(next));
            if timer.poll_unpin(context).is_pending() {
                return Poll::Pending;
            }
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut inner = self.pipe.lock();
        inner.reader_is_gone = true;
        inner.wake();
    }
}
