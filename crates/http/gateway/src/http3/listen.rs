//! The listener for viewers who use QUIC.
//!
//! A handshake costs a signature, and its first packet may have a forged address. So if many are
//! under way, a viewer must first show that it receives what we send to it (RFC 9000 §8.1.2). Only
//! then does it get a place among the connections.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::hmac;
use model::Host;
use model::limits::streams::{
    VIEWER_CONTROL_STREAMS_MAX, VIEWER_HANDSHAKES_FREE, VIEWER_HANDSHAKES_MAX, VIEWER_PING,
    VIEWER_QUIC_CONNECTION_WINDOW, VIEWER_QUIC_WINDOW, VIEWER_SEND_WINDOW_MIN, VIEWER_SILENCE,
    VIEWER_STREAMS_MAX, VIEWER_UDP_BUFFER_BYTES,
};
use ports::Handshake;
use quinn::congestion::ControllerFactory;
use quinn::crypto::rustls::{HandshakeData, QuicServerConfig};
use quinn::{
    Endpoint, EndpointConfig, IdleTimeout, Incoming, Runtime, ServerConfig, TransportConfig,
};
use quinn_proto::RandomConnectionIdGenerator;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time;

use crate::caller::Caller;
use crate::error::GatewayError;
use crate::http3::code::Code;
use crate::http3::connection;
use crate::http3::link::Link;
use crate::places::{Place, Places};
use crate::terms::Terms;

/// How long a node that stops waits until its viewers have been told.
const FAREWELL: Duration = Duration::from_secs(1);

/// Between two resets. A busy edge has lost thousands of connections, and a reset is smaller than the
/// packet that causes it.
const RESET_INTERVAL: Duration = Duration::from_micros(20);

/// A bound UDP address, not yet accepting.
#[derive(Debug)]
pub(crate) struct QuicListener {
    endpoint: Endpoint,
    /// A duplicate of the endpoint's socket, which quinn does not expose.
    socket: UdpSocket,
    transport: Arc<TransportConfig>,
}

impl QuicListener {
    /// Takes over `socket`, or binds `address`; must be called inside a tokio runtime.
    pub(crate) fn open(
        address: SocketAddr,
        socket: Option<UdpSocket>,
        transport: &Arc<TransportConfig>,
        runtime: &Arc<dyn Runtime>,
        secret: &[u8],
    ) -> Result<QuicListener, GatewayError> {
        let open = || {
            let socket = socket.map_or_else(|| bound_socket(address), Ok)?;
            set_options(&SockRef::from(&socket))?;

            let endpoint =
                Endpoint::new(endpoint_config(secret), None, socket.try_clone()?, runtime.clone())?;
            Ok(QuicListener { endpoint, socket, transport: Arc::clone(transport) })
        };
        open().map_err(|source| GatewayError::bind(address, source))
    }

    pub(crate) fn socket(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }

    /// Accepts connections for as long as the future is polled.
    pub(crate) async fn accept(
        &self,
        tls: rustls::ServerConfig,
        places: &Arc<Places>,
        mut latest_terms: impl FnMut() -> Arc<Terms>,
    ) {
        self.endpoint.set_server_config(Some(config(tls, Arc::clone(&self.transport))));
        let _accepting = Accepting(&self.endpoint);
        let handshakes = Arc::new(Semaphore::new(VIEWER_HANDSHAKES_MAX));
        while let Some(incoming) = self.endpoint.accept().await {
            let Some((incoming, permit)) = admitted(incoming, &handshakes) else { continue };
            let (viewer, terms) = (incoming.remote_address(), latest_terms());
            // QUIC has no PROXY header, so the viewer's address is unknown. Browsers then use TCP.
            if terms.expects_proxy_header(viewer.ip().to_canonical()) {
                tracing::debug!(%viewer, "connection refused: QUIC has no PROXY header");
                incoming.refuse();
                continue;
            }
            let Some(place) = places.find(terms.subscriber(viewer.ip())).await else {
                tracing::debug!(%viewer, "connection refused: it has too many");
                incoming.refuse();
                continue;
            };
            let (seat, their_terms) = (place.seat(), Arc::clone(&terms));
            seat.hold(terms.tasks.of_a_connection().execute(async move {
                let Some(link) = shake_hands(their_terms, incoming, &place).await else { return };
                drop(permit);
                connection::serve(link, &place).await;
            }));
        }
    }

    /// Closes what is left, and waits until the viewers have been told.
    pub(crate) async fn close(self) {
        self.endpoint.close(Code::NoError.into(), b"");
        let _ = time::timeout(FAREWELL, self.endpoint.wait_idle()).await;
    }
}

