//! Credentials that voters keep in files: the secrets of tokens that sign AWS requests, and those of
//! DNS providers.
//!
//! They never enter the log, which has their digests, and no node can ask for them: whoever has one
//! gives it to the voters. A node that no longer votes does that once more, and deletes its file.

use std::collections::BTreeMap;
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
use model::origin::SecretValue;
use model::purging::Digest;
use model::token::SigningSecret;
use model::{FieldValue, NodeName, TokenSecret};
use parking_lot::Mutex;
use wire::dns::KeepDnsCredentials;

use crate::data::{THREADS, directory};

/// A kind of credential.
pub(crate) trait Credential: Clone + Send + Sync + 'static {
    /// The file in the data directory, which has one in each line.
    const FILE: &str;
    /// The kind's name in logs.
    const NAME: &str;

    fn parse(line: &str) -> Option<Self>;
    fn line(&self) -> String;
    /// Whether the configuration has its digest.
    fn is_used(&self, state: &State) -> bool;
    /// Returns whether `voter` has stored them all.
    fn offer(
        nodes: &(dyn Nodes + 'static),
        voter: &NodeName,
        all: Vec<Self>,
    ) -> impl Future<Output = bool> + Send;
}

/// The credentials of one kind that this node has. Clones share them.
#[derive(Clone)]
pub(crate) struct Credentials<C> {
    data_dir: PathBuf,
    follow: Arc<Follow>,
    group: Group,
    nodes: Arc<dyn Nodes>,
    by_line: Arc<Mutex<BTreeMap<String, C>>>,
}

impl<C: Credential> Credentials<C> {
    /// Reads the file, if there is one.
    pub(crate) fn open(
        data_dir: &Path,
        follow: Arc<Follow>,
        group: Group,
        nodes: Arc<dyn Nodes>,
    ) -> anyhow::Result<Self> {
        let path = data_dir.join(C::FILE);
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.with_context(|| format!("{} cannot be read", path.display()))?,
        };
        let by_line = text.lines().filter_map(C::parse).map(|it| (it.line(), it)).collect();
        let by_line = Arc::new(Mutex::new(by_line));
        Ok(Credentials { data_dir: data_dir.to_owned(), follow, group, nodes, by_line })
    }

    /// Opens those of another kind in the same directory.
    pub(crate) fn open_beside<D: Credential>(&self) -> anyhow::Result<Credentials<D>> {
        Credentials::open(
            &self.data_dir,
            self.follow.clone(),
            self.group.clone(),
            self.nodes.clone(),
        )
    }

    pub(crate) fn find(&self, is_wanted: impl Fn(&C) -> bool) -> Option<C> {
        self.by_line.lock().values().find(|it| is_wanted(it)).cloned()
    }

    /// Stores those of `offered` that are used. Returns whether all are stored.
    pub(crate) async fn accept(&self, mut offered: Vec<C>) -> bool {
        let count = offered.len();
        offered.retain(|it| it.is_used(&self.follow.replica.state()));
        let are_used = offered.len() == count;
        let offered = offered.into_iter().map(|it| (it.line(), it));
        self.group.role().voter && self.change(|held| held.extend(offered)).await && are_used
    }

    /// Returns whether the file has the result. A failure is logged.
    async fn change(&self, change: impl FnOnce(&mut BTreeMap<String, C>) + Send + 'static) -> bool {
        let (held, data_dir) = (self.by_line.clone(), self.data_dir.clone());
        let written = THREADS.call(move || {
            let mut held = held.lock();
            let mut next = held.clone();
            change(&mut next);
            let text: String = next.keys().map(|line| format!("{line}\n")).collect();
            match next.is_empty() {
                _ if next.keys().eq(held.keys()) => {}
                true => std::fs::remove_file(data_dir.join(C::FILE))?,
                false => directory::write_secret(&data_dir, C::FILE, &text)?,
            }
            *held = next;
            anyhow::Ok(())
        });
        let written = written.await.unwrap_or_else(|error| Err(error.into()));
        if let Err(error) = &written {
            tracing::warn!(error = format!("{error:#}"), "cannot store {}", C::NAME);
        }
        written.is_ok()
    }
}

