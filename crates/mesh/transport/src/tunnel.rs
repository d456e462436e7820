//! The QUIC connection between a connector and a node.
//!
//! The connector dials, recognizes the mesh by the fingerprint of its CA, and then shows its token
//! on the only stream that it may open. The node answers there, and opens one further stream for
//! each connection to the origin. Such a stream names no destination.

mod line;

use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use model::NodeName;
use model::limits::tunnels::{TUNNEL_IDLE, TUNNEL_MESSAGE_BYTES_MAX, TUNNEL_UNREAD_BYTES_MAX};
use model::limits::{FAREWELL, HANDSHAKE};
use quinn::{Connection, ConnectionError, Endpoint, EndpointConfig, TokioRuntime, VarInt};
use rustls::pki_types::CertificateDer;
use tokio::select;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use wire::enrol::Short;
use wire::tunnel::{ConnectorHello, Heartbeat, Welcome};

use crate::channel::{Channel, Receiver, Sender, Verdict};
use crate::credit::{Inbox, Outbox};
use crate::error::LinkError;
use crate::identity::{COMMON_NAME, Identity, canonical};
use crate::pipe::{self, Duplex, Pipe};
use crate::window::Budget;
use crate::{code, socket, tls};
use line::Line;

/// A connector's memory for the windows of downloads.
const CONNECTOR_WINDOW_BYTES: u64 = 64 * 1024 * 1024;
/// Short enough that one lost packet is no silence.
const HEARTBEAT: Duration = Duration::from_millis(300);

/// Why the connection of a connector has ended, or has not begun.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TunnelError {
    /// No packet came back.
    #[error("no answer over UDP: the node is down, or a firewall blocks UDP to its port")]
    NoAnswer,
    /// Packets have stopped arriving.
    #[error("the node no longer answers")]
    Silent,
    /// The node does not know the token.
    #[error("the token is unknown, has expired or was revoked")]
    Revoked,
    /// Anything else.
    #[error("{0}")]
    Other(String),
}

impl From<ConnectionError> for TunnelError {
    fn from(end: ConnectionError) -> TunnelError {
        let other = |text: &str| TunnelError::Other(text.to_owned());
        match end {
            ConnectionError::TimedOut => TunnelError::Silent,
            ConnectionError::ApplicationClosed(close) => match close.error_code {
                code::REVOKED => TunnelError::Revoked,
                code::GOODBYE => other("the node has stopped"),
                _ => other(&String::from_utf8_lossy(&close.reason)),
            },
            // The alert `no_application_protocol` (RFC 9001 §8.1).
            ConnectionError::ConnectionClosed(close) if u64::from(close.error_code) == 0x178 => {
                other("the node's version has no tunnels: upgrade it")
            }
            end => TunnelError::Other(end.to_string()),
        }
    }
}

/// A connector's connection, at the node.
pub struct Downlink {
    connection: Connection,
    outbox: Arc<Outbox>,
    line: Line,
    heartbeat: watch::Sender<Option<Heartbeat>>,
}

/// A connector that has connected, and is not accepted yet.
pub struct Applicant {
    /// Its connection.
    pub link: Downlink,
    /// Its message.
    pub hello: ConnectorHello,
    /// The stream for each [`Welcome`].
    pub updates: Sender,
}

impl Applicant {
    /// Reads the message of a connector; `None` if it sends none in time.
    pub(crate) async fn read(connection: Connection, windows: Arc<Budget>) -> Option<Applicant> {
        let read = async {
            let (send, mut receive) = connection.accept_bi().await.ok()?;
            let hello = receive.read_to_end(TUNNEL_MESSAGE_BYTES_MAX).await.ok()?;
            Some((ConnectorHello::decode(&hello).ok()?, Sender::new(send)))
        };
        let (hello, updates) = timeout(HANDSHAKE, read).await.ok()??;
        connection.set_max_concurrent_bi_streams(VarInt::from_u32(0));
        Some(Applicant {
            link: Downlink {
                connection,
                outbox: Outbox::new(windows),
                line: Line::default(),
                heartbeat: watch::Sender::default(),
            },
            hello,
            updates,
        })
    }
}

impl Downlink {
    /// Lets the connector send, until its connection ends.
    pub async fn run(&self) {
        self.connection.set_receive_window(TUNNEL_UNREAD_BYTES_MAX.into());
        select! {
            biased;
            () = self.read_heartbeats() => {}
            never = self.line.watch(&self.connection) => match never {},
            _ = self.outbox.send(&self.connection) => self.close("flow control has ended"),
        }
    }

