//! The vault: secrets in the log that only edges can read, such as the private keys of viewer
//! certificates.
//!
//! Each edge announces a public key. The vault is a key pair that one of them draws: its private
//! half is in the log once for each edge, sealed to that edge's key. Every node can seal a secret
//! to the vault, and nodes that are no edges hold only ciphertext. When an edge leaves, the others
//! draw a new vault and seal all secrets again. Nothing here can open or verify anything: edges
//! check signatures before they trust a key.

mod duty;

use imbl::OrdMap;
use model::limits::secrets::{ANNOUNCEMENT_BYTES_MAX, SECRET_BYTES_MAX, SECRETS_BYTES_MAX};
use model::{LogPosition, NodeName, PublicKey, Sealed, SecretName, SignedKey};
use serde::{Deserialize, Serialize};

use crate::maps;
use crate::refusal::Refusal;

pub use duty::{Duty, Trust};

/// The public half of a vault, and the edge that drew it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drawn {
    /// Which vault of the mesh it is, counted from 1.
    pub generation: u64,
    /// Its public key.
    pub key: PublicKey,
    /// The edge that drew it.
    pub by: NodeName,
    /// The signature of that edge's certificate.
    pub signature: Vec<u8>,
}

impl Drawn {
    /// What the edge signs that draws a vault with this key.
    pub fn to_sign(generation: u64, key: PublicKey) -> Vec<u8> {
        [b"shoal vault 1\0", &generation.to_be_bytes()[..], &key.0].concat()
    }

    /// The name under which a secret is sealed to this vault (HPKE's associated data).
    pub fn name_of_secret(&self, name: &SecretName) -> String {
        format!("secret {} {name}", self.generation)
    }

    /// The name under which the private half of this vault is sealed to an edge.
    pub fn name_of_key(&self, edge: &NodeName) -> String {
        format!("vault {} {edge}", self.generation)
    }
}

/// A new vault, with the private half for each edge, and all secrets sealed to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewVault {
    /// The [`Vault::version`] that its author knew. If it has changed, the command is refused.
    pub known: LogPosition,
    /// The vault.
    pub drawn: Drawn,
    /// Its private half, sealed to the key of each edge.
    pub keys: Vec<(NodeName, Sealed)>,
    /// The secrets. One that is missing can no longer be read.
    pub secrets: Vec<(SecretName, Sealed)>,
}

/// The keys of edges, the present vault, and the secrets in it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Vault {
    version: LogPosition,
    #[serde(deserialize_with = "maps::read")]
    edges: OrdMap<NodeName, SignedKey>,
    drawn: Option<Drawn>,
    #[serde(deserialize_with = "maps::read")]
    keys: OrdMap<NodeName, Sealed>,
    /// Whether an edge has left that can open it.
    exposed: bool,
    #[serde(deserialize_with = "maps::read")]
    secrets: OrdMap<SecretName, Sealed>,
}

impl Vault {
    /// The position of the last change of any of this.
    pub fn version(&self) -> LogPosition {
        self.version
    }

    /// The vault that new secrets are sealed to. There is none before the first edge with HTTPS has
    /// started, and for a moment after an edge has left.
    pub fn recipient(&self) -> Option<&Drawn> {
        self.drawn.as_ref().filter(|_| !self.exposed)
    }

    /// The last vault that was drawn, even if another one must replace it.
    pub fn drawn(&self) -> Option<&Drawn> {
        self.drawn.as_ref()
    }

    /// The keys that edges have announced.
    pub fn edges(&self) -> impl Iterator<Item = (&NodeName, &SignedKey)> {
        self.edges.iter()
    }

    /// The key that `edge` has announced.
    pub fn edge(&self, edge: &NodeName) -> Option<&SignedKey> {
        self.edges.get(edge)
    }

    /// The private half of the vault, sealed to the present key of `edge`.
    pub fn key_for(&self, edge: &NodeName) -> Option<&Sealed> {
        let announced = self.edges.get(edge)?;
        self.keys.get(edge).filter(|sealed| sealed.to == announced.key)
    }

    /// Whether any edge can open the vault.
    pub(crate) fn has_readers(&self) -> bool {
        self.edges.keys().any(|edge| self.key_for(edge).is_some())
    }

    /// The secret of that name. It cannot be opened if it is sealed to a former vault.
    pub fn secret(&self, name: &SecretName) -> Option<&Sealed> {
        self.secrets.get(name)
    }

    /// All secrets.
    pub fn secrets(&self) -> impl Iterator<Item = (&SecretName, &Sealed)> {
        self.secrets.iter()
    }