/// Once this is dropped, the endpoint ignores the first packets of new connections. Viewers send
/// them again, and so reach the next process.
struct Accepting<'a>(&'a Endpoint);

impl Drop for Accepting<'_> {
    fn drop(&mut self) {
        self.0.set_server_config(None);
    }
}

/// Lets a new connection begin its handshake, if there are not too many. If there are many, a
/// viewer whose address may be forged is asked to come again with proof.
fn admitted(
    incoming: Incoming,
    handshakes: &Arc<Semaphore>,
) -> Option<(Incoming, OwnedSemaphorePermit)> {
    let running = VIEWER_HANDSHAKES_MAX - handshakes.available_permits();
    if running >= VIEWER_HANDSHAKES_FREE && incoming.may_retry() {
        // Cannot fail, since it may.
        let _ = incoming.retry();
        return None;
    }
    match Arc::clone(handshakes).try_acquire_owned() {
        Ok(permit) => Some((incoming, permit)),
        Err(_) => {
            incoming.ignore();
            None
        }
    }
}

async fn shake_hands(terms: Arc<Terms>, incoming: Incoming, place: &Place) -> Option<Arc<Link>> {
    let viewer = incoming.remote_address();
    let viewer = SocketAddr::new(viewer.ip().to_canonical(), viewer.port());
    let handshake = async { incoming.accept()?.await };
    match time::timeout(terms.limits.head, handshake).await {
        Ok(Ok(quic)) => {
            let handshake = name(&quic).map(|host| Handshake { host, certificate: None });
            let caller = Caller::new(viewer, handshake, Some(("TLSv1.3", "")), place.seat());
            Some(Arc::new(Link::new(terms, caller, quic)))
        }
        Ok(Err(error)) => {
            tracing::debug!(%viewer, %error, "no QUIC connection");
            None
        }
        Err(_) => {
            tracing::debug!(%viewer, "connection closed: the handshake took too long");
            None
        }
    }
}

/// The host for which the handshake was made.
fn name(quic: &quinn::Connection) -> Option<Host> {
    let known = quic.handshake_data()?.downcast::<HandshakeData>().ok()?;
    Host::parse(known.server_name.as_deref()?).ok()
}

/// With the same `secret`, the next process can reset the connections of this one (RFC 9000 §10.3).
/// So their ids must not repeat, and quinn's own have only three random bytes.
fn endpoint_config(secret: &[u8]) -> EndpointConfig {
    let mut config = EndpointConfig::new(Arc::new(hmac::Key::new(hmac::HMAC_SHA256, secret)));
    config
        .cid_generator(|| Box::new(RandomConnectionIdGenerator::new(12)))
        .min_reset_interval(RESET_INTERVAL);
    config
}

fn config(tls: rustls::ServerConfig, transport: Arc<TransportConfig>) -> ServerConfig {
    let tls = QuicServerConfig::try_from(tls).expect("TLS 1.3 with AES-128-GCM is offered");
    let mut config = ServerConfig::with_crypto(Arc::new(tls));
    config.transport_config(transport).max_incoming(VIEWER_HANDSHAKES_MAX);
    config
}

/// The QUIC settings of viewers' connections.
pub(crate) fn transport(congestion: Arc<dyn ControllerFactory + Send + Sync>) -> TransportConfig {
    let silence = IdleTimeout::try_from(VIEWER_SILENCE).expect("half a minute fits");
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(VIEWER_STREAMS_MAX.into())
        .max_concurrent_uni_streams(VIEWER_CONTROL_STREAMS_MAX.into())
        .stream_receive_window(VIEWER_QUIC_WINDOW.into())
        .receive_window(VIEWER_QUIC_CONNECTION_WINDOW.into())
        .send_window(VIEWER_SEND_WINDOW_MIN)
        // Otherwise a stream that has begun sends all that it has, whatever its priority.
        .send_fairness(true)
        .congestion_controller_factory(congestion)
        .max_idle_timeout(Some(silence))
        .keep_alive_interval(Some(VIEWER_PING))
        .datagram_receive_buffer_size(None);
    transport
}

fn set_options(socket: &Socket) -> io::Result<()> {
    socket.set_nonblocking(true)?;
    // The kernel caps both at its own limits.
    socket.set_recv_buffer_size(VIEWER_UDP_BUFFER_BYTES)?;
    socket.set_send_buffer_size(VIEWER_UDP_BUFFER_BYTES)
}

fn bound_socket(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.bind(&address.into())?;
    Ok(socket.into())
}
