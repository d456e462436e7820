//! A node's credentials: its certificate, the private key, and the authority that it trusts.
//!
//! They are issued by an authority or read from three files. On reading, the key is checked against
//! the certificate, and the certificate against the authority and the clock, so that a node with
//! wrong files does not start. A node that gets another certificate from the mesh checks it in the
//! same way before it replaces the old one, and keeps its key.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use model::{Invalid, NodeName, Region};
use rcgen::{KeyPair, PKCS_ED25519, PublicKeyData};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use wire::enrol::{Issued, Short};
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

use crate::error::TransportError;
use crate::files::{self, NewFile, Readers};
use crate::identity::{Certified, Identity};
use crate::trust::{self, AUTHORITY_FILE, fingerprint};
use crate::validity::Validity;

/// A node's certificate and key, and the authorities that it trusts.
pub struct Credentials {
    identity: Identity,
    pem: Pem,
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) authorities: Vec<CertificateDer<'static>>,
}

struct Pem {
    chain: String,
    key: String,
    authorities: String,
}

impl Credentials {
    /// Reads a node's three files, and checks them against each other and the wall clock.
    pub fn load(
        certificate: &Path,
        key: &Path,
        authority: &Path,
        now: SystemTime,
    ) -> Result<Credentials, TransportError> {
        let pem = Pem {
            chain: files::read_pem(certificate)?,
            key: files::read_pem(key)?,
            authorities: files::read_pem(authority)?,
        };
        Credentials::check([certificate, key, authority], pem, now)
    }

    /// Reads `NAME.pem`, `NAME.key` and `ca.pem` in `directory`.
    pub fn of_node(
        directory: &Path,
        name: &NodeName,
        now: SystemTime,
    ) -> Result<Credentials, TransportError> {
        let [certificate, key, authority] = places(directory, name);
        Credentials::load(&certificate, &key, &authority, now)
    }

    /// The region that `NAME.pem` in `directory` names, even if it has expired.
    pub fn stored_region(directory: &Path, name: &NodeName) -> Option<Region> {
        let [file, ..] = places(directory, name);
        let chain = certificates(&file, &files::read_pem(&file).ok()?).ok()?;
        Some(Identity::from_certificate(chain.first()?).ok()?.region)
    }

    /// Stores a certificate that the mesh issued for `key`, in the files of its node.
    pub fn install(
        directory: &Path,
        key: &NewKey,
        issued: &Issued,
        now: SystemTime,
    ) -> Result<Credentials, TransportError> {
        let name = Credentials::named(issued)?;
        let [certificate, key_file, authority] = places(directory, &name);
        let pem = Pem {
            chain: issued.certificate.clone(),
            key: key.0.serialize_pem(),
            authorities: issued.authorities.clone(),
        };
        let new = Credentials::check([&certificate, &key_file, &authority], pem, now)?;
        // A crash in between leaves a set that works if the key stays the same, as in a renewal. A
        // new machine repeats its enrolment.
        files::replace(&NewFile::new(authority, &new.pem.authorities, Readers::All))?;
        files::replace(&NewFile::new(key_file, &new.pem.key, Readers::Owner))?;
        files::replace(&NewFile::new(certificate, &new.pem.chain, Readers::All))?;
        Ok(new)
    }

    /// The node for which the mesh issued a certificate.
    pub fn named(issued: &Issued) -> Result<NodeName, TransportError> {
        let unreadable = |source| {
            let file = "the certificate that the mesh issued".into();
            TransportError::Identity { file, source }
        };
        let der = CertificateDer::from_pem_slice(issued.certificate.as_bytes())
            .map_err(|_| unreadable(Invalid::new("certificate", "", "X.509 in PEM")))?;
        Ok(Identity::from_certificate(&der).map_err(unreadable)?.name)
    }

    fn check(
        [certificate, key, authority]: [&Path; 3],
        pem: Pem,
        now: SystemTime,
    ) -> Result<Credentials, TransportError> {
        let chain = certificates(certificate, &pem.chain)?;
        let authorities = certificates(authority, &pem.authorities)?;
        let private_key = PrivateKeyDer::from_pem_slice(pem.key.as_bytes()).map_err(|_| {
            TransportError::Content { file: key.into(), expected: "a private key in PEM" }
        })?;
        check_dates(certificate, &chain[0], now)?;
        CertifiedKey::from_der(chain.clone(), private_key.clone_key(), &trust::provider())
            .map_err(|_| TransportError::KeyMismatch {
                key: key.into(),
                certificate: certificate.into(),
            })?;
        trust::verify(&chain, &authorities, now).map_err(|source| TransportError::Issuer {
            certificate: certificate.into(),
            authority: authority.into(),
            source,
        })?;
        let identity = Identity::from_certificate(&chain[0])
            .map_err(|source| TransportError::Identity { file: certificate.into(), source })?;
        Ok(Credentials { identity, pem, chain, key: private_key, authorities })
    }