    pub(crate) fn announce(
        &mut self,
        at: LogPosition,
        edge: &NodeName,
        key: &SignedKey,
    ) -> Result<(), Refusal> {
        let bytes = key.certificate.len() + key.signature.len();
        within("announcement", bytes, ANNOUNCEMENT_BYTES_MAX)?;
        self.edges.insert(edge.clone(), key.clone());
        self.version = at;
        Ok(())
    }

    /// Gives `keys` to edges, if they are of the vault `of`. Those for former keys are skipped.
    pub(crate) fn share(
        &mut self,
        at: LogPosition,
        of: PublicKey,
        keys: &[(NodeName, Sealed)],
    ) -> Result<(), Refusal> {
        if self.drawn.as_ref().is_none_or(|drawn| drawn.key != of) {
            return Err(Refusal::VaultChanged);
        }
        self.version = at;
        self.keep(keys)
    }

    fn keep(&mut self, keys: &[(NodeName, Sealed)]) -> Result<(), Refusal> {
        for (edge, sealed) in keys {
            within("key of the vault", sealed.ciphertext.len(), SECRET_BYTES_MAX)?;
            if self.edges.get(edge).is_some_and(|announced| announced.key == sealed.to) {
                self.keys.insert(edge.clone(), sealed.clone());
            }
        }
        Ok(())
    }

    /// Replaces the vault and its secrets, if nothing has changed since `new.known`. Only an edge
    /// that can open the present vault may do so: the others would lose the secrets.
    pub(crate) fn replace(&mut self, at: LogPosition, new: &NewVault) -> Result<(), Refusal> {
        let generation = self.drawn.as_ref().map_or(0, |drawn| drawn.generation);
        if new.known != self.version || new.drawn.generation != generation.wrapping_add(1) {
            return Err(Refusal::VaultChanged);
        }
        let by = &new.drawn.by;
        if self.has_readers() && self.key_for(by).is_none() {
            return Err(Refusal::VaultClosed(by.clone()));
        }
        within("signature of the vault", new.drawn.signature.len(), ANNOUNCEMENT_BYTES_MAX)?;
        let mut next = Vault {
            version: at,
            edges: self.edges.clone(),
            drawn: Some(new.drawn.clone()),
            ..Vault::default()
        };
        next.keep(&new.keys)?;
        let known = new.secrets.iter().filter(|(name, _)| self.secrets.contains_key(name));
        for (name, sealed) in known {
            next.check(name, sealed)?;
            next.secrets.insert(name.clone(), sealed.clone());
        }
        *self = next;
        Ok(())
    }

    /// Adds a secret, or replaces the one of that name.
    pub(crate) fn put(
        &mut self,
        at: LogPosition,
        name: &SecretName,
        sealed: &Sealed,
    ) -> Result<(), Refusal> {
        self.check(name, sealed)?;
        let others = self.secrets.iter().filter(|(other, _)| *other != name);
        let bytes: usize = others.chain([(name, sealed)]).map(size).sum();
        if bytes > SECRETS_BYTES_MAX {
            return Err(Refusal::SecretsFull(SECRETS_BYTES_MAX as u64));
        }
        self.secrets.insert(name.clone(), sealed.clone());
        self.version = at;
        Ok(())
    }

    fn check(&self, name: &SecretName, sealed: &Sealed) -> Result<(), Refusal> {
        within(name.as_str(), sealed.ciphertext.len(), SECRET_BYTES_MAX)?;
        match self.recipient().is_some_and(|drawn| drawn.key == sealed.to) {
            true => Ok(()),
            false => Err(Refusal::VaultChanged),
        }
    }

    pub(crate) fn remove(&mut self, at: LogPosition, name: &SecretName) {
        if self.secrets.remove(name).is_some() {
            self.version = at;
        }
    }

    /// Forgets an edge that has left. If it could open the vault, that must be replaced.
    pub(crate) fn lose(&mut self, at: LogPosition, edge: &NodeName) {
        if self.edges.remove(edge).is_some() {
            self.version = at;
        }
        self.exposed |= self.keys.remove(edge).is_some();
    }
}

/// What a secret counts for [`SECRETS_BYTES_MAX`]: a little more than its encoding.
pub(crate) fn size((name, sealed): (&SecretName, &Sealed)) -> usize {
    name.as_str().len() + sealed.ciphertext.len() + 100
}

fn within(what: &str, bytes: usize, max: usize) -> Result<(), Refusal> {
    let problem = || format!("{bytes} bytes, expected at most {max}");
    match bytes <= max {
        true => Ok(()),
        false => Err(Refusal::Misfit { key: what.to_owned(), problem: problem() }),
    }
}
