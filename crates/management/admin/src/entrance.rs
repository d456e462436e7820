//! The entrance: a listener with a limited number of connections that always accepts new ones.
//!
//! At the limit, it closes the connection that has been idle the longest; an incomplete request
//! counts as idle. Only probes may use the last few connections, so that a load balancer gets an
//! answer even if all other requests are waiting.
//!
//! Other machines must use TLS, unless the operator has said otherwise. Only probes may do without.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use futures_util::task::AtomicWaker;
use model::limits::{ADMIN_CONNECTIONS_MAX, ADMIN_SILENCE};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio::time::{Instant, Sleep, sleep};
use tokio_rustls::TlsAcceptor;

use crate::line::{Line, Stream};

/// How often a new connection checks for a free place while all others are busy.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// A listener with a limited number of connections.
pub(crate) struct Entrance {
    listener: TcpListener,
    protection: Protection,
    inside: Arc<Inside>,
}

impl Entrance {
    /// An entrance for `listener`.
    pub(crate) fn new(listener: TcpListener, protection: Protection) -> Entrance {
        Entrance { listener, protection, inside: Arc::default() }
    }
}

impl Listener for Entrance {
    type Io = Guest;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Guest, SocketAddr) {
        let (stream, from) = Listener::accept(&mut self.listener).await;
        let seat = loop {
            match self.inside.seat() {
                Some(seat) => break seat,
                None => sleep(LOOK_AGAIN).await,
            }
        };
        let inside = Arc::clone(&self.inside);
        let Protection { tls, is_optional } = &self.protection;
        let is_local = from.ip().to_canonical().is_loopback();
        let may_be_clear = *is_optional || is_local;
        let here = stream.local_addr().ok().filter(|_| is_local);
        seat.owner.get_or_init(|| netlink::socket_owner(from, here?));
        let line = Line::New(stream, tls.clone());
        let silence = Box::pin(sleep(ADMIN_SILENCE));
        (Guest { line, may_be_clear, silence, seat, inside }, from)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// The open connections.
#[derive(Debug, Default)]
struct Inside(Mutex<Vec<Arc<Seat>>>);

impl Inside {
    /// Returns a place, if one is free or an idle connection can be closed.
    fn seat(&self) -> Option<Arc<Seat>> {
        let mut seats = self.0.lock();
        if seats.len() >= ADMIN_CONNECTIONS_MAX {
            let idle = |(at, seat): (usize, &Arc<Seat>)| Some((seat.idle_since()?, at));
            let (_, longest) = seats.iter().enumerate().filter_map(idle).min()?;
            seats.swap_remove(longest).end();
        }
        let seat = Arc::new(Seat::new());
        seats.push(Arc::clone(&seat));
        Some(seat)
    }
}

/// A connection's place, and what the connection is doing.
#[derive(Debug)]
struct Seat {
    doing: Mutex<Doing>,
    reader: AtomicWaker,
    /// Set when the first bytes have arrived.
    cover: OnceLock<Cover>,
    /// The user of this machine who has made the connection.
    owner: OnceLock<Option<u32>>,
}

/// Whether others can read a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cover {
    /// It is encrypted.
    Encrypted,
    /// It is not, and need not be.
    Trusted,
    /// They can.
    Exposed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Doing {
    /// Idle since this moment.
    Nothing(Instant),
    /// A request's body is being read.
    Receiving,
    /// A request is being answered, so the caller has nothing to say.
    Answering,
    /// The place was given to another connection.
    Over,
}

impl Seat {
    fn new() -> Seat {
        Seat {
            doing: Mutex::new(Doing::Nothing(Instant::now())),
            reader: AtomicWaker::new(),
            cover: OnceLock::new(),
            owner: OnceLock::new(),
        }
    }

    fn idle_since(&self) -> Option<Instant> {
        match *self.doing.lock() {
            Doing::Nothing(since) => Some(since),
            Doing::Receiving | Doing::Answering | Doing::Over => None,
        }
    }

    fn end(&self) {
        *self.doing.lock() = Doing::Over;
        self.reader.wake();
    }
}

/// A connection with a place.
pub(crate) struct Guest {
    line: Line,
    may_be_clear: bool,
    silence: Pin<Box<Sleep>>,
    seat: Arc<Seat>,
    inside: Arc<Inside>,
}

impl Guest {
    /// Restarts the timeout for silence, since data was transferred.
    fn hear(&mut self) {
        self.silence.as_mut().reset(Instant::now() + ADMIN_SILENCE);
        self.seat.cover.get_or_init(|| match self.line.is_secured() {
            Some(true) => Cover::Encrypted,
            Some(false) | None if self.may_be_clear => Cover::Trusted,
            Some(false) | None => Cover::Exposed,
        });
    }

    /// Waits for the timeout for silence. The time that the node takes to answer does not count.
    fn poll_silence(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.silence.as_mut().poll(context));
            let now = Instant::now();
            let deadline = match *self.seat.doing.lock() {
                Doing::Answering => now + ADMIN_SILENCE,
                Doing::Nothing(since) => since + ADMIN_SILENCE,
                Doing::Receiving | Doing::Over => now,
            };
            if deadline <= now {
                return Poll::Ready(());
            }
            self.silence.as_mut().reset(deadline);
        }
    }

    fn poll_line<T>(
        &mut self,
        context: &mut Context<'_>,
        how: impl FnOnce(Pin<&mut dyn Stream>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let stream = ready!(self.line.poll_open(context))?;
        how(Pin::new(stream), context)
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        self.inside.0.lock().retain(|seat| !Arc::ptr_eq(seat, &self.seat));
    }
}

/// Lets a request mark its connection as busy.
#[derive(Clone)]
pub(crate) struct Caller(Arc<Seat>, IpAddr);

