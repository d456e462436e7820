//! Opens connections to peers. Requests for the same address and lane share one connection, and one
//! attempt to dial it.
//!
//! Connections are stored by address, not by name: gossip and seeds only know addresses, and a peer
//! proves its name when it answers. One task handles each connection from the dial to its end.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{self, Either};
use model::NodeName;
use model::limits::{CASTS_QUEUED_MAX, HANDSHAKE, LINKS_MAX};
use parking_lot::{Mutex, RwLock};
use quinn::{ClientConfig, ConnectionError, Endpoint, EndpointConfig};
use tokio::select;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, warn};
use wire::hello::Lane;

use crate::credit::{self, Outbox};
use crate::error::{LinkError, Refused};
use crate::gossip::GossipSender;
use crate::greet::{self, Acquaintance};
use crate::identity::{COMMON_NAME, PeerIdentity, canonical};
use crate::presence::Presence;
use crate::pulse::Pulse;
use crate::runtime::Batching;
use crate::slot::{Link, Past, Slot};
use crate::window::Budget;
use crate::{code, socket, tls};

/// How much earlier a node's private address is dialled. Traffic to it often costs less.
const PRIVATE_HEAD_START: Duration = Duration::from_millis(20);

type Dialled = (quinn::Connection, Acquaintance);

/// The connections that this node has opened.
pub(crate) struct Dialler {
    pub(crate) endpoint: Endpoint,
    pub(crate) presence: Arc<Presence>,
    config: RwLock<ClientConfig>,
    receive_windows: Arc<Budget>,
    slots: RwLock<BTreeMap<(SocketAddr, Lane), Arc<Slot>>>,
    tasks: Mutex<JoinSet<()>>,
}

impl Dialler {
    pub(crate) fn new(
        endpoint: Endpoint,
        config: ClientConfig,
        presence: Arc<Presence>,
        receive_windows: Arc<Budget>,
    ) -> Dialler {
        let (config, slots, tasks) = (RwLock::new(config), RwLock::default(), Mutex::default());
        Dialler { endpoint, presence, config, receive_windows, slots, tasks }
    }

    /// Uses other credentials from now on.
    pub(crate) fn renew(&self, config: ClientConfig) {
        *self.config.write() = config;
    }

    /// The connection to `address`. `wanted` is the node expected there, to be reported if the
    /// connection fails.
    pub(crate) async fn link(
        self: &Arc<Self>,
        address: SocketAddr,
        lane: Lane,
        wanted: Option<&NodeName>,
    ) -> Result<Arc<Link>, LinkError> {
        let address = canonical(address);
        let slot = self.slot(address, lane)?;
        if let Some(link) = slot.open() {
            return Ok(link);
        }
        if let Some(past) = slot.claim(Instant::now()) {
            let past = Past { name: wanted.cloned().or(past.name), ..past };
            self.spawn(Arc::clone(self).tend(Arc::clone(&slot), address, lane, past));
        }
        Box::pin(slot.outcome()).await
    }

    /// An open connection to `address`, if there is one.
    pub(crate) fn open_link(&self, address: SocketAddr) -> Option<Arc<Link>> {
        let slots = self.slots.read();
        let mut lanes = [Lane::Control, Lane::Bulk].into_iter();
        lanes.find_map(|lane| slots.get(&(canonical(address), lane))?.open())
    }

    /// The open connections for control messages.
    pub(crate) fn control_links(&self) -> Vec<Arc<Link>> {
        let slots = self.slots.read();
        let control = slots.iter().filter(|((_, lane), _)| *lane == Lane::Control);
        control.filter_map(|(_, slot)| slot.open()).collect()
    }

    /// Queues a gossip message to `address`; drops it when the queue is full.
    pub(crate) fn cast(self: &Arc<Self>, address: SocketAddr, message: Bytes) {
        let address = canonical(address);
        let queued = self.slot(address, Lane::Control).map(|slot| {
            let queue = slot.casts.get_or_init(|| {
                let (queue, messages) = mpsc::channel(CASTS_QUEUED_MAX);
                self.spawn(Arc::clone(self).deliver(address, messages));
                queue
            });
            queue.try_send(message).is_ok()
        });
        if !matches!(queued, Ok(true)) {
            debug!(%address, "gossip dropped: too much is waiting");
        }
    }

