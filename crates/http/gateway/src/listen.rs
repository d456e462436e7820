//! The listener for viewers: binds an address, accepts connections, and finishes running requests
//! on shutdown.
//!
//! [`Places`] decides which connections are accepted, and which idle ones are closed for new ones.
//! Every connection and every HTTP/2 stream is a task that [`Listener::serve`] awaits, and aborts
//! when the time to drain is over or when it is itself dropped.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, Once};
use std::time::Duration;

use futures_util::future::{BoxFuture, join, join_all};
use http_core::TcpCongestion;
use model::limits::output::UNSENT_BYTES_MAX;
use quinn::congestion::ControllerFactory;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{self, Instant};
use tokio_util::sync::CancellationToken;

use crate::connection::{self, Guest};
use crate::error::GatewayError;
use crate::handover;
use crate::http3::listen::{QuicListener, transport};
use crate::places::Places;
use crate::shutdown::Shutdown;
use crate::socket::Tcp;
use crate::terms::{Settings, Tasks, Terms, Visit};
use crate::tls::certificates::Certificates;
use crate::tls::handshake::Security;
use crate::tls::tickets::SessionKeys;

/// Connections the kernel completes before we accept them; it caps the value at `somaxconn`.
const BACKLOG: i32 = 4096;
/// Pause after an accept that failed for lack of file descriptors or memory, to avoid a busy loop.
const PAUSE: Duration = Duration::from_millis(50);
/// Time between two log messages about that.
const COMPLAIN_EVERY: Duration = Duration::from_secs(10);

/// Serves the viewers of all `listeners`, which share the limits, until `shutdown`. Then finishes
/// running requests within `limits.drain`. Each connection keeps the `settings` that it began with.
pub fn serve(
    listeners: Vec<Listener>,
    visit: Arc<dyn Visit>,
    settings: watch::Receiver<Settings>,
    shutdown: Shutdown,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let places = Places::new(settings.borrow().limits);
        let shared = Shared { visit, settings, places, shutdown, tasks: Tasks::default() };
        let Shared { settings, places, shutdown, tasks, .. } = &shared;
        let _abort_when_dropped = tasks.abort.clone().drop_guard();
        let accept = || join_all(listeners.iter().map(|listener| listener.run(&shared)));
        let drain = || settings.borrow().limits.drain;
        let until_handover = async {
            shutdown.handover.run_until_cancelled(accept()).await;
            handover::drain(accept, places, shutdown, drain()).await;
        };
        let timeout = match shutdown.all.run_until_cancelled(until_handover).await {
            Some(()) => handover::CLOSE_TIMEOUT,
            None => drain(),
        };
        shutdown.all.cancel();
        let quic: Vec<_> = listeners.into_iter().filter_map(|listener| listener.quic).collect();
        tasks.finish(timeout).await;
        join_all(quic.into_iter().map(QuicListener::close)).await;
    })
}

/// What all listeners have in common.
struct Shared {
    visit: Arc<dyn Visit>,
    settings: watch::Receiver<Settings>,
    places: Arc<Places>,
    shutdown: Shutdown,
    tasks: Tasks,
}

impl Shared {
    /// Returns a function that gives the terms for a new connection, from the latest settings.
    fn terms(&self) -> impl FnMut() -> Arc<Terms> {
        let mut settings = self.settings.clone();
        let mut terms = self.terms_from(&settings.borrow_and_update());
        move || {
            if settings.has_changed().unwrap_or(false) {
                terms = self.terms_from(&settings.borrow_and_update());
            }
            Arc::clone(&terms)
        }
    }

    fn terms_from(&self, settings: &Settings) -> Arc<Terms> {
        self.places.set_viewer_limit(settings.limits);
        Arc::new(Terms {
            visit: Arc::clone(&self.visit),
            limits: settings.limits,
            proxies: Arc::clone(&settings.trusted_proxies),
            trusts_forwarded_host: settings.trusts_forwarded_host,
            proxy_header: settings.proxy_protocol.then(Once::new),
            shutdown: self.shutdown.clone(),
            tasks: self.tasks.clone(),
        })
    }
}

/// Ports that are tried where any will do, until one is free for both TCP and UDP.
const PORTS_TRIED: usize = 8;

/// A bound address, not yet accepting.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    address: SocketAddr,
    /// Whether the system chose the port.
    has_chosen_port: bool,
    security: Option<Arc<Security>>,
    quic: Option<QuicListener>,
}

impl Listener {
    /// Binds `address`; must be called inside a tokio runtime.
    pub fn bind(address: SocketAddr) -> Result<Listener, GatewayError> {
        let socket = bound_socket(address).map_err(|source| GatewayError::bind(address, source))?;
        Ok(Listener { has_chosen_port: address.port() == 0, ..Listener::adopt(address, socket)? })
    }

    /// Takes over `socket`, which already listens on `address`; must be called inside a tokio
    /// runtime.
    pub fn adopt(
        address: SocketAddr,
        socket: std::net::TcpListener,
    ) -> Result<Listener, GatewayError> {
        let fail = |source| GatewayError::bind(address, source);
        set_options(&SockRef::from(&socket)).map_err(fail)?;
        let socket = TcpListener::from_std(socket).map_err(fail)?;
        let address = socket.local_addr().map_err(fail)?;
        Ok(Listener { socket, address, has_chosen_port: false, security: None, quic: None })
    }

