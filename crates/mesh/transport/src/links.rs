//! The interface of this crate: all connections of a node, over one UDP port.
//!
//! [`Links`] is cheap to clone. When the last clone is dropped, all tasks end and all connections
//! are closed. [`Links::close`] also waits until the peers have been told.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use model::limits::{FAREWELL, GOSSIP_BYTES_MAX};
use model::{Instance, NodeName};
use quinn::{Endpoint, EndpointConfig};
use tokio::sync::broadcast;
use tokio::time::timeout;
use tracing::debug;
use wire::hello::{Kind, Lane, Shape};
use wire::protocol::Protocols;

use crate::channel::Channel;
use crate::code;
use crate::congestion::path_rtt;
use crate::credentials::Credentials;
use crate::dial::Dialler;
use crate::enrol::Porch;
use crate::error::{LinkError, TransportError};
use crate::greet::Ourselves;
use crate::identity::PeerIdentity;
use crate::inbound::Host;
use crate::presence::Presence;
use crate::pulse::Pulse;
use crate::runtime::Batching;
use crate::service::{Directory, Service, WallClock};
use crate::slot::Link;
use crate::window::Budget;
use crate::{socket, tls};

/// The settings of this node.
pub struct Local {
    /// Its certificate and key, and the authorities that it trusts.
    pub credentials: Arc<Credentials>,
    /// The identity of its data directory.
    pub instance: Instance,
    /// The protocols that it supports.
    pub protocols: Protocols,
    /// The address that it listens on and dials from.
    pub listen: SocketAddr,
    /// Its wall clock.
    pub wall: WallClock,
    /// Memory for the windows of large bodies, in each direction.
    pub window_bytes: u64,
}

/// The peer to connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// The node of this name, at its address in the directory.
    Node(NodeName),
    /// The same, but only if it runs on this data directory. A node that has lost its log comes
    /// back under its name, and must not answer for what it was.
    Instance(NodeName, Instance),
    /// Any node of our mesh that answers at this address.
    Seed(SocketAddr),
    /// The node that [`Links::connected`] has listed, whatever the directory has under its name.
    Connected(NodeName, Instance),
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(name) | Target::Instance(name, _) | Target::Connected(name, _) => {
                fmt::Display::fmt(name, f)
            }
            Target::Seed(address) => fmt::Display::fmt(address, f),
        }
    }
}

/// Connections to all peers.
#[derive(Clone)]
pub struct Links(Arc<Owner>);

struct Owner {
    dialler: Arc<Dialler>,
    address: SocketAddr,
}

impl Links {
    /// Listens, and serves accepted peers. Must be called within a tokio runtime.
    pub fn bind(
        local: Local,
        directory: Arc<dyn Directory>,
        service: Arc<dyn Service>,
    ) -> Result<Links, TransportError> {
        let Local { credentials, instance, protocols, listen, wall, window_bytes } = local;
        let cannot_listen = |source| TransportError::Listen { address: listen, source };
        let (accepting, dialling) = (tls::accepting(&credentials)?, tls::dialling(&credentials)?);
        let runtime = Arc::new(Batching::UnlessBulk);
        let mut config = EndpointConfig::default();
        config.max_udp_payload_size(tls::DATAGRAM_BYTES_MAX).expect("a size that QUIC has");
        let endpoint = socket::bind(listen)
            .and_then(|socket| Endpoint::new(config, Some(accepting), socket, runtime))
            .map_err(cannot_listen)?;
        let address = endpoint.local_addr().map_err(cannot_listen)?;

        let identity = credentials.identity().clone();
        let us = Ourselves { identity, instance, protocols, wall, directory };
        let presence = Arc::new(Presence::new(us));
        let porch = Porch::default();
        let (send_windows, receive_windows) =
            (Budget::new(window_bytes), Budget::new(window_bytes));
        let host = Arc::new(Host {
            presence: Arc::clone(&presence),
            service,
            porch,
            send_windows,
            receive_windows: Arc::clone(&receive_windows),
        });
        let dialler = Arc::new(Dialler::new(endpoint.clone(), dialling, presence, receive_windows));
        dialler.spawn(host.listen(endpoint));
        Ok(Links(Arc::new(Owner { dialler, address })))
    }

