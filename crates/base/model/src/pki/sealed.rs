//! Secrets that the log holds without its readers knowing them: each is sealed to a public key
//! (HPKE, RFC 9180), and only the holder of the private key can open it.
//!
//! Edges have a key each, and sign it with their certificate of the mesh. What all edges may read
//! is sealed to a key that they share, the vault.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::certificate::CertificateName;
use crate::limits::secrets::SECRET_NAME_BYTES_MAX;
use crate::name::{Invalid, checked_text};

/// A public key for sealing (X25519).
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PublicKey(pub [u8; 32]);

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PublicKey([a, b, c, d, ..]) = self;
        write!(f, "{a:02x}{b:02x}{c:02x}{d:02x}…")
    }
}

/// Something that only the holder of one private key can read.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    /// The public key that it is sealed to.
    pub to: PublicKey,
    /// The sender's part of the key exchange.
    pub encapsulated: [u8; 32],
    /// The encrypted content.
    pub ciphertext: Vec<u8>,
}

impl fmt::Debug for Sealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes sealed to {:?}", self.ciphertext.len(), self.to)
    }
}

/// The public key of an edge, with the proof that it belongs to that edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedKey {
    /// The key.
    pub key: PublicKey,
    /// The edge's certificate of the mesh, in DER.
    pub certificate: Vec<u8>,
    /// The signature of the key by that certificate.
    pub signature: Vec<u8>,
}

/// The name of a secret in the vault, such as `certificate/shop` or `acme/account`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SecretName(Arc<str>);

impl SecretName {
    /// The name of the private key of a viewer certificate.
    pub fn of_certificate(name: &CertificateName) -> SecretName {
        SecretName(format!("certificate/{name}").into())
    }

    /// Parses a name: printable ASCII without spaces.
    pub fn parse(given: &str) -> Result<SecretName, Invalid> {
        let fits = (1..=SECRET_NAME_BYTES_MAX).contains(&given.len());
        match fits && given.bytes().all(|byte| byte.is_ascii_graphic()) {
            true => Ok(SecretName(given.into())),
            false => Err(Invalid::new("name of a secret", given, "1 to 300 printable characters")),
        }
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

checked_text!(SecretName);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_of_every_certificate_has_a_valid_name() {
        let longest: CertificateName = "a".repeat(253).parse().unwrap();
        let name = SecretName::of_certificate(&longest);
        assert_eq!(SecretName::parse(name.as_str()), Ok(name));
        for bad in ["", "a b", "a\n", &"a".repeat(301)] {
            assert!(SecretName::parse(bad).is_err(), "{bad:?}");
        }
    }
}
