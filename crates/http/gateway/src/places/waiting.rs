//! Notes which connections only wait for responses, since when, and for which host. When no
//! connection is idle, one of these is closed for a new one, so that a hanging origin cannot use up
//! the connections of other sites.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};

use futures_util::FutureExt;
use futures_util::future::Either;
use model::limits::UNREAD_BODY_BYTES_MAX;
use model::limits::origins::VIEWER_WAIT_MIN;
use serve::{Request, Response};

use crate::places::Seat;

/// The requests of one connection that wait for the head of their response.
#[derive(Debug, Default)]
pub(crate) struct Waiting {
    requests: AtomicU64,
    /// Since when they have got no response, in microseconds of the connection's clock.
    since: AtomicU64,
    /// The hash of the last one's host.
    host: AtomicU32,
}

/// A connection that has waited for at least [`VIEWER_WAIT_MIN`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stalled {
    host: u32,
    since: u64,
}

impl Waiting {
    /// Whether all of the connection's `running` requests have waited long at `now`.
    pub(crate) fn stalled(&self, running: u64, now: u64) -> Option<Stalled> {
        let (host, since) = (self.host.load(Relaxed), self.since.load(Relaxed));
        let is_long = u128::from(now.saturating_sub(since)) >= VIEWER_WAIT_MIN.as_micros();
        (is_long && self.requests.load(Relaxed) == running).then_some(Stalled { host, since })
    }
}

/// The connection to close: the one that has waited longest for the host for which most do.
pub(crate) fn to_close<T>(connections: impl Iterator<Item = (Stalled, T)>) -> Option<T> {
    let mut by_host = BTreeMap::new();
    for (Stalled { host, since }, connection) in connections {
        let (count, longest) = by_host.entry(host).or_insert((0_usize, None));
        *count += 1;
        if longest.as_ref().is_none_or(|(earliest, _)| since < *earliest) {
            *longest = Some((since, connection));
        }
    }
    let (_, longest) = by_host.into_values().max_by_key(|(count, _)| *count)?;
    longest.map(|(_, connection)| connection)
}

/// The hash of the host that `request` waits for; `None` for an upload, which takes its own time.
pub(crate) fn host_of(request: &Request) -> Option<u32> {
    // FNV-1a: a collision only makes two hosts count as one.
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let is_short = request.body.bytes().is_some_and(|bytes| bytes <= UNREAD_BODY_BYTES_MAX);
    is_short.then(|| request.host.bytes().fold(0x811c_9dc5, step))
}

/// The response to a request. Its connection counts as waiting while this is pending.
pub(crate) struct ResponseFuture {
    visit: edge::ResponseFuture,
    /// None if the response is ready.
    seat: Option<Arc<Seat>>,
    /// The hash of its host, until it has had to wait.
    host: Option<u32>,
    is_counted: bool,
}

impl ResponseFuture {
    /// The response of `visit`, for `host` as [`host_of`] gives it.
    #[inline]
    pub(crate) fn new(
        visit: edge::ResponseFuture,
        seat: &Arc<Seat>,
        host: Option<u32>,
    ) -> ResponseFuture {
        let seat = matches!(visit, Either::Right(_)).then(|| Arc::clone(seat));
        ResponseFuture { visit, seat, host, is_counted: false }
    }
}

impl Future for ResponseFuture {
    type Output = Response;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Response> {
        let ResponseFuture { visit, seat, host, is_counted } = &mut *self;
        let response = visit.poll_unpin(cx);
        if response.is_pending()
            && let Some((host, seat)) = host.take().zip(seat.as_ref())
        {
            *is_counted = true;
            seat.waiting.host.store(host, Relaxed);
            if seat.waiting.requests.load(Relaxed) == 0 {
                seat.waiting.since.store(seat.now(), Relaxed);
            }
            seat.waiting.requests.fetch_add(1, Relaxed);
        }
        response
    }
}

impl Drop for ResponseFuture {
    fn drop(&mut self) {
        if let Some(seat) = self.seat.as_ref().filter(|_| self.is_counted) {
            seat.waiting.since.store(seat.now(), Relaxed);
            seat.waiting.requests.fetch_sub(1, Relaxed);
        }
    }
}