impl Connected<IncomingStream<'_, Entrance>> for Caller {
    fn connect_info(stream: IncomingStream<'_, Entrance>) -> Caller {
        Caller(Arc::clone(&stream.io().seat), stream.remote_addr().ip().to_canonical())
    }
}

impl Caller {
    /// The address of the other end.
    pub(crate) fn address(&self) -> IpAddr {
        self.1
    }

    /// The user of this machine who has made the connection, if that is known.
    pub(crate) fn owner(&self) -> Option<u32> {
        *self.0.owner.get()?
    }

    /// A connection of that user.
    #[cfg(test)]
    pub(crate) fn of_user(owner: Option<u32>) -> Caller {
        let seat = Seat { owner: owner.into(), ..Seat::new() };
        Caller(Arc::new(seat), std::net::Ipv4Addr::LOCALHOST.into())
    }

    /// Whether the connection is encrypted.
    pub(crate) fn is_encrypted(&self) -> bool {
        self.0.cover.get() == Some(&Cover::Encrypted)
    }

    pub(crate) fn is_exposed(&self) -> bool {
        self.0.cover.get() == Some(&Cover::Exposed)
    }
}

/// Marks a connection as busy until it is dropped.
pub(crate) struct Answering(Arc<Seat>);

impl Answering {
    pub(crate) fn on(Caller(seat, _): &Caller) -> Answering {
        *seat.doing.lock() = Doing::Answering;
        Answering(Arc::clone(seat))
    }
}

/// Says that an answer waits for the request's body, until it is dropped.
pub(crate) struct Receiving(Arc<Seat>);

impl Receiving {
    pub(crate) fn on(Caller(seat, _): &Caller) -> Receiving {
        *seat.doing.lock() = Doing::Receiving;
        Receiving(Arc::clone(seat))
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        *self.0.doing.lock() = Doing::Answering;
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        *self.0.doing.lock() = Doing::Nothing(Instant::now());
    }
}

impl AsyncRead for Guest {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.seat.reader.register(context.waker());
        if *self.seat.doing.lock() == Doing::Over {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        match self.poll_line(context, |stream, context| stream.poll_read(context, buffer)) {
            Poll::Ready(read) => {
                self.hear();
                Poll::Ready(read)
            }
            Poll::Pending => {
                ready!(self.poll_silence(context));
                Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
            }
        }
    }
}

impl AsyncWrite for Guest {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written =
            ready!(self.poll_line(context, |stream, context| stream.poll_write(context, bytes)));
        self.hear();
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.line.is_secured().is_none() {
            // Nothing was written, and opening would wait for the caller.
            return Poll::Ready(Ok(()));
        }
        self.poll_line(context, |stream, context| stream.poll_flush(context))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.line.is_secured().is_none() {
            // Nothing was said yet, so there is nothing to end.
            return Poll::Ready(Ok(()));
        }
        self.poll_line(context, |stream, context| stream.poll_shutdown(context))
    }
}

/// How connections to the admin port are protected.
#[derive(Clone)]
pub struct Protection {
    /// Accepts TLS.
    pub tls: TlsAcceptor,
    /// Whether other machines may do without it.
    pub is_optional: bool,
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;
    use tokio::time::timeout;

    use super::*;

    async fn entrance() -> (Entrance, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (Entrance::new(listener, crate::testing::protection().0), address)
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_connection_is_ended_and_its_place_is_free() {
        let (mut entrance, address) = entrance().await;
        let _caller = TcpStream::connect(address).await.unwrap();
        let (mut guest, _) = entrance.accept().await;
        let began = Instant::now();
        let ended = guest.read(&mut [0; 1]).await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
        assert!(began.elapsed() >= ADMIN_SILENCE);
        drop(guest);
        assert!(entrance.inside.0.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn silence_counts_while_a_body_is_due_but_not_while_the_node_works() {
        let (mut entrance, address) = entrance().await;
        let _caller = TcpStream::connect(address).await.unwrap();
        let (mut guest, _) = entrance.accept().await;
        let caller = Caller(Arc::clone(&guest.seat), address.ip());
        let mut is_open_after = async |time| timeout(time, guest.read(&mut [0; 1])).await.is_err();
        let answering = Answering::on(&caller);
        drop(Receiving::on(&caller));
        assert!(is_open_after(ADMIN_SILENCE * 7 / 2).await);
        drop(answering);
        assert!(is_open_after(ADMIN_SILENCE * 3 / 4).await);
        let _answering = Answering::on(&caller);
        let _receiving = Receiving::on(&caller);
        assert!(!is_open_after(ADMIN_SILENCE).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_house_ends_the_connection_on_which_nothing_was_asked_for_the_longest() {
        let (mut entrance, address) = entrance().await;
        let mut inside = Vec::new();
        for _ in 0..ADMIN_CONNECTIONS_MAX {
            let caller = TcpStream::connect(address).await.unwrap();
            inside.push((caller, entrance.accept().await.0));
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        let busy = |guest: &Guest| Answering::on(&Caller(Arc::clone(&guest.seat), address.ip()));
        let first = busy(&inside[0].1);
        let _caller = TcpStream::connect(address).await.unwrap();
        let (newcomer, _) = entrance.accept().await;
        let ended = inside[1].1.read(&mut [0; 1]).await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
        drop(inside.remove(1));
        let others: Vec<_> = inside[1..].iter().map(|(_, guest)| busy(guest)).collect();
        let last = busy(&newcomer);
        let _waiting = TcpStream::connect(address).await.unwrap();
        let soon = timeout(Duration::from_secs(1), entrance.accept()).await;
        assert!(soon.is_err(), "somebody was let in though everybody is being answered");
        drop((first, others, last));
    }
}
