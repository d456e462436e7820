//! Public keys of operators: RSA with 2,048 bits, or ECDSA with the curve P-256. Signed URLs are
//! checked with them, and fields of forms are encrypted for them.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::pem;
use crate::limits::access::PUBLIC_KEY_BYTES_MAX;
use crate::name::Invalid;

/// What a public key is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    /// RSA with 2,048 bits: signatures and encryption.
    Rsa,
    /// ECDSA with the curve P-256: signatures only.
    Ecdsa,
}

/// A public key, as its owner wrote it.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SiteKey {
    kind: KeyKind,
    text: Arc<str>,
    der: Arc<[u8]>,
    digest: [u8; 32],
}

impl SiteKey {
    /// Which algorithm it is for.
    pub fn kind(&self) -> KeyKind {
        self.kind
    }

    /// Its `SubjectPublicKeyInfo` in DER (RFC 5280 §4.1).
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// A digest that no other key has.
    pub fn digest(&self) -> &[u8] {
        &self.digest
    }
}

impl TryFrom<String> for SiteKey {
    type Error = Invalid;
    fn try_from(given: String) -> Result<SiteKey, Invalid> {
        let expected = "PEM that begins with -----BEGIN PUBLIC KEY-----, and a key of RSA with \
            2048 bits or ECDSA P-256";
        // All but the boundary may be a private key or a secret.
        let label = given.trim_start().strip_prefix("-----BEGIN ");
        let label = label.and_then(|rest| rest.split_once("-----"));
        let shown = label.map(|(label, _)| format!("-----BEGIN {label}-----"));
        let shown = shown.filter(|shown| !shown.contains('\n'));
        let shown = shown.as_deref().unwrap_or(crate::redact::NOT_SHOWN);
        let refuse = || Invalid::new("public key", shown, expected);
        if given.len() > PUBLIC_KEY_BYTES_MAX {
            return Err(refuse());
        }
        let found = pem::read(&given).filter(|(label, _)| *label == "PUBLIC KEY");
        let (_, der) = found.ok_or_else(refuse)?;
        let kind = kind(&der).ok_or_else(refuse)?;
        let digest = *blake3::hash(&der).as_bytes();
        Ok(SiteKey { kind, text: given.into(), der: der.into(), digest })
    }
}

impl From<SiteKey> for String {
    fn from(key: SiteKey) -> String {
        key.text.as_ref().to_owned()
    }
}

/// The text may differ where the key does not.
impl PartialEq for SiteKey {
    fn eq(&self, other: &SiteKey) -> bool {
        self.digest == other.digest
    }
}

impl Eq for SiteKey {}

impl fmt::Debug for SiteKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.text, f)
    }
}

const SEQUENCE: u8 = 0x30;
const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
/// `rsaEncryption` without parameters (RFC 8017 appendix C).
const RSA: [u8; 13] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 13, 1, 1, 1, 5, 0];
/// `id-ecPublicKey` with `prime256v1` (RFC 5480 §2.1).
const P256: [u8; 19] =
    [6, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7];
/// Bytes of a modulus with 2,048 bits.
const MODULUS_BYTES: usize = 256;
/// Bytes of an uncompressed point: a mark, and two coordinates.
const POINT_BYTES: usize = 1 + 32 + 32;

/// The kind of the key in a `SubjectPublicKeyInfo`, if it is one that we accept.
fn kind(der: &[u8]) -> Option<KeyKind> {
    let (info, after) = element(SEQUENCE, der)?;
    let (algorithm, rest) = element(SEQUENCE, info)?;
    let (bits, rest) = element(BIT_STRING, rest)?;
    // The first byte says how many bits of the last one are unused.
    let key = bits.strip_prefix(&[0]).filter(|_| after.is_empty() && rest.is_empty())?;
    if algorithm == P256 {
        return (key.len() == POINT_BYTES && key[0] == 4).then_some(KeyKind::Ecdsa);
    }
    let (numbers, _) = element(SEQUENCE, key).filter(|_| algorithm == RSA)?;
    let (modulus, rest) = element(INTEGER, numbers)?;
    element(INTEGER, rest)?;
    let modulus = modulus.strip_prefix(&[0])?;
    (modulus.len() == MODULUS_BYTES && modulus[0] >= 0x80).then_some(KeyKind::Rsa)
}

/// The content of the element with `tag` at the start of `der`, and what follows it (X.690 §8.1).
fn element(tag: u8, der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (&[found, length], rest) = der.split_first_chunk()?;
    let (length, rest) = match length {
        0..=0x7f => (usize::from(length), rest),
        0x81 => rest.split_first().map(|(length, rest)| (usize::from(*length), rest))?,
        0x82 => rest
            .split_first_chunk()
            .map(|(length, rest)| (usize::from(u16::from_be_bytes(*length)), rest))?,
        _ => return None,
    };
    rest.split_at_checked(length).filter(|_| found == tag)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ECDSA: &str = "-----BEGIN PUBLIC KEY-----\n\
        MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEet/4nRJnf0vZA6SLr8PsM1N14yrs\n\
        nI4H6KpBdmggk9KIUHxzz+TFsU9M8hESEIoRtFtxp9b3E37h0bnnNttBdg==\n\
        -----END PUBLIC KEY-----\n";

    /// An RSA key with a modulus of so many bytes.
    fn rsa(bytes: u16) -> Vec<u8> {
        let sequence = |tag: u8, content: &[u8]| {
            let length = u16::try_from(content.len()).unwrap().to_be_bytes();
            [&[tag, 0x82], &length[..], content].concat()
        };
        let modulus = sequence(INTEGER, &[&[0][..], &vec![0xff; bytes.into()]].concat());
        let numbers = sequence(SEQUENCE, &[&modulus[..], &[INTEGER, 3, 1, 0, 1]].concat());
        let bits = sequence(BIT_STRING, &[&[0][..], &numbers].concat());
        sequence(SEQUENCE, &[&[SEQUENCE, 13][..], &RSA, &bits].concat())
    }

    #[test]
    fn keys_of_two_kinds_are_accepted() {
        let key = SiteKey::try_from(ECDSA.to_owned()).unwrap();
        assert_eq!((key.kind(), key.der().len()), (KeyKind::Ecdsa, 91));
        assert_eq!(String::from(key), ECDSA);
        assert_eq!(kind(&rsa(256)), Some(KeyKind::Rsa));
        for other in [128, 255, 384, 512] {
            assert_eq!(kind(&rsa(other)), None, "{other} bytes");
        }
    }

    #[test]
    fn a_private_key_is_refused_and_not_printed() {
        let private = "-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n-----END PRIVATE KEY-----";
        let refusal = SiteKey::try_from(private.to_owned()).unwrap_err().to_string();
        assert!(refusal.contains("BEGIN PRIVATE KEY") && !refusal.contains("c2Vj"), "{refusal}");
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_without_a_panic(
            at in 0..91usize,
            byte in any::<u8>(),
            rest in proptest::collection::vec(any::<u8>(), 0..40),
        ) {
            let key = SiteKey::try_from(ECDSA.to_owned()).unwrap();
            let changed = [&key.der()[..at], &[byte], &rest].concat();
            let _ = (kind(&changed), kind(&rest));
        }
    }
}
