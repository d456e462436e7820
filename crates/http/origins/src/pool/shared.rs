//! Connections to one origin over HTTP/2, each shared by many requests.
//!
//! They are opened one at a time: requests that find none with room wait for the next one, instead
//! of opening one each. A connection that the origin closes, or on which it no longer answers, gets
//! no further requests; those in progress may end. A request that authenticates its connection
//! never gets one that others use.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use h2::client::SendRequest;
use http_core::h2_body::Bodies;
use model::Host;
use model::limits::origins::{
    ORIGIN_CONNECTION_WINDOW, ORIGIN_STREAM_WINDOW, ORIGIN_STREAMS_MAX, RESPONSE_HEADER_BYTES_MAX,
};
use model::limits::output::UNSENT_BYTES_MAX;
use parking_lot::Mutex;
use ports::OriginError;
use tokio::time::{self, Instant};
use tokio_util::task::AbortOnDropHandle;

use crate::affinity::{Affinity, Owner};
use crate::pool::{Lane, dial};
use crate::wait::Timeouts;

/// Bytes of a header list that h2 decodes (RFC 9113 §6.5.2). It is well above our own limit, since
/// h2's error does not tell a large head from a malformed one.
const HEADER_LIST_BYTES_MAX: u32 = 8 * RESPONSE_HEADER_BYTES_MAX as u32;

/// The connections of a lane.
#[derive(Default)]
pub(crate) struct SharedLinks {
    open: Mutex<Vec<Arc<SharedLink>>>,
    /// Held while one is being opened.
    opening: tokio::sync::Mutex<()>,
}

/// One connection.
struct SharedLink {
    /// The host whose requests it is for, if it uses TLS.
    host: Option<Host>,
    owner: Owner,
    validity: dial::Validity,
    sender: SendRequest<Bytes>,
    bodies: Arc<Bodies>,
    /// Requests in progress.
    seats: AtomicUsize,
    /// Until when it is kept without any.
    keep_until: Mutex<Instant>,
    /// Whether it gets no further requests.
    is_closing: AtomicBool,
    driver: AbortOnDropHandle<()>,
}

/// The place of one request on a connection.
pub(crate) struct Seat {
    link: Arc<SharedLink>,
    keep: Duration,
}

impl SharedLinks {
    /// A place for a request to `host`, on a new connection if there is no room.
    pub(crate) async fn seat(
        &self,
        lane: &Lane,
        host: &Host,
        affinity: Affinity,
        timeouts: Timeouts,
    ) -> Result<Seat, OriginError> {
        if let Some(seat) = self.free(lane, host, affinity, timeouts.keepalive) {
            return Ok(seat);
        }
        let Ok(_turn) = time::timeout(timeouts.connection, self.opening.lock()).await else {
            let seconds = timeouts.connection.as_secs();
            let why = format!("no connection to {} within {seconds} s", lane.address);
            return Err(OriginError::Unconnected(why));
        };
        if let Some(seat) = self.free(lane, host, affinity, timeouts.keepalive) {
            return Ok(seat);
        }
        self.make_room(lane.connections_max);
        let link = Arc::new(open(lane, host, affinity.owner(), timeouts).await?);
        let seat = Seat::on(&link, timeouts.keepalive);
        self.open.lock().push(link);
        Ok(seat)
    }

    fn free(&self, lane: &Lane, host: &Host, affinity: Affinity, keep: Duration) -> Option<Seat> {
        let mut open = self.open.lock();
        open.retain(|link| !link.is_closing(lane));
        let has_room = |link: &&Arc<SharedLink>| {
            let max = link.sender.current_max_send_streams().min(ORIGIN_STREAMS_MAX);
            link.host.as_ref().is_none_or(|own| own == host) && link.seats.load(SeqCst) < max
        };
        // Still locked, so that nobody else takes the last seat.
        let of = |owner| open.iter().filter(|link| link.owner == owner).find(has_room);
        affinity
            .pinned()
            .and_then(of)
            .or_else(|| of(affinity.owner()))
            .map(|link| Seat::on(link, keep))
    }

    /// Closes unused connections if there are already `max`: they are for other hosts or viewers.
    fn make_room(&self, max: usize) {
        let mut open = self.open.lock();
        while open.len() >= max {
            let unused = open.iter().position(|link| link.seats.load(SeqCst) == 0);
            let Some(unused) = unused else { return };
            open.remove(unused);
        }
    }

    /// Closes connections that were unused for too long, and returns whether there are others.
    pub(crate) fn close_idle(&self, lane: &Lane, now: Instant) -> bool {
        let mut open = self.open.lock();
        open.retain(|link| {
            let is_used = link.seats.load(SeqCst) > 0 || now < *link.keep_until.lock();
            is_used && !link.is_closing(lane)
        });
        !open.is_empty()
    }
}

impl SharedLink {
    fn is_closing(&self, lane: &Lane) -> bool {
        self.is_closing.load(SeqCst)
            || self.driver.is_finished()
            || !self.validity.holds(lane, self.owner)
    }
}

impl Seat {
    fn on(link: &Arc<SharedLink>, keep: Duration) -> Seat {
        link.seats.fetch_add(1, SeqCst);
        Seat { link: Arc::clone(link), keep }
    }

    /// What sends requests on the connection.
    pub(crate) fn sender(&self) -> SendRequest<Bytes> {
        self.link.sender.clone()
    }

    pub(crate) fn bodies(&self) -> &Bodies {
        &self.link.bodies
    }

    /// Lets no further requests use the connection.
    pub(crate) fn retire(&self) {
        self.link.is_closing.store(true, SeqCst);
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        *self.link.keep_until.lock() = Instant::now() + self.keep;
        self.link.seats.fetch_sub(1, SeqCst);
    }
}

async fn open(
    lane: &Lane,
    host: &Host,
    owner: Owner,
    timeouts: Timeouts,
) -> Result<SharedLink, OriginError> {
    let (stream, validity) = dial::open(lane, host, timeouts.connection).await?;
    let (sender, mut connection) = h2::client::Builder::new()
        .enable_push(false)
        .initial_window_size(ORIGIN_STREAM_WINDOW)
        .initial_connection_window_size(ORIGIN_CONNECTION_WINDOW)
        .max_header_list_size(HEADER_LIST_BYTES_MAX)
        .max_send_buffer_size(UNSENT_BYTES_MAX as usize)
        .handshake(stream)
        .await
        .map_err(|error| OriginError::Unreachable(format!("{}: {error}", lane.address)))?;
    let address = lane.address.clone();
    let bodies = Arc::<Bodies>::default();
    let unread = bodies.clone();
    let driver = tokio::spawn(async move {
        let connection = poll_fn(|cx| {
            unread.join_frames();
            connection.poll_unpin(cx)
        });
        if let Err(error) = connection.await {
            tracing::debug!(%address, %error, "origin connection ended");
        }
    });
    Ok(SharedLink {
        host: lane.to.tls.then(|| host.clone()),
        owner,
        validity,
        sender,
        bodies,
        seats: AtomicUsize::new(0),
        keep_until: Mutex::new(Instant::now() + timeouts.keepalive),
        is_closing: AtomicBool::new(owner == Owner::Nobody),
        driver: AbortOnDropHandle::new(driver),
    })
}
