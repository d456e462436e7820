//! How a node recognises its mesh's authority, and checks certificates against it.

use std::sync::Arc;
use std::time::SystemTime;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CipherSuite, RootCertStore};
use sha2::{Digest, Sha256};
use wire::enrol::Short;

use crate::identity::COMMON_NAME;

/// The file of the authority's certificate, stored with its own key and with every node's.
pub(crate) const AUTHORITY_FILE: &str = "ca.pem";

/// The fingerprint of an authority's certificate in a join token.
pub(crate) fn fingerprint(certificate: &CertificateDer<'_>) -> Short {
    let [start @ .., _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _]: [u8; 32] =
        Sha256::digest(certificate).into();
    Short(start)
}

pub(crate) fn provider() -> Arc<CryptoProvider> {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    // The cipher that browsers prefer, too: it takes a fifth less time than AES-256.
    provider.cipher_suites.sort_by_key(|one| one.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}

/// Checks that `chain` was issued by one of `authorities` and is valid at `now`.
pub(crate) fn verify(
    chain: &[CertificateDer<'static>],
    authorities: &[CertificateDer<'static>],
    now: SystemTime,
) -> Result<(), rustls::Error> {
    let (leaf, between) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
    let roots = roots(authorities)?;
    let verifier = WebPkiServerVerifier::builder_with_provider(roots.into(), provider())
        .build()
        .map_err(|error| rustls::Error::General(error.to_string()))?;
    let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let now = UnixTime::since_unix_epoch(now);
    verifier.verify_server_cert(leaf, between, &common_name(), &[], now).map(|_| ())
}

pub(crate) fn roots(
    authorities: &[CertificateDer<'static>],
) -> Result<RootCertStore, rustls::Error> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        roots.add(authority.clone())?;
    }
    Ok(roots)
}

pub(crate) fn common_name() -> ServerName<'static> {
    ServerName::try_from(COMMON_NAME).expect("a constant host name")
}
