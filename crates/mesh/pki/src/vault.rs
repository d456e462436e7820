//! The vault as this node uses it: seals secrets, opens them if this node is an edge, and keeps the
//! vault readable for all edges and nobody else.
//!
//! What has to be done is decided by `control::Vault::duty`. Only edges with a port for HTTPS take
//! part, since no other node needs the private keys of certificates.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use control::{Command, Drawn, Duty, NewVault, State, Trust};
use follow::{Follow, Members};
use machine::Machine;
use membership::Neighbours;
use model::{Member, NodeName, Sealed, SecretName, SignedKey, Tier};
use offload::spawn_blocking;
use parking_lot::Mutex;
use tokio::time::timeout;
use transport::{Credentials, Refused, SealingKey, TransportError, has_signed, seal};

use crate::commit::commit;
use crate::renewal::OwnCertificate;

/// The file of this edge's key in its data directory.
const FILE: &str = "edge.key";
/// How long an edge waits for each living one before it, which has the same to do.
const TURN: Duration = Duration::from_secs(2);
/// The longest pause between two looks: certificates expire even if nothing changes in the log.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// The pause after a command that was refused.
const RETRY: Duration = Duration::from_secs(1);

/// Why a secret cannot be sealed or opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VaultError {
    /// There is no vault.
    #[error("no edge with HTTPS has joined yet: give one `https.listen`")]
    Missing,
    /// An edge has left, and the next vault is not drawn yet.
    #[error("an edge has left, and the others are drawing a new key for secrets: try again")]
    Changing,
    /// No edge of this mesh has signed the vault.
    #[error("the key for secrets is not signed by an edge of this mesh")]
    NotGenuine,
    /// No such secret is in the vault.
    #[error("no edge has its private key any more: import it again")]
    NoSecret,
    /// This node cannot open the vault, or not yet.
    #[error("this node has not yet got the key for secrets")]
    Closed,
    /// The secret is sealed to another key, or was changed.
    #[error("its private key cannot be opened")]
    NotOpened,
}

/// The vault of the mesh, and what this node has of its keys.
pub struct Vault {
    me: Member,
    papers: Arc<OwnCertificate>,
    follow: Arc<Follow>,
    neighbours: Arc<Neighbours>,
    /// The key of this node, if it is an edge with HTTPS.
    own: Option<SealingKey>,
    /// The last vault that this node could open.
    opened: Mutex<Option<Arc<SealingKey>>>,
}

impl Vault {
    /// The vault, for a node that cannot open it.
    pub fn new(
        me: &Member,
        papers: &Arc<OwnCertificate>,
        follow: &Arc<Follow>,
        neighbours: &Arc<Neighbours>,
    ) -> Vault {
        Vault {
            me: me.clone(),
            papers: papers.clone(),
            follow: follow.clone(),
            neighbours: neighbours.clone(),
            own: None,
            opened: Mutex::default(),
        }
    }

    /// Lets this node open the vault, with the key in its data directory, if it is an edge.
    pub fn for_edge(mut self, data_dir: &Path) -> Result<Vault, TransportError> {
        if self.me.tiers.contains(Tier::Edge) {
            self.own = Some(SealingKey::at(&data_dir.join(FILE))?);
        }
        Ok(self)
    }

    /// Whether this node may open secrets.
    pub fn is_for_edge(&self) -> bool {
        self.own.is_some()
    }

    /// Seals a secret, so that all edges can read it.
    pub fn seal(&self, name: &SecretName, secret: &[u8]) -> Result<Sealed, VaultError> {
        let state = Arc::clone(&self.follow.replica.state());
        if state.vault().drawn().is_none() {
            return Err(VaultError::Missing);
        }
        let vault = state.vault().recipient().ok_or(VaultError::Changing)?;
        if !state.vault().is_genuine(&self.known(&state)) {
            return Err(VaultError::NotGenuine);
        }
        seal(vault.key, &vault.name_of_secret(name), secret).ok_or(VaultError::NotGenuine)
    }

    /// Opens the secret of that name, on an edge.
    pub fn open(&self, name: &SecretName) -> Result<Vec<u8>, VaultError> {
        self.open_in(&self.follow.replica.state(), name)
    }

    /// Whether the secrets in `state` need a key that this node has not got yet.
    pub(crate) fn awaits_key(&self, state: &State) -> bool {
        state.vault().secrets().next().is_some() && self.key(state).is_none()
    }

    /// Opens a secret as `state` has it.
    pub fn open_in(&self, state: &State, name: &SecretName) -> Result<Vec<u8>, VaultError> {
        let sealed = state.vault().secret(name).ok_or(VaultError::NoSecret)?;
        let (vault, key) = self.key(state).ok_or(VaultError::Closed)?;
        key.open(&vault.name_of_secret(name), sealed).map_err(|_| VaultError::NotOpened)
    }