    /// The address on which this node listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.0.address
    }

    /// Uses other credentials of this node for new connections; the present ones stay open.
    pub fn renew(&self, credentials: &Credentials) -> Result<(), TransportError> {
        let dialler = &self.0.dialler;
        let (accepting, dialling) = (tls::accepting(credentials)?, tls::dialling(credentials)?);
        dialler.endpoint.set_server_config(Some(accepting));
        dialler.renew(dialling);
        Ok(())
    }

    /// Closes the connections that this node has opened for control messages, so that the next
    /// ones show its present certificate. Bodies are not interrupted.
    pub fn reconnect(&self) {
        for link in self.0.dialler.control_links() {
            link.connection.close(code::GOODBYE, b"reconnecting");
        }
    }

    /// The RTT to each peer that this node has connected to.
    pub fn rtts(&self) -> BTreeMap<NodeName, Duration> {
        let links = self.0.dialler.control_links().into_iter();
        links.filter_map(|it| Some((it.peer.name.clone(), path_rtt(&it.connection)?))).collect()
    }

    /// The peers that this node has connected to.
    pub fn connected(&self) -> Vec<PeerIdentity> {
        let us = &self.0.dialler.presence.us.identity.name;
        let peers = self.0.dialler.control_links().into_iter().map(|link| link.peer.clone());
        peers.filter(|peer| peer.name != *us).collect()
    }

    /// The identity of a peer, and the protocol version used with it.
    pub async fn identify(&self, to: &Target) -> Result<PeerIdentity, LinkError> {
        Ok(self.link(to, Lane::Control).await?.peer.clone())
    }

    /// Sends one request and returns the answer, within `deadline`. For kinds of [`Shape::Call`].
    pub async fn call(
        &self,
        to: &Target,
        kind: Kind,
        request: Bytes,
        deadline: Duration,
    ) -> Result<Bytes, LinkError> {
        assert_eq!(kind.shape(), Shape::Call, "{kind} is not called");
        let exchange = async {
            let channel = self.link(to, kind.lane()).await?.open(kind).await?;
            let Channel { sender, mut receiver } = channel;
            match sender.message(request).await {
                // If the peer stopped reading, its answer has the reason.
                Ok(()) | Err(LinkError::Stopped) => receiver.message().await,
                Err(other) => Err(other),
            }
        };
        timeout(deadline, exchange).await.unwrap_or(Err(LinkError::Deadline))
    }

    /// Opens a stream of frames in both directions. For kinds of [`Shape::Channel`].
    ///
    /// Whether the peer admits it is known when the first frame is received. The peer learns of
    /// it with the first frame that is sent.
    pub async fn open(&self, to: &Target, kind: Kind) -> Result<Channel, LinkError> {
        assert_eq!(kind.shape(), Shape::Channel, "{kind} is not a channel");
        self.link(to, kind.lane()).await?.open(kind).await
    }

    /// Whether the connection to `to` is open, and is not known to be silent. Otherwise it is dialled
    /// in the background, if that is due.
    pub fn is_open(&self, to: &NodeName, lane: Lane) -> bool {
        let link = self.link_to_node(to, lane).now_or_never().and_then(Result::ok);
        link.is_some_and(|link| !link.pulse.as_ref().is_some_and(Pulse::is_silent))
    }

    /// Whether a connection from a new port reaches this very `peer` at `address`.
    pub async fn reaches(&self, peer: &PeerIdentity, address: SocketAddr) -> bool {
        let met = self.0.dialler.call_back(address).await;
        met.is_some_and(|met| met.name == peer.name && met.instance == peer.instance)
    }

    /// Opens a connection for bodies before one is needed.
    pub async fn prepare(&self, to: &Target) -> Result<(), LinkError> {
        self.link(to, Lane::Bulk).await.map(drop)
    }

    /// The RTT to one peer, which is connected to if necessary.
    pub async fn rtt(&self, to: &NodeName) -> Option<Duration> {
        path_rtt(&self.link_to_node(to, Lane::Control).await.ok()?.connection)
    }

    /// The lowest RTT that a connection to it has had, if there is one. Load does not raise it.
    pub fn lowest_rtt(&self, to: &NodeName) -> Option<Duration> {
        let dialler = &self.0.dialler;
        let link = dialler.open_link(dialler.presence.us.directory.address_of(to)?)?;
        Some(link.connection.stats().path.min_rtt)
    }

    /// Sends one gossip message to the node at `to`. Never waits; the message may be dropped.
    pub fn cast(&self, to: SocketAddr, message: Bytes) {
        if message.len() > GOSSIP_BYTES_MAX {
            debug!(%to, bytes = message.len(), "gossip dropped: too long");
            return;
        }
        self.0.dialler.cast(to, message);
    }

    /// Reports the name of each peer whose connection is lost or cannot be opened.
    pub fn failures(&self) -> broadcast::Receiver<NodeName> {
        self.0.dialler.presence.failures()
    }

    /// Checks every peer again, and closes the connections of those that are no longer accepted.
    pub fn review(&self) {
        self.0.dialler.presence.review();
    }

    /// Closes every connection, and waits a moment until the peers have been told.
    pub async fn close(&self) {
        let dialler = &self.0.dialler;
        dialler.endpoint.close(code::GOODBYE, b"stopping");
        if timeout(FAREWELL, dialler.endpoint.wait_idle()).await.is_err() {
            debug!("some peers were not told that this node stops");
        }
        dialler.abort();
    }

    async fn link(&self, to: &Target, lane: Lane) -> Result<Arc<Link>, LinkError> {
        match to {
            Target::Seed(address) => self.0.dialler.link(*address, lane, None).await,
            Target::Node(name) => self.link_to_node(name, lane).await,
            Target::Instance(name, instance) => match self.link_to_node(name, lane).await? {
                link if link.peer.instance == *instance => Ok(link),
                _ => Err(LinkError::Replaced(name.clone())),
            },
            Target::Connected(name, instance) => {
                assert_eq!(lane, Lane::Control, "only these connections are listed");
                let mut links = self.0.dialler.control_links().into_iter();
                let link = links.find(|it| it.peer.name == *name && it.peer.instance == *instance);
                link.ok_or_else(|| LinkError::Unknown(name.clone()))
            }
        }
    }

    async fn link_to_node(&self, name: &NodeName, lane: Lane) -> Result<Arc<Link>, LinkError> {
        let dialler = &self.0.dialler;
        let address = dialler.presence.us.directory.address_of(name);
        let address = address.ok_or_else(|| LinkError::Unknown(name.clone()))?;
        let link = dialler.link(address, lane, Some(name)).await?;
        if link.peer.name == *name {
            return Ok(link);
        }
        let (expected, found) = (name.clone(), link.peer.name.clone());
        Err(LinkError::Elsewhere { address, expected, found })
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.dialler.endpoint.close(code::GOODBYE, b"stopping");
        self.dialler.abort();
    }
}