    /// Runs a task that is aborted when this node's connections are closed.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        while let Some(ended) = tasks.try_join_next() {
            debug_assert!(ended.is_ok(), "link tasks do not panic: {ended:?}");
        }
        tasks.spawn(task);
    }

    /// Aborts every task, and returns an error to all callers that wait for one.
    pub(crate) fn abort(&self) {
        self.tasks.lock().abort_all();
        for slot in self.slots.read().values() {
            let closed = LinkError::Lost(ConnectionError::LocallyClosed);
            slot.fall(closed, Instant::now(), Past::default());
        }
    }

    fn slot(&self, address: SocketAddr, lane: Lane) -> Result<Arc<Slot>, LinkError> {
        let at = (address, lane);
        let slots = self.slots.read();
        if let Some(slot) = slots.get(&at) {
            return Ok(Arc::clone(slot));
        }
        drop(slots);
        let mut slots = self.slots.write();
        if slots.len() >= LINKS_MAX {
            slots.retain(|_, slot| !slot.is_idle());
        }
        if slots.len() >= LINKS_MAX {
            return Err(LinkError::Crowded);
        }
        Ok(Arc::clone(slots.entry(at).or_insert_with(|| Arc::new(Slot::new()))))
    }

    /// Dials, and handles the connection until it ends.
    async fn tend(self: Arc<Self>, slot: Arc<Slot>, address: SocketAddr, lane: Lane, past: Past) {
        let (connection, acquaintance) = match self.dial(address, lane).await {
            Ok(made) => made,
            Err(error) => return self.missed(&slot, address, past, error),
        };
        let stay = self.presence.register(&acquaintance);
        let name = acquaintance.peer.name.clone();
        let protocol = acquaintance.peer.protocol;
        debug!(peer = %name, %address, %lane, protocol, "connected");
        let pulse = match lane {
            Lane::Control => None,
            Lane::Bulk => Some(Pulse::new()),
            Lane::Relay => Some(Pulse::continuous()),
        };
        let outbox = credit::is_used(lane).then(|| Outbox::new(Arc::clone(&self.receive_windows)));
        let link = Arc::new(Link { connection, peer: acquaintance.peer, pulse, outbox });
        slot.rise(Arc::clone(&link));
        let end = select! {
            end = link.tend() => end,
            Refused(text) = self.presence.outstayed(&link.peer) => {
                warn!(peer = %name, %address, "connection closed: {text}");
                link.connection.close(code::UNWELCOME, text.as_bytes());
                link.connection.closed().await
            }
        };
        drop(stay);
        let past = Past { failures: 0, name: Some(name.clone()) };
        slot.fall(LinkError::Lost(end.clone()), Instant::now(), past);
        // The end of a connection for relayed requests comes late, when the peer may be back.
        if code::is_loss(&end) && lane != Lane::Relay {
            debug!(peer = %name, %address, %lane, reason = %end, "connection lost");
            self.presence.report_at(&name, address);
        }
    }

    fn missed(&self, slot: &Slot, address: SocketAddr, past: Past, error: LinkError) {
        match &error {
            LinkError::Unwelcome { text, .. } if past.failures == 0 => {
                warn!(%address, "not connected: {text}");
            }
            other => debug!(%address, error = %other, "not connected"),
        }
        let name = past.name.clone();
        let (past, pause) = past.failed();
        slot.fall(error, Instant::now() + pause, past);
        if let Some(name) = name {
            self.presence.report_at(&name, address);
        }
    }

    /// Who answers at `address` when it is dialled from a new port. From the listening port, the
    /// call would pass through the hole that the peer's own packets have opened in its NAT.
    pub(crate) async fn call_back(&self, address: SocketAddr) -> Option<PeerIdentity> {
        let socket = socket::bind((self.endpoint.local_addr().ok()?.ip(), 0).into()).ok()?;
        let runtime = Arc::new(Batching::UnlessBulk);
        let endpoint = Endpoint::new(EndpointConfig::default(), None, socket, runtime).ok()?;
        let (connection, met) = self.dial_from(&endpoint, address, Lane::Control).await.ok()?;
        connection.close(code::GOODBYE, b"called back");
        Some(met.peer)
    }

    /// Connects to the node that advertises `address`: there, or at its private address.
    async fn dial(&self, address: SocketAddr, lane: Lane) -> Result<Dialled, LinkError> {
        let public = self.dial_from(&self.endpoint, address, lane);
        let Some((name, private)) = self.presence.us.directory.private_address(address) else {
            return public.await;
        };
        let private = pin!(async {
            let dialled = self.dial_from(&self.endpoint, private, lane).await.ok();
            // In this network, the address may be another machine's.
            dialled.filter(|(_, met)| met.peer.name == name)
        });
        let public = pin!(async {
            sleep(PRIVATE_HEAD_START).await;
            public.await
        });
        match future::select(private, public).await {
            Either::Left((Some(dialled), _)) | Either::Right((Ok(dialled), _)) => Ok(dialled),
            Either::Left((None, public)) => public.await,
            Either::Right((Err(error), private)) => private.await.ok_or(error),
        }
    }

    async fn dial_from(
        &self,
        endpoint: &Endpoint,
        address: SocketAddr,
        lane: Lane,
    ) -> Result<Dialled, LinkError> {
        let unreachable = |end| LinkError::Unreachable(address, end);
        let dial = async {
            let mut config = self.config.read().clone();
            if lane == Lane::Relay {
                tls::for_relay(&mut config);
            }
            let dialled = endpoint.connect_with(config, address, COMMON_NAME);
            let connecting = dialled.map_err(|error| LinkError::Address(address, error))?;
            let connection = connecting.await.map_err(unreachable)?;
            match greet::introduce(&self.presence.us, &connection, lane).await {
                Ok(acquaintance) => Ok((connection, acquaintance)),
                Err(LinkError::Lost(end)) => Err(unreachable(end)),
                Err(other) => Err(other),
            }
        };
        timeout(HANDSHAKE, dial).await.unwrap_or(Err(unreachable(ConnectionError::TimedOut)))
    }

    async fn deliver(self: Arc<Self>, to: SocketAddr, mut messages: mpsc::Receiver<Bytes>) {
        let mut stream: Option<GossipSender> = None;
        while let Some(message) = messages.recv().await {
            if let Some(stream) = &mut stream
                && stream.send(&message).await.is_ok()
            {
                continue;
            }
            let opened = match self.link(to, Lane::Control, None).await {
                Ok(link) => GossipSender::open(&link, message).await,
                Err(error) => Err(error),
            };
            stream =
                opened.inspect_err(|error| debug!(%to, %error, "gossip dropped")).ok().flatten();
        }
    }
}
