//! The secrets of tokens that sign AWS requests, which voters keep in the file `access-keys`.
//!
//! They never enter the log, which has their digests, and no node can ask for them: whoever has one
//! gives it to the voters. A node that no longer votes does that once more, and deletes its file.

use std::collections::{BTreeMap, BTreeSet};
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
use model::TokenSecret;
use model::purging::Digest;
use model::sort::CollectTree;
use model::token::SigningSecret;
use offload::spawn_blocking;
use parking_lot::{Mutex, MutexGuard};

use crate::data::directory;

const FILE: &str = "access-keys";

/// By their digests.
type Secrets = BTreeMap<[u8; 32], SigningSecret>;

/// The secrets that this node has.
pub(crate) struct AccessKeys {
    data_dir: PathBuf,
    follow: Arc<Follow>,
    group: Group,
    held: Mutex<Secrets>,
}

impl AccessKeys {
    /// Reads the file, if there is one.
    pub(crate) fn open(data_dir: &Path, follow: Arc<Follow>, group: Group) -> anyhow::Result<Self> {
        let path = data_dir.join(FILE);
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.with_context(|| format!("{} cannot be read", path.display()))?,
        };
        let secrets = text.lines().filter_map(parse_line);
        let held = Mutex::new(secrets.map(|secret| (secret.token.digest().0, secret)).collect());
        Ok(AccessKeys { data_dir: data_dir.to_owned(), follow, group, held })
    }

    pub(crate) fn secret(&self, token: Digest) -> Option<SigningSecret> {
        self.held().get(&token.0).cloned()
    }

    /// Stores those of `offered` that belong to access keys. Returns whether all are stored.
    pub(crate) fn accept(&self, offered: Vec<SigningSecret>) -> bool {
        if !self.group.role().voter {
            return false;
        }
        let known = digests(&self.follow.replica.state());
        let offered: Secrets =
            offered.into_iter().map(|secret| (secret.token.digest().0, secret)).collect();
        let are_known = offered.keys().all(|digest| known.contains(digest));
        let valid = offered.into_iter().filter(|(digest, _)| known.contains(digest));
        self.change(|held| held.extend(valid)) && are_known
    }

    /// Returns whether the file has the result.
    fn change(&self, change: impl FnOnce(&mut Secrets)) -> bool {
        let mut held = self.held();
        let mut next = held.clone();
        change(&mut next);
        let lines: String = next.values().map(line).collect();
        let written = match next.is_empty() {
            _ if next == *held => Ok(()),
            true => std::fs::remove_file(self.data_dir.join(FILE)).map_err(Into::into),
            false => directory::write_secret(&self.data_dir, FILE, &lines),
        };
        match &written {
            Ok(()) => *held = next,
            Err(error) => tracing::warn!(error = format!("{error:#}"), "cannot store access keys"),
        }
        written.is_ok()
    }

    fn held(&self) -> MutexGuard<'_, Secrets> {
        self.held.lock()
    }
}

/// The keys, and the way to the other voters.
pub(crate) struct SharedKeys {
    pub(crate) keys: Arc<AccessKeys>,
    pub(crate) nodes: Arc<dyn Nodes>,
}

impl VoterSecret for SharedKeys {
    fn name(&self) -> &'static str {
        "the access keys"
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        let follow = self.keys.follow.clone();
        Box::pin(change(&self.keys, move |held| {
            // Without a lease, a token may only seem to be gone.
            if let Some(state) = follow.leased_state().filter(|_| !held.is_empty()) {
                let known = digests(&state);
                held.retain(|digest, _| known.contains(digest));
            }
        }))
    }

    fn version(&self) -> Option<u64> {
        let held = self.keys.held();
        let mut hasher = DefaultHasher::new();
        held.values().for_each(|secret| line(secret).hash(&mut hasher));
        (!held.is_empty()).then(|| hasher.finish())
    }

    fn deliver<'a>(&'a self, peer: &'a Peer) -> BoxFuture<'a, bool> {
        let known = digests(&self.keys.follow.replica.state());
        let mut secrets: Vec<_> = self.keys.held().values().cloned().collect();
        // One revoked key would make the voter report a failure.
        secrets.retain(|secret| known.contains(&secret.token.digest().0));
        // Gossip is only what a node says of itself.
        let is_voter = self.keys.group.role().voters.contains(&peer.instance);
        Box::pin(async move {
            is_voter && manage::offer_secrets(&*self.nodes, &peer.name, &secrets).await
        })
    }

    fn delete(&self) -> BoxFuture<'_, ()> {
        Box::pin(change(&self.keys, Secrets::clear))
    }
}

async fn change(keys: &Arc<AccessKeys>, change: impl FnOnce(&mut Secrets) + Send + 'static) {
    let keys = keys.clone();
    // A failure is logged, and tried again in the next round.
    _ = spawn_blocking(move || keys.change(change)).await;
}

/// The token's secret, and after a space that of a registered key.
fn line(secret: &SigningSecret) -> String {
    let registered = secret.registered.as_ref().map(|it| format!(" {it}")).unwrap_or_default();
    format!("{}{registered}\n", secret.token.expose())
}

fn parse_line(line: &str) -> Option<SigningSecret> {
    let mut parts = line.splitn(2, ' ');
    let token = TokenSecret::parse(parts.next()?)?;
    Some(SigningSecret { token, registered: parts.next().map(str::to_owned) })
}

fn digests(state: &State) -> BTreeSet<[u8; 32]> {
    let signing = state.tokens().filter(|token| token.access_key_id.is_some());
    signing.filter_map(|token| Some(token.digest?.0)).collect_tree()
}
