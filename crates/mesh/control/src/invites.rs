//! Invitations: a new machine enters the mesh with a secret that is good for one certificate.
//!
//! Every node reads the log, so it has only the digest of the secret. An invitation is used up by
//! the first key that a machine shows with the secret. The same key may come again: the answer may
//! have been lost.

use std::fmt;

use model::{NodeName, Region, Tiers};
use serde::{Deserialize, Serialize};

/// The digest of a secret or of a public key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Digest([u8; 32]);

impl Digest {
    /// The digest of `bytes`.
    pub fn of(bytes: &[u8]) -> Digest {
        Digest(blake3::hash(bytes).into())
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, ..] = self.0;
        write!(f, "{a:02x}{b:02x}{c:02x}{d:02x}…")
    }
}

/// An invitation, as an operator asks for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The digest of its secret.
    pub secret: Digest,
    /// The name of the new node; by default the first free one of `node-1`, `node-2` and so on.
    pub name: Option<NodeName>,
    /// Its region.
    pub region: Region,
    /// Its tiers.
    pub tiers: Tiers,
    /// When the invitation was made, in seconds since 1970.
    pub made: u64,
    /// When it expires, in seconds since 1970.
    pub expires: u64,
}

/// An invitation in the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invited {
    /// The name of the new node.
    pub name: NodeName,
    /// Its region.
    pub region: Region,
    /// Its tiers.
    pub tiers: Tiers,
    /// When the invitation expires, in seconds since 1970.
    pub expires: u64,
    /// The digest of the public key that used it.
    pub used_by: Option<Digest>,
}
