//! Seals secrets for the log with HPKE (RFC 9180): X25519, HKDF-SHA256 and AES-256-GCM, as rustls
//! has them.
//!
//! Anybody can seal to a public key. So that nobody puts a key of their own in the place of an
//! edge's, edges sign their keys with their certificate of the mesh, and readers check that it is
//! one for the tier `edge`.

use std::fmt;
use std::path::Path;
use std::time::SystemTime;

use model::{NodeName, PublicKey, Sealed, SignedKey, Tier};
use rustls::SignatureScheme;
use rustls::crypto::aws_lc_rs::hpke::DH_KEM_X25519_HKDF_SHA256_AES_256 as SUITE;
use rustls::crypto::hpke::{EncapsulatedSecret, Hpke, HpkePrivateKey, HpkePublicKey};
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::credentials::Credentials;
use crate::error::TransportError;
use crate::files::{self, NewFile, Readers};
use crate::identity::Certified;
use crate::validity::Validity;
use crate::{tls, trust};

/// Separates these keys from all other uses of HPKE.
const INFO: &[u8] = b"shoal secret 1";
/// Separates the signatures of edges' keys from those in TLS handshakes.
const EDGE: &[u8] = b"shoal edge key 1\0";
const EXPECTED: &str = "the two halves of a key, in 64 hex digits each";

/// Something sealed cannot be opened: it is for another key, has another name, or was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot be opened with this key")]
pub struct NotOpened;

/// A key pair to which secrets are sealed.
pub struct SealingKey {
    public: PublicKey,
    private: HpkePrivateKey,
}

impl SealingKey {
    /// A new key pair.
    pub fn draw() -> SealingKey {
        let (public, private) = SUITE.generate_key_pair().expect("the system has randomness");
        let public = PublicKey(public.0.try_into().expect("a public key of X25519 has 32 bytes"));
        SealingKey { public, private }
    }

    /// Reads the key pair in `file`, or draws one and stores it there.
    pub fn at(file: &Path) -> Result<SealingKey, TransportError> {
        if !file.exists() {
            let new = SealingKey::draw();
            let text = format!(
                "{}\n{}\n",
                hex::encode(new.public.0),
                hex::encode(new.private.secret_bytes())
            );
            files::replace(&NewFile::new(file.into(), &text, Readers::Owner))?;
        }
        let text = files::read(file)?;
        let mut halves = text.lines().map(|line| <[u8; 32] as hex::FromHex>::from_hex(line).ok());
        let key = match (halves.next().flatten(), halves.next().flatten()) {
            (Some(public), Some(private)) => SealingKey::of(PublicKey(public), &private),
            (_, _) => None,
        };
        key.ok_or_else(|| TransportError::Content { file: file.into(), expected: EXPECTED })
    }

    /// The key pair with these halves, if they belong together.
    fn of(public: PublicKey, private: &[u8]) -> Option<SealingKey> {
        let key = SealingKey { public, private: private.to_vec().into() };
        let sealed = seal(public, "test", b"test")?;
        (key.open("test", &sealed).ok()? == b"test").then_some(key)
    }

    /// Its public half.
    pub fn public(&self) -> PublicKey {
        self.public
    }

    /// Opens what was sealed to this key under the same name.
    pub fn open(&self, name: &str, sealed: &Sealed) -> Result<Vec<u8>, NotOpened> {
        let encapsulated = EncapsulatedSecret(sealed.encapsulated.to_vec());
        let (name, text) = (name.as_bytes(), &sealed.ciphertext);
        SUITE.open(&encapsulated, INFO, name, text, &self.private).map_err(|_| NotOpened)
    }

    /// Seals the private half of this key to another one.
    pub fn share(&self, to: PublicKey, name: &str) -> Option<Sealed> {
        seal(to, name, self.private.secret_bytes())
    }

    /// Opens the private half of the key `public`, which was shared with this one.
    pub fn receive(
        &self,
        public: PublicKey,
        name: &str,
        sealed: &Sealed,
    ) -> Result<SealingKey, NotOpened> {
        SealingKey::of(public, &self.open(name, sealed)?).ok_or(NotOpened)
    }
}

impl fmt::Debug for SealingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SealingKey {:?}", self.public)
    }
}

/// Seals `plain` to a public key, under a name that the reader must know. Returns `None` if nothing
/// can be sealed to the key, which a peer may have chosen.
pub fn seal(to: PublicKey, name: &str, plain: &[u8]) -> Option<Sealed> {
    let key = HpkePublicKey(to.0.to_vec());
    let (encapsulated, ciphertext) = SUITE.seal(INFO, name.as_bytes(), plain, &key).ok()?;
    Some(Sealed { to, encapsulated: encapsulated.0.try_into().ok()?, ciphertext })
}

impl Credentials {
    /// Signs the key of this edge, for others that want to seal something to it.
    pub fn announce(&self, key: PublicKey) -> Result<SignedKey, TransportError> {
        let signature = self.sign(&[EDGE, &key.0].concat())?;
        Ok(SignedKey { key, certificate: self.chain[0].to_vec(), signature })
    }

    /// Checks that `key` is signed by an edge of this mesh with that name, and returns when its
    /// certificate is valid.
    pub fn check_edge(
        &self,
        name: &NodeName,
        key: &SignedKey,
        now: SystemTime,
    ) -> Option<Validity> {
        let certificate = CertificateDer::from(key.certificate.as_slice()).into_owned();
        trust::verify(&[certificate], &self.authorities, now).ok()?;
        let Certified { identity, validity } =
            Certified::from_certificate(&key.certificate).ok()?;
        let is_edge = identity.mesh == self.identity().mesh
            && identity.name == *name
            && identity.tiers.contains(Tier::Edge);
        let is_signed = has_signed(&key.certificate, &[EDGE, &key.key.0].concat(), &key.signature);
        (is_edge && is_signed).then_some(validity)
    }

