//! One connector at a node: its state, and connections through it.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use machine::Machine;
use model::DefinitionName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use transport::LinkError;
use transport::pipe::Pipe;
use transport::tunnel::Downlink;
use wire::tunnel::{Connected, ConnectorState, Heartbeat};

/// How often a connector that cannot reach its origin is probed.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);
/// Longer than a connector tries to connect. Without a refusal by then, it has connected.
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) struct Connector {
    pub(super) tunnel: DefinitionName,
    pub(super) id: u64,
    pub(super) link: Downlink,
    since: u64,
    /// Each open connection has a clone.
    connections: Arc<()>,
    /// Whether it has refused its last connection.
    is_failing: Arc<AtomicBool>,
}

impl Connector {
    pub(super) fn new(tunnel: DefinitionName, id: u64, link: Downlink) -> Connector {
        let since = Machine.since_1970().as_secs();
        Connector { tunnel, id, link, since, connections: Arc::new(()), is_failing: Arc::default() }
    }

    pub(super) fn state(&self) -> ConnectorState {
        if self.link.is_silent() {
            ConnectorState::Silent
        } else if self.link.heartbeat() == Some(Heartbeat::Draining) {
            ConnectorState::Draining
        } else if self.is_failing.load(Ordering::Relaxed) {
            ConnectorState::OriginDown
        } else {
            ConnectorState::Up
        }
    }

    /// A connection to its origin. If the request `has_alternative`, this waits until the connection
    /// exists, so that even a write can still go elsewhere.
    pub(super) async fn open(&self, has_alternative: bool) -> Result<Pipe, LinkError> {
        let counted = self.connections.clone();
        let is_failing = self.is_failing.clone();
        let note = move |has_connected: bool| is_failing.store(!has_connected, Ordering::Relaxed);
        let is_confirmed = has_alternative && self.link.heartbeat().is_some();
        let opened = self.link.open(is_confirmed).await;
        if is_confirmed {
            note(!matches!(opened, Err(LinkError::Refused(_))));
        }
        Ok(opened?.holding(counted).inspect_connected(note))
    }

    /// Finds out with empty connections whether it works: at first, and while it does not. Never
    /// returns.
    pub(super) async fn probe(&self) {
        loop {
            if let Ok(mut pipe) = self.link.open(false).await {
                drop(pipe.shutdown().await);
                let read = tokio::time::timeout(PROBE_TIMEOUT, pipe.read_u8()).await;
                let is_refused =
                    matches!(read, Ok(Err(it)) if it.kind() == ErrorKind::ConnectionRefused);
                self.is_failing.store(is_refused, Ordering::Relaxed);
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
            while self.state() != ConnectorState::OriginDown {
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
        }
    }

    pub(super) fn connections(&self) -> usize {
        Arc::strong_count(&self.connections) - 1
    }

    pub(super) fn describe(&self) -> Connected {
        Connected {
            tunnel: self.tunnel.clone(),
            id: self.id,
            address: self.link.address(),
            rtt: self.link.rtt(),
            connections: self.connections() as u32,
            since: self.since,
        }
    }
}
