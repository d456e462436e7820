//! The credentials of DNS providers, which voters keep in the file `dns-credentials`.
//!
//! They move like the access keys: the log has their digests, and no node can ask for them.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use adapters::secrets::VoterSecret;
use anyhow::Context;
use consensus::Group;
use control::State;
use follow::nodes::Nodes;
use follow::{Follow, Peer};
use futures_util::future::BoxFuture;
use model::FieldValue;
use model::dns_provider::DnsProvider;
use model::origin::SecretValue;
use offload::spawn_blocking;
use parking_lot::Mutex;
use wire::dns::KeepDnsCredentials;

use crate::data::directory;

const FILE: &str = "dns-credentials";

/// Edits the credentials that a node holds.
type Change = Box<dyn FnOnce(&mut Vec<SecretValue>) + Send>;

/// The credentials that this node has. Clones share them.
#[derive(Clone)]
pub(crate) struct DnsCredentials {
    data_dir: PathBuf,
    follow: Arc<Follow>,
    group: Group,
    nodes: Arc<dyn Nodes>,
    held: Arc<Mutex<Vec<SecretValue>>>,
}

impl DnsCredentials {
    /// Reads the file, if there is one.
    pub(crate) fn open(
        data_dir: &Path,
        follow: Arc<Follow>,
        group: Group,
        nodes: Arc<dyn Nodes>,
    ) -> anyhow::Result<DnsCredentials> {
        let path = data_dir.join(FILE);
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.with_context(|| format!("{} cannot be read", path.display()))?,
        };
        let held = text.lines().filter_map(|it| FieldValue::parse(it).ok()).map(SecretValue::new);
        let held = Arc::new(Mutex::new(held.collect()));
        Ok(DnsCredentials { data_dir: data_dir.to_owned(), follow, group, nodes, held })
    }

    pub(crate) fn of(&self, provider: &DnsProvider) -> Option<SecretValue> {
        self.held.lock().iter().find(|it| provider.accepts(it)).cloned()
    }

    /// Stores those of `offered` that belong to a provider. Returns whether all are stored.
    pub(crate) async fn accept(&self, mut offered: Vec<SecretValue>) -> bool {
        let count = offered.len();
        offered.retain(|it| is_used(&self.follow.replica.state(), it));
        let are_used = offered.len() == count;
        let add = move |held: &mut Vec<SecretValue>| {
            for credential in offered {
                if !held.contains(&credential) {
                    held.push(credential);
                }
            }
        };
        self.group.role().voter && self.change(Box::new(add)).await && are_used
    }

    /// Returns whether the file has the result.
    async fn change(&self, change: Change) -> bool {
        let (held, data_dir) = (self.held.clone(), self.data_dir.clone());
        let written = spawn_blocking(move || {
            let mut held = held.lock();
            let mut next = held.clone();
            change(&mut next);
            match next.is_empty() {
                _ if next == *held => {}
                true => std::fs::remove_file(data_dir.join(FILE))?,
                false => directory::write_secret(&data_dir, FILE, &lines(&next))?,
            }
            *held = next;
            anyhow::Ok(())
        });
        let written = written.await.unwrap_or_else(|error| Err(error.into()));
        if let Err(error) = &written {
            tracing::warn!(error = format!("{error:#}"), "cannot store DNS credentials");
        }
        written.is_ok()
    }
}

impl VoterSecret for DnsCredentials {
    fn name(&self) -> &'static str {
        "the credentials of DNS providers"
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if self.held.lock().is_empty() {
                return;
            }
            let follow = self.follow.clone();
            let drop_unused = move |held: &mut Vec<SecretValue>| {
                // Without a lease, a provider may only seem to be gone.
                if let Some(state) = follow.leased_state() {
                    held.retain(|it| is_used(&state, it));
                }
            };
            self.change(Box::new(drop_unused)).await;
        })
    }

    fn version(&self) -> Option<u64> {
        let held = self.held.lock();
        let mut hasher = DefaultHasher::new();
        lines(&held).hash(&mut hasher);
        (!held.is_empty()).then(|| hasher.finish())
    }

    fn deliver<'a>(&'a self, peer: &'a Peer) -> BoxFuture<'a, bool> {
        let mut credentials = self.held.lock().clone();
        credentials.retain(|it| is_used(&self.follow.replica.state(), it));
        // Gossip is only what a node says of itself.
        let is_voter = self.group.role().voters.contains(&peer.instance);
        Box::pin(async move {
            is_voter
                && self.nodes.ask(&peer.name, &KeepDnsCredentials(credentials)).await == Ok(true)
        })
    }

    fn delete(&self) -> BoxFuture<'_, ()> {
        // A failure is logged, and tried again in the next round.
        Box::pin(async { _ = self.change(Box::new(Vec::clear)).await })
    }
}

fn is_used(state: &State, credential: &SecretValue) -> bool {
    state.dns_providers().any(|provider| provider.accepts(credential))
}

fn lines(credentials: &[SecretValue]) -> String {
    credentials.iter().map(|it| format!("{}\n", it.reveal().as_str())).collect()
}