    async fn read_heartbeats(&self) {
        while let Ok(datagram) = self.connection.read_datagram().await {
            self.heartbeat.send_replace(Heartbeat::decode(&datagram).ok());
        }
    }

    /// What the connector has said last.
    pub fn heartbeat(&self) -> Option<Heartbeat> {
        *self.heartbeat.borrow()
    }

    /// Whether its packets have stopped arriving.
    pub fn is_silent(&self) -> bool {
        self.line.is_silent()
    }

    /// A new connection to the connector's origin. It can be written to at once, unless it
    /// `is_confirmed` first, which takes a round trip and a connector with heartbeats.
    pub async fn open(&self, is_confirmed: bool) -> Result<Pipe, LinkError> {
        let (send, receive) = self.connection.open_bi().await.map_err(LinkError::Lost)?;
        let mut channel = Channel::opened(send, receive, self.rtt(), None);
        channel.receiver.outbox = Some(self.outbox.clone());
        if is_confirmed {
            channel.sender.announce().await?;
            channel.receiver.confirmed().await?;
        }
        Ok(Pipe::new(channel))
    }

    /// Whether the connection still exists.
    pub fn is_open(&self) -> bool {
        self.connection.close_reason().is_none()
    }

    /// Where the connector's packets come from now.
    pub fn address(&self) -> SocketAddr {
        canonical(self.connection.remote_address())
    }

    /// The round-trip time.
    pub fn rtt(&self) -> Duration {
        self.connection.rtt()
    }

    /// The lowest RTT that the connection has had.
    pub fn lowest_rtt(&self) -> Duration {
        self.connection.min_rtt()
    }

    /// Ends the connection for a `reason` that may pass.
    pub fn close(&self, reason: &str) {
        self.connection.close(code::UNWELCOME, reason.as_bytes());
    }

    /// Ends the connection, since its token is not valid.
    pub fn revoke(&self) {
        self.connection.close(code::REVOKED, b"");
    }
}

/// A connector's connection, at the connector. Dropping it closes it.
pub struct Uplink {
    /// The name in the node's certificate.
    pub node: NodeName,
    endpoint: Endpoint,
    connection: Connection,
    line: Line,
    phase: watch::Sender<Phase>,
    /// Each connection to the origin has a receiver: those from before the drain, and the others.
    earlier: watch::Sender<()>,
    later: watch::Sender<()>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    #[default]
    Serving,
    /// It still gets new connections if the tunnel has no other connector.
    Draining,
    Refusing,
}

/// Connects to the origin of a connector.
pub type Connect =
    Arc<dyn Fn() -> BoxFuture<'static, Result<Box<dyn Duplex>, String>> + Send + Sync>;