    /// Writes `NAME.pem`, `NAME.key` (mode 0600) and `ca.pem`, unless that is there already.
    pub fn save(&self, directory: &Path) -> Result<(), TransportError> {
        let [certificate, key, authority] = places(directory, &self.identity.name);
        let mut new = vec![
            NewFile::new(key, &self.pem.key, Readers::Owner),
            NewFile::new(certificate, &self.pem.chain, Readers::All),
        ];
        if !authority.exists() || files::read_pem(&authority)? != self.pem.authorities {
            new.push(NewFile::new(authority, &self.pem.authorities, Readers::All));
        }
        files::create(&new)
    }

    /// Who the certificate is for.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// When the certificate was issued, and how long it lasts.
    pub fn validity(&self) -> Validity {
        let certified = Certified::from_certificate(&self.chain[0]);
        certified.expect("the certificate was read before").validity
    }

    /// The certificate with its key, for connections of others than nodes.
    pub fn to_show(&self) -> Arc<CertifiedKey> {
        let shown =
            CertifiedKey::from_der(self.chain.clone(), self.key.clone_key(), &trust::provider());
        Arc::new(shown.expect("the key was checked before"))
    }

    /// A secret for one `purpose` that only this node has, for as long as it has this key.
    pub fn derive_secret(&self, purpose: &str) -> [u8; 32] {
        *model::CacheKey::of(&[purpose.as_bytes(), self.key.secret_der()]).as_bytes()
    }

    /// Its key, for another certificate.
    pub fn key(&self) -> NewKey {
        NewKey(KeyPair::from_pem(&self.pem.key).expect("the key was read before"))
    }

    /// Its certificate and the trusted authorities, in PEM: what may change while a node runs.
    pub fn to_compare(&self) -> String {
        format!("{}{}", self.pem.chain, self.pem.authorities)
    }

    /// The authorities that the node trusts, in PEM.
    pub fn authorities(&self) -> &str {
        &self.pem.authorities
    }

    /// The fingerprint of the authority that issued the certificate, for join tokens.
    pub fn fingerprint(&self) -> Short {
        fingerprint(self.issuer())
    }

    /// The chain and the authority that issued it, for new machines that know only its fingerprint.
    pub(crate) fn with_issuer(&self) -> Vec<CertificateDer<'static>> {
        self.chain.iter().chain([self.issuer()]).cloned().collect()
    }

    fn issuer(&self) -> &CertificateDer<'static> {
        let validity = self.validity();
        let issued_all = |authority: &&CertificateDer<'static>| {
            trust::verify(&self.chain, &[(**authority).clone()], validity.from).is_ok()
        };
        self.authorities.iter().find(issued_all).unwrap_or(&self.authorities[0])
    }

    pub(crate) fn issued(
        identity: Identity,
        certificate: rcgen::Certificate,
        key: &KeyPair,
        authority_pem: &str,
    ) -> Credentials {
        let authority = CertificateDer::from_pem_slice(authority_pem.as_bytes());
        let pem = Pem {
            chain: certificate.pem(),
            key: key.serialize_pem(),
            authorities: authority_pem.to_owned(),
        };
        Credentials {
            identity,
            pem,
            chain: vec![certificate.into()],
            key: PrivateKeyDer::Pkcs8(key.serialize_der().into()),
            authorities: vec![authority.expect("an authority checked or wrote its own PEM")],
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Credentials").field(&self.identity).finish()
    }
}

/// The private key of a new machine, or of a node that wants another certificate.
pub struct NewKey(KeyPair);

impl NewKey {
    /// Reads the key in `file`, or draws one and stores it there, so that an interrupted enrolment
    /// can be repeated.
    pub fn at(file: &Path) -> Result<NewKey, TransportError> {
        if !file.exists() {
            let key = KeyPair::generate_for(&PKCS_ED25519)?.serialize_pem();
            files::replace(&NewFile::new(file.into(), &key, Readers::Owner))?;
        }
        let expected = "a private key in PEM";
        let key = KeyPair::from_pem(&files::read_pem(file)?);
        key.map(NewKey).map_err(|_| TransportError::Content { file: file.into(), expected })
    }

    /// The public key (SubjectPublicKeyInfo in DER).
    pub fn public(&self) -> Vec<u8> {
        self.0.subject_public_key_info()
    }
}