    /// The present vault and its private half, if this node can open it.
    fn key<'a>(&self, state: &'a State) -> Option<(&'a Drawn, Arc<SealingKey>)> {
        let vault = state.vault().drawn()?;
        let mut opened = self.opened.lock();
        if let Some(key) = opened.as_ref().filter(|key| key.public() == vault.key) {
            return Some((vault, key.clone()));
        }
        let sealed = state.vault().key_for(&self.me.name)?;
        let name = vault.name_of_key(&self.me.name);
        let key = Arc::new(self.own.as_ref()?.receive(vault.key, &name, sealed).ok()?);
        *opened = Some(key.clone());
        Some((vault, key))
    }

    fn known<'a>(&self, state: &'a State) -> Known<'a> {
        let alive = Members::peers(&*self.neighbours).into_iter().filter(|peer| peer.alive);
        Known {
            state,
            credentials: self.papers.credentials(),
            alive: alive.map(|peer| peer.name).collect(),
            now: Machine.wall(),
        }
    }

    /// The signed key of this node, if it is an edge that has joined the mesh.
    fn announcement(&self, state: &State) -> Option<SignedKey> {
        let own = self.own.as_ref()?;
        let listed = state.member(&self.me.name)?;
        let credentials = self.papers.credentials();
        (listed.instance == self.me.instance).then(|| credentials.announce(own.public()).ok())?
    }

    /// The command by which this edge does its duty.
    fn command(&self, state: &State, mine: &SignedKey, duty: Duty) -> Option<Command> {
        match duty {
            Duty::Rest | Duty::Wait(_) => None,
            Duty::Announce => {
                let (node, instance) = (self.me.name.clone(), self.me.instance);
                Some(Command::Announce { node, instance, key: mine.clone() })
            }
            Duty::Draw(edges) => self.draw(state, &edges).map(Command::DrawVault),
            Duty::Share(edges) => {
                let (vault, key) = self.key(state)?;
                let keys = share(state, vault, &key, &edges);
                Some(Command::ShareVault { vault: vault.key, keys })
            }
        }
    }

    /// Draws a new vault, and seals to it what this edge can open of the old one.
    fn draw(&self, state: &State, edges: &[NodeName]) -> Option<NewVault> {
        let generation = state.vault().drawn().map_or(0, |vault| vault.generation) + 1;
        let key = SealingKey::draw();
        let signed = self.papers.credentials().sign(&Drawn::to_sign(generation, key.public()));
        let (by, signature) = (self.me.name.clone(), signed.ok()?);
        let drawn = Drawn { generation, key: key.public(), by, signature };
        let again = |name: &SecretName| {
            let secret = self.open_in(state, name).inspect_err(|_| {
                tracing::error!(%name, "this secret is lost: no edge has its key any more");
            });
            seal(drawn.key, &drawn.name_of_secret(name), &secret.ok()?)
        };
        let secrets = state.vault().secrets();
        let secrets = secrets.filter_map(|(name, _)| Some((name.clone(), again(name)?))).collect();
        let keys = share(state, &drawn, &key, edges);
        Some(NewVault { known: state.vault().version(), drawn, keys, secrets })
    }
}

/// Seals the private half of a vault to each of `edges`.
fn share(
    state: &State,
    vault: &Drawn,
    key: &SealingKey,
    edges: &[NodeName],
) -> Vec<(NodeName, Sealed)> {
    let sealed = |edge: &NodeName| {
        let to = state.vault().edge(edge)?.key;
        Some((edge.clone(), key.share(to, &vault.name_of_key(edge))?))
    };
    edges.iter().filter_map(sealed).collect()
}

/// What this node knows about the edges in `state`.
struct Known<'a> {
    state: &'a State,
    credentials: Arc<Credentials>,
    alive: BTreeSet<NodeName>,
    now: SystemTime,
}

impl Trust for Known<'_> {
    fn is_of_edge(&self, name: &NodeName, key: &SignedKey) -> bool {
        let validity = self.credentials.check_edge(name, key, self.now);
        validity.is_some_and(|validity| {
            let issued = validity.from.duration_since(UNIX_EPOCH).unwrap_or_default();
            !self.state.is_revoked(name, issued.as_secs())
        })
    }

    fn is_drawn_by(&self, vault: &Drawn, signer: &SignedKey) -> bool {
        let signed = Drawn::to_sign(vault.generation, vault.key);
        has_signed(&signer.certificate, &signed, &vault.signature)
    }

    fn is_alive(&self, name: &NodeName) -> bool {
        self.alive.contains(name)
    }
}

/// Does this edge's part for the vault, for as long as the node runs.
pub async fn keep(vault: Arc<Vault>) {
    let replica = &vault.follow.replica;
    let mut waited = 0;
    loop {
        let state = Arc::clone(&replica.state());
        let Some(mine) = vault.announcement(&state) else {
            tokio::time::sleep(RETRY).await;
            continue;
        };
        let duty = state.vault().duty(&vault.me.name, &mine, &vault.known(&state), waited);
        let pause = match duty {
            Duty::Announce | Duty::Draw(_) | Duty::Share(_) => {
                act(&vault, state, mine, duty).await;
                waited = 0;
                continue;
            }
            Duty::Wait(_) => TURN,
            Duty::Rest => LOOK_EVERY,
        };
        let version = state.vault().version();
        let change = || (replica.state().vault().version() != version).then_some(());
        let has_changed = timeout(pause, replica.changed().until(change)).await.is_ok();
        waited = if !has_changed && matches!(duty, Duty::Wait(_)) { waited + 1 } else { 0 };
    }
}

/// Does what this edge has to do now, and waits a little if that fails.
async fn act(vault: &Arc<Vault>, state: Arc<State>, mine: SignedKey, duty: Duty) {
    let draws = matches!(duty, Duty::Draw(_));
    let by = vault.clone();
    // Thousands of secrets take a second.
    let command = spawn_blocking(move || by.command(&state, &mine, duty)).await;
    let done = match command {
        Ok(Some(command)) => commit(&vault.follow, command).await,
        Ok(None) | Err(_) => Err(Refused("this edge cannot open the vault".into())),
    };
    match done {
        Ok(()) if draws => {
            let generation = vault.follow.replica.state().vault().drawn().map(|it| it.generation);
            tracing::info!(generation, "new key for the private keys of certificates");
        }
        Ok(()) => {}
        Err(Refused(reason)) => {
            tracing::debug!(reason, "the vault is not changed yet");
            tokio::time::sleep(RETRY).await;
        }
    }
}
