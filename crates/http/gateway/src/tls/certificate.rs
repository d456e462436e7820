//! A certificate with its chain and private key, read from PEM and checked once.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use http_core::tls::{names, provider};
use rustls::SignatureAlgorithm;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SigningKey};
use x509_parser::prelude::{ASN1Time, X509Certificate};

use crate::tls::chain::Chain;
use crate::tls::error::{CHAIN_LENGTH_MAX, CertificateError};

/// A certificate that viewers can be shown.
#[derive(Clone, Debug)]
pub struct Certificate {
    names: Vec<String>,
    issued: SystemTime,
    expires: SystemTime,
    missing_issuer: Option<String>,
    pub(crate) key: Arc<CertifiedKey>,
}

impl Certificate {
    /// Reads a certificate and those of its issuers, in any order, and its private key. All must be
    /// valid at `now`.
    pub fn read(
        chain: &[u8],
        key: &[u8],
        now: SystemTime,
    ) -> Result<Certificate, CertificateError> {
        let (chain, key) = from_pem(chain, key)?;
        Certificate::check(chain, key, now)
    }

    /// The same from DER.
    pub(crate) fn check(
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
        now: SystemTime,
    ) -> Result<Certificate, CertificateError> {
        let key = signing_key(key)?;
        let chain = Chain::parse(&chain, &*key)?;
        let (leaf, parsed) = (chain.leaf(), &chain.parsed);
        let names = names(leaf);
        if names.is_empty() {
            return Err(CertificateError::NoNames);
        }
        let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        for (at, one) in parsed.iter().enumerate() {
            check_dates(at + 1, one, now)?;
        }
        let issued = moment(leaf.validity().not_before);
        let expires = parsed.iter().map(|one| moment(one.validity().not_after)).min();
        let key = Arc::new(CertifiedKey::new(chain.ordered(), key));
        let expires = expires.unwrap_or(issued);
        Ok(Certificate { names, issued, expires, missing_issuer: chain.missing_issuer(), key })
    }

    /// What to tell the operator if the chain lacks the certificate of its issuer. It is no error,
    /// since the issuer may be a root that viewers have.
    pub fn warning(&self) -> Option<String> {
        let issuer = self.missing_issuer.as_ref()?;
        Some(format!(
            "the chain lacks the certificate of its issuer ({issuer}), so clients will refuse it \
             unless that is one of their root CAs: use the full chain (certbot's fullchain.pem, \
             not cert.pem)"
        ))
    }

    /// The hosts that it is for, in lower case; `*.` stands for one label.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// When it began to be valid.
    pub fn issued(&self) -> SystemTime {
        self.issued
    }

    /// When the first certificate of its chain expires.
    pub fn expires(&self) -> SystemTime {
        self.expires
    }

    /// The place of its key among several for one name: the cheapest signature first, and then the
    /// one that is valid the longest.
    pub(crate) fn rank(&self) -> (u8, std::cmp::Reverse<SystemTime>) {
        let kind = match self.key.key.algorithm() {
            SignatureAlgorithm::ECDSA => 0,
            SignatureAlgorithm::ED25519 => 1,
            _ => 2,
        };
        (kind, std::cmp::Reverse(self.expires))
    }
}

/// The certificates and the private key in PEM.
pub(crate) fn from_pem(
    chain: &[u8],
    key: &[u8],
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), CertificateError> {
    let normalize = |pem| text::pem::normalize(&String::from_utf8_lossy(pem));
    let chain = normalize(chain).map_err(CertificateError::ChainPem)?;
    let key = normalize(key).map_err(CertificateError::KeyPem)?;
    let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).zip(1..);
    let chain = chain.map(|(der, place)| der.map_err(|_| CertificateError::Malformed(place)));
    let chain: Vec<_> = chain.collect::<Result<_, _>>()?;
    match chain.len() {
        0 => return Err(CertificateError::NoCertificate),
        1..=CHAIN_LENGTH_MAX => {}
        _ => return Err(CertificateError::TooLong),
    }
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| CertificateError::NoKey)?;
    Ok((chain, key))
}

pub(crate) fn signing_key(
    key: PrivateKeyDer<'static>,
) -> Result<Arc<dyn SigningKey>, CertificateError> {
    let loaded = provider().key_provider.load_private_key(key);
    loaded.map_err(|_| CertificateError::UnknownKey)
}

fn moment(time: ASN1Time) -> SystemTime {
    let seconds = u64::try_from(time.timestamp()).unwrap_or_default();
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
}

fn check_dates(
    place: usize,
    certificate: &X509Certificate<'_>,
    now: Duration,
) -> Result<(), CertificateError> {
    let validity = certificate.validity();
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < validity.not_before.timestamp() {
        return Err(CertificateError::Early { place, from: validity.not_before.to_string() });
    }
    if now > validity.not_after.timestamp() {
        return Err(CertificateError::Expired { place, until: validity.not_after.to_string() });
    }
    Ok(())
}