impl<C: Credential> VoterSecret for Credentials<C> {
    fn name(&self) -> &'static str {
        C::NAME
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if self.by_line.lock().is_empty() {
                return;
            }
            let follow = self.follow.clone();
            self.change(move |held| {
                // Without a lease, its user may only seem to be gone.
                if let Some(state) = follow.leased_state() {
                    held.retain(|_, it| it.is_used(&state));
                }
            })
            .await;
        })
    }

    fn version(&self) -> Option<u64> {
        let held = self.by_line.lock();
        let mut hasher = DefaultHasher::new();
        held.keys().for_each(|line| line.hash(&mut hasher));
        (!held.is_empty()).then(|| hasher.finish())
    }

    fn deliver<'a>(&'a self, peer: &'a Peer) -> BoxFuture<'a, bool> {
        let mut all = Vec::from_iter(self.by_line.lock().values().cloned());
        // One that is revoked would make the voter report a failure.
        all.retain(|it| it.is_used(&self.follow.replica.state()));
        // Gossip is only what a node says of itself.
        let is_voter = self.group.role().voters.contains(&peer.instance);
        Box::pin(async move { is_voter && C::offer(&*self.nodes, &peer.name, all).await })
    }

    fn delete(&self) -> BoxFuture<'_, ()> {
        // A failure is tried again in the next round.
        Box::pin(async { _ = self.change(BTreeMap::clear).await })
    }
}

/// The secret of a token that signs AWS requests.
#[derive(Clone)]
pub(crate) struct AccessKey {
    /// The digest of the token.
    pub(crate) digest: Digest,
    pub(crate) secret: SigningSecret,
}

impl AccessKey {
    pub(crate) fn new(secret: impl Into<SigningSecret>) -> AccessKey {
        let secret = secret.into();
        AccessKey { digest: secret.token.digest(), secret }
    }
}

impl Credential for AccessKey {
    const FILE: &str = "access-keys";
    const NAME: &str = "the access keys";

    fn parse(line: &str) -> Option<Self> {
        let mut parts = line.splitn(2, ' ');
        let token = TokenSecret::parse(parts.next()?)?;
        Some(AccessKey::new(SigningSecret { token, registered: parts.next().map(str::to_owned) }))
    }

    /// The token's secret, and after a space that of a registered key.
    fn line(&self) -> String {
        let SigningSecret { token, registered } = &self.secret;
        let registered = registered.as_ref().map(|it| format!(" {it}")).unwrap_or_default();
        format!("{}{registered}", token.expose())
    }

    fn is_used(&self, state: &State) -> bool {
        state.tokens().any(|it| it.access_key_id.is_some() && it.digest == Some(self.digest))
    }

    async fn offer(nodes: &(dyn Nodes + 'static), voter: &NodeName, all: Vec<Self>) -> bool {
        let secrets = Vec::from_iter(all.into_iter().map(|key| key.secret));
        manage::offer_secrets(nodes, voter, &secrets).await
    }
}

impl Credential for SecretValue {
    const FILE: &str = "dns-credentials";
    const NAME: &str = "the credentials of DNS providers";

    fn parse(line: &str) -> Option<Self> {
        FieldValue::parse(line).ok().map(SecretValue::new)
    }

    fn line(&self) -> String {
        self.reveal().as_str().to_owned()
    }

    fn is_used(&self, state: &State) -> bool {
        state.dns_providers().any(|provider| provider.accepts(self))
    }

    async fn offer(nodes: &(dyn Nodes + 'static), voter: &NodeName, all: Vec<Self>) -> bool {
        nodes.ask(voter, &KeepDnsCredentials(all)).await == Ok(true)
    }
}