impl Uplink {
    /// Connects to a node at `address` whose CA has the fingerprint `authority`.
    pub async fn dial(address: SocketAddr, authority: Short) -> Result<Uplink, TunnelError> {
        let other = |error: &dyn std::error::Error| TunnelError::Other(error.to_string());
        let here: IpAddr = match address {
            SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let runtime = Arc::new(TokioRuntime);
        let endpoint = socket::bind((here, 0).into())
            .and_then(|socket| Endpoint::new(EndpointConfig::default(), None, socket, runtime))
            .map_err(|error| other(&error))?;
        let dialled = endpoint.connect_with(tls::connecting(authority), address, COMMON_NAME);
        let connection = match timeout(HANDSHAKE, dialled.map_err(|error| other(&error))?).await {
            Ok(Err(ConnectionError::TimedOut)) | Err(_) => return Err(TunnelError::NoAnswer),
            Ok(connection) => connection?,
        };
        let chain = connection.peer_identity().and_then(|it| it.downcast().ok());
        let chain: Box<Vec<CertificateDer<'static>>> = chain.unwrap_or_default();
        let leaf = chain.first().map_or(&[][..], |leaf| leaf);
        let node = Identity::from_certificate(leaf).map_err(|error| other(&error))?.name;
        Ok(Uplink {
            node,
            endpoint,
            connection,
            line: Line::default(),
            phase: watch::Sender::default(),
            earlier: watch::Sender::default(),
            later: watch::Sender::default(),
        })
    }

    /// Shows the token, and serves the node until the connection ends. `welcomed` gets what the node
    /// says.
    pub async fn serve(
        &self,
        hello: &ConnectorHello,
        connect: Connect,
        welcomed: &(dyn Fn(Welcome) + Sync),
    ) -> TunnelError {
        let inbox = Inbox::new(Budget::new(CONNECTOR_WINDOW_BYTES));
        select! {
            biased;
            never = self.send_heartbeats() => match never {},
            never = self.line.watch(&self.connection) => match never {},
            _ = self.follow(hello, welcomed) => {}
            _ = inbox.receive(&self.connection) => {}
            () = self.accept(&inbox, connect) => {}
        }
        let malformed = || TunnelError::Other(LinkError::Malformed.to_string());
        self.connection.close_reason().map_or_else(malformed, Into::into)
    }

    /// The lowest RTT that the connection has had.
    pub fn lowest_rtt(&self) -> Duration {
        self.connection.min_rtt()
    }

    /// Whether the node's packets have stopped arriving.
    pub fn is_silent(&self) -> bool {
        self.line.is_silent()
    }

    /// Has the node prefer other connectors, and waits until the present connections have ended.
    pub async fn drain(&self) {
        self.phase.send_modify(|phase| *phase = Phase::Draining.max(*phase));
        self.send_heartbeat();
        // The node may open further ones until it has heard of it.
        sleep(HEARTBEAT + self.connection.rtt()).await;
        self.earlier.closed().await;
    }

    /// Refuses new connections, and waits for those that have begun during the drain.
    pub async fn finish(&self) {
        self.phase.send_replace(Phase::Refusing);
        self.later.closed().await;
    }

    /// Closes a connection that another one to the same node has replaced, once it is unused.
    pub async fn retire(&self) {
        // Requests may arrive that the node has sent during the silence.
        sleep(TUNNEL_IDLE).await;
        self.earlier.closed().await;
        self.close().await;
    }

    /// Closes the connection, and waits a moment until the node has been told.
    pub async fn close(&self) {
        self.connection.close(code::GOODBYE, b"stopping");
        drop(timeout(FAREWELL, self.endpoint.wait_idle()).await);
    }

    async fn send_heartbeats(&self) -> Infallible {
        loop {
            // They would pile up, and arrive outdated.
            if !self.is_silent() {
                self.send_heartbeat();
            }
            sleep(HEARTBEAT).await;
        }
    }

    fn send_heartbeat(&self) {
        let heartbeat = match *self.phase.borrow() {
            Phase::Serving => Heartbeat::Serving,
            Phase::Draining | Phase::Refusing => Heartbeat::Draining,
        };
        // Fails only if the connection has ended.
        drop(self.connection.send_datagram(heartbeat.encode()));
    }

    /// Connects `channel` to the origin.
    async fn relay(&self, mut channel: Channel, connect: &Connect) {
        let phase = *self.phase.borrow();
        let _counted = match phase {
            Phase::Serving => self.earlier.subscribe(),
            Phase::Draining => self.later.subscribe(),
            Phase::Refusing => {
                return drop(channel.sender.refuse("the connector is stopping").await);
            }
        };
        let connection = connect().await;
        if connection.is_err() || channel.sender.flush().await.is_ok() {
            pipe::splice(channel, connection).await;
        }
    }

    async fn follow(
        &self,
        hello: &ConnectorHello,
        welcomed: &(dyn Fn(Welcome) + Sync),
    ) -> Result<(), LinkError> {
        let (mut send, receive) = self.connection.open_bi().await.map_err(LinkError::Lost)?;
        crate::join::message::finish(&mut send, &hello.encode()).await?;
        let mut updates = Receiver::new(receive, Some(Verdict::Admitted));
        while let Some(frame) = updates.next().await? {
            welcomed(Welcome::decode(&frame).map_err(|_| LinkError::Malformed)?);
        }
        Ok(())
    }

    async fn accept(&self, inbox: &Arc<Inbox>, connect: Connect) {
        let mut open = FuturesUnordered::new();
        loop {
            select! {
                biased;
                accepted = self.connection.accept_bi() => {
                    let Ok((send, receive)) = accepted else { return };
                    let mut channel = Channel::accepted(send, receive);
                    channel.sender.inbox = Some(inbox.clone());
                    channel.sender.admit();
                    open.push(self.relay(channel, &connect));
                }
                Some(()) = open.next() => {}
            }
        }
    }
}