    /// The signature of `message` by this node's certificate.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, TransportError> {
        let key = trust::provider().key_provider.load_private_key(self.key.clone_key());
        let key = key.map_err(tls::refused)?;
        let signer = key.choose_scheme(&[SignatureScheme::ED25519]);
        let signer = signer.expect("all keys of a mesh are Ed25519");
        signer.sign(message).map_err(tls::refused)
    }
}

/// Whether the holder of `certificate`, in DER, has signed `message`. Does not verify the
/// certificate.
pub fn has_signed(certificate: &[u8], message: &[u8], signature: &[u8]) -> bool {
    let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return false };
    let key = &certificate.public_key().subject_public_key.data;
    let algorithms = trust::provider().signature_verification_algorithms;
    let known = algorithms.mapping.iter().filter(|(scheme, _)| *scheme == SignatureScheme::ED25519);
    let mut known = known.flat_map(|(_, algorithms)| *algorithms);
    known.any(|algorithm| algorithm.verify_signature(key, message, signature).is_ok())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::time::Duration;

    use super::*;
    use crate::authority::Authority;

    fn now() -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000)
    }

    fn node(authority: &Authority, tiers: &str) -> Credentials {
        let (name, region) = ("one".parse().unwrap(), "eu".parse().unwrap());
        authority.issue(&name, &region, tiers.parse().unwrap(), Validity::of_node(now())).unwrap()
    }

    fn authority() -> Authority {
        Authority::create(&"m".parse().unwrap(), Validity::of_authority(now())).unwrap()
    }

    #[test]
    fn only_the_right_key_opens_a_secret_and_only_under_its_name() {
        let (edge, other) = (SealingKey::draw(), SealingKey::draw());
        let sealed = seal(edge.public(), "secret 1 a", b"text").unwrap();
        assert_eq!(edge.open("secret 1 a", &sealed), Ok(b"text".to_vec()));
        assert_eq!(edge.open("secret 2 a", &sealed), Err(NotOpened));
        assert_eq!(other.open("secret 1 a", &sealed), Err(NotOpened));
        for at in 0..sealed.ciphertext.len() {
            let mut changed = sealed.clone();
            changed.ciphertext[at] ^= 1;
            assert_eq!(edge.open("secret 1 a", &changed), Err(NotOpened), "{at}");
            changed.ciphertext.truncate(at);
            assert_eq!(edge.open("secret 1 a", &changed), Err(NotOpened), "{at}");
        }
    }

    #[test]
    fn a_vault_is_shared_with_an_edge_and_with_nobody_else() {
        let (vault, edge, other) = (SealingKey::draw(), SealingKey::draw(), SealingKey::draw());
        let shared = vault.share(edge.public(), "vault 1 one").unwrap();
        let opened = edge.receive(vault.public(), "vault 1 one", &shared).unwrap();
        let secret = seal(vault.public(), "secret", b"text").unwrap();
        assert_eq!(opened.open("secret", &secret), Ok(b"text".to_vec()));
        assert!(other.receive(vault.public(), "vault 1 one", &shared).is_err());
        assert!(edge.receive(other.public(), "vault 1 one", &shared).is_err(), "another vault's");
    }

    #[test]
    fn a_key_is_only_believed_if_an_edge_of_the_mesh_has_signed_it() {
        let (ours, theirs, key) = (authority(), authority(), SealingKey::draw().public());
        let (edge, name) = (node(&ours, "edge"), "one".parse().unwrap());
        let announced = edge.announce(key).unwrap();
        assert_eq!(edge.announce(key).unwrap(), announced, "edges compare it with the log");
        let is_edge = |announced: &SignedKey, name: &NodeName, now| {
            edge.check_edge(name, announced, now).is_some()
        };
        assert!(is_edge(&announced, &name, now()));
        assert!(!is_edge(&announced, &"two".parse().unwrap(), now()));
        assert!(!is_edge(&announced, &name, now() + Duration::from_secs(400 * 24 * 60 * 60)));
        let other_key = SignedKey { key: SealingKey::draw().public(), ..announced.clone() };
        assert!(!is_edge(&other_key, &name, now()));
        for stranger in [node(&ours, "regional,shield"), node(&theirs, "edge")] {
            assert!(!is_edge(&stranger.announce(key).unwrap(), &name, now()), "{stranger:?}");
        }
        for garbage in [vec![], vec![0x30], vec![0xff; 1_000]] {
            let announced = SignedKey { certificate: garbage, ..announced.clone() };
            assert!(!is_edge(&announced, &name, now()));
            assert!(!has_signed(&announced.certificate, b"", &announced.signature));
        }
    }

    #[test]
    fn a_key_stays_in_its_file_and_is_for_its_owner_only() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("edge.key");
        let drawn = SealingKey::at(&file).unwrap();
        let sealed = seal(drawn.public(), "a", b"text").unwrap();
        let read = SealingKey::at(&file).unwrap();
        assert_eq!(read.open("a", &sealed), Ok(b"text".to_vec()));
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        let text = fs::read_to_string(&file).unwrap();
        let half = text.lines().next().unwrap();
        for broken in ["", "zz", half, &format!("{half}\n{half}\n")] {
            fs::write(&file, broken).unwrap();
            let refusal = SealingKey::at(&file).unwrap_err().to_string();
            assert!(refusal.contains("edge.key"), "{refusal}");
        }
    }
}