fn places(directory: &Path, name: &NodeName) -> [PathBuf; 3] {
    [format!("{name}.pem"), format!("{name}.key"), AUTHORITY_FILE.to_owned()]
        .map(|file| directory.join(file))
}

/// At least one certificate.
fn certificates(file: &Path, pem: &str) -> Result<Vec<CertificateDer<'static>>, TransportError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or_else(|| TransportError::Content {
        file: file.into(),
        expected: "certificates in PEM",
    })
}

pub(crate) fn check_dates(file: &Path, leaf: &[u8], now: SystemTime) -> Result<(), TransportError> {
    let (_, certificate) = X509Certificate::from_der(leaf).map_err(|_| {
        let source = Invalid::new("certificate", "", "X.509 in DER");
        TransportError::Identity { file: file.into(), source }
    })?;
    let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
    let now = ASN1Time::from_timestamp(i64::try_from(now).unwrap_or(i64::MAX));
    let validity = certificate.validity();
    if now.is_ok_and(|now| validity.is_valid_at(now)) {
        return Ok(());
    }
    let (from, until) = (validity.not_before.to_string(), validity.not_after.to_string());
    Err(TransportError::Expired { file: file.into(), from, until })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::Tiers;
    use tempfile::TempDir;

    use super::*;
    use crate::authority::Authority;

    const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

    fn now() -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000)
    }

    fn node(directory: &TempDir, name: &str) {
        let validity = Validity::of_authority(now());
        let authority = Authority::create(&"m".parse().unwrap(), validity).unwrap();
        let (name, region) = (name.parse().unwrap(), "eu".parse().unwrap());
        let validity = Validity::of_node(now());
        let credentials = authority.issue(&name, &region, Tiers::ALL, validity).unwrap();
        credentials.save(directory.path()).unwrap();
    }

    fn load(
        [certificate, key, authority]: [(&TempDir, &str); 3],
        now: SystemTime,
    ) -> Result<Credentials, TransportError> {
        let path = |(directory, file): (&TempDir, &str)| directory.path().join(file);
        Credentials::load(&path(certificate), &path(key), &path(authority), now)
    }

    #[test]
    fn files_that_do_not_fit_are_refused_by_name() {
        let (a, b) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        node(&a, "one");
        node(&b, "two");
        let ours = [(&a, "one.pem"), (&a, "one.key"), (&a, "ca.pem")];
        assert_eq!(load(ours, now()).unwrap().identity().name.as_str(), "one");

        let early = now() - Duration::from_secs(3600);
        for moment in [early, now() + YEAR + Duration::from_secs(1), SystemTime::UNIX_EPOCH] {
            let refusal = load(ours, moment).unwrap_err();
            assert!(matches!(refusal, TransportError::Expired { .. }), "{refusal}");
            assert!(refusal.to_string().contains("one.pem"), "{refusal}");
        }
        let refusal = load([ours[0], (&b, "two.key"), ours[2]], now()).unwrap_err();
        assert!(matches!(refusal, TransportError::KeyMismatch { .. }), "{refusal}");
        let refusal = load([ours[0], ours[1], (&b, "ca.pem")], now()).unwrap_err();
        assert!(matches!(refusal, TransportError::Issuer { .. }), "{refusal}");
        let refusal = load([ours[0], ours[0], ours[2]], now()).unwrap_err();
        assert!(matches!(refusal, TransportError::Content { .. }), "{refusal}");
        let refusal = load([ours[0], (&a, "none.key"), ours[2]], now()).unwrap_err();
        assert!(refusal.to_string().ends_with("none.key"), "{refusal}");
    }

    #[test]
    fn files_are_the_same_as_windows_saves_them() {
        let directory = tempfile::tempdir().unwrap();
        node(&directory, "one");
        let files = ["one.pem", "one.key", "ca.pem"].map(|file| (&directory, file));
        let plain = load(files, now()).unwrap().to_compare();
        for file in files.map(|(_, file)| directory.path().join(file)) {
            let saved = std::fs::read_to_string(&file).unwrap().replace('\n', "\r\n");
            std::fs::write(file, format!("\u{feff}{saved}")).unwrap();
        }
        assert_eq!(load(files, now()).unwrap().to_compare(), plain);
    }

    #[test]
    fn a_key_is_never_printed() {
        let directory = tempfile::tempdir().unwrap();
        node(&directory, "one");
        let files = [(&directory, "one.pem"), (&directory, "one.key"), (&directory, "ca.pem")];
        let printed = format!("{:?}", load(files, now()).unwrap());
        assert!(printed.contains("one") && !printed.contains("KEY"), "{printed}");
    }
}
