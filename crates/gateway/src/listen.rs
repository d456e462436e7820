//! The listener for viewers: binds an address, accepts connections, and finishes running requests
//! on shutdown.
//!
//! [`Places`] decides which connections are accepted, and which idle ones are closed for new ones.
//! Every connection and every HTTP/2 stream is a task that [`Listener::serve`] awaits, and aborts
//! when the time to drain is over or when it is itself dropped.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Once};
use std::time::Duration;

use futures_util::future::{join, join_all};
use model::limits::output::UNSENT_BYTES_MAX;
use model::{Prefix, Viewer};
use quinn::congestion::ControllerFactory;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpListener;
use tokio::time::{self, Instant};
use tokio_util::sync::CancellationToken;

use crate::congestion::TcpCongestion;
use crate::connection::{self, Guest};
use crate::error::GatewayError;
use crate::http3::listen::{QuicListener, transport};
use crate::places::Places;
use crate::shutdown::Shutdown;
use crate::socket::Tcp;
use crate::terms::{Limits, Tasks, Terms, Visit};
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
/// running requests within `limits.drain`.
pub async fn serve(
    listeners: Vec<Listener>,
    visit: Arc<dyn Visit>,
    limits: Limits,
    shutdown: Shutdown,
) {
    let shared = Shared { visit, limits, shutdown, tasks: Tasks::default() };
    let _abort_when_dropped = shared.tasks.abort.clone().drop_guard();
    let places = Places::new(limits);
    let running = listeners.into_iter().map(|listener| listener.run(&places, &shared));
    let quic = join_all(running).await;
    shared.tasks.finish(limits.drain).await;
    join_all(quic.into_iter().flatten().map(QuicListener::close)).await;
}

/// What all listeners have in common.
struct Shared {
    visit: Arc<dyn Visit>,
    limits: Limits,
    shutdown: Shutdown,
    tasks: Tasks,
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
    proxies: Arc<[Prefix]>,
    has_proxy_header: bool,
    security: Option<Arc<Security>>,
    quic: Option<QuicListener>,
}

impl Listener {
    /// Binds `address`; must be called inside a tokio runtime.
    pub fn bind(address: SocketAddr) -> Result<Listener, GatewayError> {
        let fail = |source| GatewayError::bind(address, source);
        let socket = bound_socket(address).map_err(fail)?;
        let has_chosen_port = address.port() == 0;
        let address = socket.local_addr().map_err(fail)?;
        Ok(Listener {
            socket,
            address,
            has_chosen_port,
            proxies: Arc::default(),
            has_proxy_header: false,
            security: None,
            quic: None,
        })
    }

    /// Trusts the `X-Forwarded-*` fields of `proxies`.
    #[must_use]
    pub fn trusting(self, proxies: Vec<Prefix>) -> Listener {
        Listener { proxies: proxies.into(), ..self }
    }

    /// Reads a header of the PROXY protocol from each connection of a trusted proxy, and refuses
    /// those without one.
    #[must_use]
    pub fn expecting_proxy_headers(self) -> Listener {
        Listener { has_proxy_header: true, ..self }
    }

    /// Accepts only TLS connections, for the names in `certificates`. Sessions are resumed with
    /// `keys`.
    #[must_use]
    pub fn secured_by(self, certificates: Arc<Certificates>, keys: &Arc<SessionKeys>) -> Listener {
        Listener { security: Some(Arc::new(Security::new(certificates, keys))), ..self }
    }

    /// Accepts HTTP/3 too, at the UDP port with the same number. The listener must be secured.
    pub fn with_http3(
        mut self,
        congestion: impl ControllerFactory + Send + Sync + 'static,
    ) -> Result<Listener, GatewayError> {
        let transport = Arc::new(transport(Arc::new(congestion)));
        let mut quic = QuicListener::bind(self.address, &transport);
        for _ in 0..PORTS_TRIED {
            if quic.is_ok() || !self.has_chosen_port {
                break;
            }
            // The system chose a port that is free for TCP, and this one is not free for UDP.
            let other = Listener::bind(SocketAddr::new(self.address.ip(), 0))?;
            (self.socket, self.address) = (other.socket, other.address);
            quic = QuicListener::bind(self.address, &transport);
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

    /// Serves viewers until `shutdown`, then finishes running requests within `limits.drain`.
    pub async fn serve(self, visit: Arc<dyn Visit>, limits: Limits, shutdown: CancellationToken) {
        serve(vec![self], visit, limits, shutdown.into()).await;
    }

    /// Serves connections until `shutdown`. Returns what must be closed after the last of them.
    async fn run(self, places: &Arc<Places>, shared: &Shared) -> Option<QuicListener> {
        let terms = Arc::new(Terms {
            visit: Arc::clone(&shared.visit),
            limits: shared.limits,
            proxies: Arc::clone(&self.proxies),
            proxy_header: self.has_proxy_header.then(Once::new),
            shutdown: shared.shutdown.clone(),
            tasks: shared.tasks.clone(),
        });
        join(self.accept_all(places, &terms), self.accept_quic(places, &terms)).await;
        self.quic
    }

    async fn accept_quic(&self, places: &Arc<Places>, terms: &Arc<Terms>) {
        if let (Some(quic), Some(security)) = (&self.quic, &self.security) {
            quic.accept(security.for_quic(&terms.visit), places, terms).await;
        }
    }

    async fn accept_all(&self, places: &Arc<Places>, terms: &Arc<Terms>) {
        let mut complained = None;
        while let Some(guest) =
            terms.shutdown.all.run_until_cancelled(self.accept(places, &mut complained)).await
        {
            let (seat, tasks) = (guest.place.seat(), terms.tasks.of_a_connection());
            let terms = Arc::clone(terms);
            seat.hold(match self.security.clone() {
                None => tasks.execute(connection::serve(terms, guest)),
                Some(security) => tasks.execute(connection::serve_secured(terms, security, guest)),
            });
        }
    }

    /// Accepts the next connection for which there is a place.
    async fn accept(&self, places: &Arc<Places>, complained: &mut Option<Instant>) -> Guest<Tcp> {
        loop {
            match self.socket.accept().await {
                Ok((stream, viewer)) => {
                    let is_proxy = self.proxies.iter().any(|proxy| proxy.holds(viewer.ip()));
                    let counted = (!is_proxy).then(|| Viewer::at(viewer.ip()).subscriber());
                    match places.find(counted).await {
                        Some(place) => return Guest { stream: Tcp(stream), viewer, place },
                        None => tracing::debug!(%viewer, "connection refused: it has too many"),
                    }
                }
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

fn bound_socket(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // So that a restart need not wait until the connections of the last run have left TIME_WAIT.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    // Connections inherit both options. Without TCP_NODELAY, small responses wait for the viewer's
    // delayed acknowledgement. Without TCP_NOTSENT_LOWAT, the kernel buffers much that cannot be
    // held back when a purge covers it.
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

fn is_about_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}
