//! One provider with its client, shared by all its domains.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use model::Moment;
use model::dns_provider::DnsProvider;
use parking_lot::Mutex;

use crate::Ports;
use crate::error::{Error, SyncError};
use crate::ports::{Listing, Provider, RecordSet};

pub(crate) struct Account {
    pub(crate) settings: Arc<DnsProvider>,
    pub(crate) client: Result<Arc<dyn Provider>, Error>,
    pub(crate) ports: Ports,
    /// A domain and its wildcard have their challenges under one name, so one changes at a time.
    pub(crate) challenge_turn: futures_util::lock::Mutex<()>,
    /// For each such name, when a CA was last told to look at it.
    pub(crate) validated_at: Mutex<BTreeMap<String, Moment>>,
}

impl Account {
    pub(crate) fn new(settings: &Arc<DnsProvider>, ports: &Ports) -> Account {
        Account {
            settings: settings.clone(),
            client: ports.mesh.connect(settings),
            ports: ports.clone(),
            challenge_turn: futures_util::lock::Mutex::default(),
            validated_at: Mutex::default(),
        }
    }

    pub(crate) fn client(&self) -> Result<&dyn Provider, Error> {
        self.client.as_deref().map_err(Clone::clone)
    }

    pub(crate) fn now(&self) -> Moment {
        self.ports.host.now()
    }

    pub(crate) fn since_1970(&self) -> Duration {
        self.ports.host.wall().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
    }

    pub(crate) async fn read(&self, sets: &[RecordSet]) -> Vec<Result<Listing, Error>> {
        match self.client() {
            Ok(client) => client.read(sets).await,
            Err(error) => vec![Err(error); sets.len()],
        }
    }

    pub(crate) async fn commit(&self, command: Command) -> Result<(), SyncError> {
        // Any node can submit a command, also one that has just lost its leadership.
        if !self.ports.mesh.leads() {
            return Err(SyncError::Log("this node no longer leads".to_owned()));
        }
        self.ports.mesh.commit(command).await.map_err(SyncError::Log)
    }
}

/// The result of a call for one item.
pub(crate) fn only<T>(mut results: Vec<T>) -> T {
    results.pop().expect("a call has a result for each item")
}