    /// Accepts only TLS connections, for the names in `certificates`. Sessions are resumed with
    /// `keys`.
    #[must_use]
    pub fn secured_by(self, certificates: Arc<Certificates>, keys: &Arc<SessionKeys>) -> Listener {
        Listener { security: Some(Arc::new(Security::new(certificates, keys))), ..self }
    }

    /// Accepts HTTP/3 too, at the UDP port with the same number: on `socket`, if that is bound
    /// already. The listener must be secured. The `secret` for resets must be this node's
    /// own, and the same after a restart.
    pub fn with_http3(
        mut self,
        socket: Option<UdpSocket>,
        congestion: impl ControllerFactory + Send + Sync + 'static,
        runtime: impl quinn::Runtime,
        secret: &[u8],
    ) -> Result<Listener, GatewayError> {
        let transport = Arc::new(transport(Arc::new(congestion)));
        let runtime: Arc<dyn quinn::Runtime> = Arc::new(runtime);
        let mut quic = QuicListener::open(self.address, socket, &transport, &runtime, secret);
        for _ in 0..PORTS_TRIED {
            if quic.is_ok() || !self.has_chosen_port {
                break;
            }
            // The system chose a port that is free for TCP, and this one is not free for UDP.
            let other = Listener::bind(SocketAddr::new(self.address.ip(), 0))?;
            (self.socket, self.address) = (other.socket, other.address);
            quic = QuicListener::open(self.address, None, &transport, &runtime, secret);
        }
        Ok(Listener { quic: Some(quic?), ..self })
    }

    /// Uses `congestion` for TCP. Call it after [`Listener::with_http3`], which may bind anew.
    #[must_use]
    pub fn with_tcp_congestion(self, congestion: &TcpCongestion) -> Listener {
        congestion.apply(&self.socket, self.address.ip());
        self
    }

    /// The bound address, with the port that the system chose where port 0 was asked for.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// The listening TCP socket, and the UDP socket of HTTP/3.
    pub fn sockets(&self) -> (BorrowedFd<'_>, Option<BorrowedFd<'_>>) {
        (self.socket.as_fd(), self.quic.as_ref().map(QuicListener::socket))
    }

    /// Serves viewers until `shutdown`, then finishes running requests within `limits.drain`.
    pub async fn serve(
        self,
        visit: Arc<dyn Visit>,
        settings: impl Into<Settings>,
        shutdown: CancellationToken,
    ) {
        let (_, settings) = watch::channel(settings.into());
        serve(vec![self], visit, settings, shutdown.into()).await;
    }

    /// Accepts connections for as long as the future is polled.
    async fn run(&self, shared: &Shared) {
        join(self.accept_all(shared), self.accept_quic(shared)).await;
    }

    async fn accept_quic(&self, shared: &Shared) {
        if let (Some(quic), Some(security)) = (&self.quic, &self.security) {
            quic.accept(security.for_quic(&shared.visit), &shared.places, shared.terms()).await;
        }
    }

    async fn accept_all(&self, shared: &Shared) {
        let (mut latest_terms, mut complained) = (shared.terms(), None);
        loop {
            let (stream, viewer) = self.accept(&shared.places, &mut complained).await;
            let terms = latest_terms();
            let Some(place) = shared.places.find(terms.subscriber(viewer.ip())).await else {
                tracing::debug!(%viewer, "connection refused: it has too many");
                continue;
            };
            let (seat, tasks) = (place.seat(), terms.tasks.of_a_connection());
            let guest = Guest { stream: Tcp::new(stream), viewer, place };
            seat.hold(match self.security.clone() {
                None => tasks.execute(connection::serve(terms, guest)),
                Some(security) => tasks.execute(connection::serve_secured(terms, security, guest)),
            });
        }
    }

    /// Accepts the next connection.
    async fn accept(
        &self,
        places: &Places,
        complained: &mut Option<Instant>,
    ) -> (TcpStream, SocketAddr) {
        loop {
            match self.socket.accept().await {
                Ok(accepted) => return accepted,
                Err(error) if is_about_one_connection(&error) => {}
                Err(error) => {
                    if complained.is_none_or(|last| last.elapsed() > COMPLAIN_EVERY) {
                        tracing::warn!(address = %self.address, %error, "cannot accept viewers");
                        *complained = Some(Instant::now());
                    }
                    places.make_room();
                    time::sleep(PAUSE).await;
                }
            }
        }
    }
}

fn bound_socket(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    // So that a restart need not wait until the connections of the last run have left TIME_WAIT.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

fn set_options(socket: &Socket) -> io::Result<()> {
    socket.set_nonblocking(true)?;
    // Connections inherit both options. Without TCP_NODELAY, small responses wait for the viewer's
    // delayed acknowledgement. Without TCP_NOTSENT_LOWAT, the kernel buffers much that cannot be
    // held back when a purge covers it.
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX)
}

fn is_about_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}
