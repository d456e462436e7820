//! The port through which `dns_records` reaches this node's log, its gossip and DNS providers.

use std::path::PathBuf;
use std::sync::Arc;

use control::{Command, State};
use dns_providers::Client;
use dns_records::{AllFacts, Error, Mesh, Provider};
use follow::Follow;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use membership::Gossip;
use model::dns_provider::DnsProvider;
use model::origin::SecretValue;
use model::{Host, LogPosition};
use ports::Origins;

use crate::data::credentials::Credentials;

pub(crate) struct RecordsPort {
    pub(crate) follow: Arc<Follow>,
    pub(crate) gossip: Arc<Gossip>,
    pub(crate) credentials: Credentials<SecretValue>,
    pub(crate) origins: Arc<dyn Origins>,
    pub(crate) program: Option<PathBuf>,
    /// Whether its file has `[dns]`.
    pub(crate) has_own_zone: bool,
}

impl Mesh for RecordsPort {
    fn state(&self) -> Arc<State> {
        Arc::clone(&self.follow.replica.state())
    }

    fn reach(&self, position: LogPosition) -> BoxFuture<'_, ()> {
        self.follow.replica.reach(position).map(drop).boxed()
    }

    fn commit(&self, command: Command) -> BoxFuture<'_, Result<(), String>> {
        pki::commit::commit(&self.follow, command).map(|it| it.map_err(|it| it.0)).boxed()
    }

    fn leads(&self) -> bool {
        self.follow.group.role().leads
    }

    fn has_lease(&self) -> bool {
        self.follow.leased_state().is_some()
    }

    fn is_name_server(&self) -> bool {
        let state = self.state();
        let is_listed =
            || self.gossip.said().front.is_some_and(|it| state.is_name_server(&it.addresses));
        self.has_own_zone || state.delegation().is_some() && is_listed()
    }

    fn facts(&self) -> AllFacts {
        self.gossip.facts()
    }

    fn log_write(&self, domain: &Host, outcome: Result<String, String>) {
        match outcome {
            Ok(values) if values.is_empty() => {
                tracing::info!(%domain, "its DNS records are deleted")
            }
            Ok(values) => tracing::info!(%domain, "its DNS records now lead to {values}"),
            Err(error) => tracing::warn!(%domain, "its DNS records are not updated: {error}"),
        }
    }

    fn connect(&self, settings: &DnsProvider) -> Result<Arc<dyn Provider>, Error> {
        let credential = self.credentials.find(|it| settings.accepts(it));
        let client =
            Client::new(settings, credential.as_ref(), self.origins.clone(), self.program.clone());
        Ok(Arc::new(client?))
    }
}
