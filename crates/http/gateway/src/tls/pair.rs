//! A certificate and its private key, in the form in which the mesh distributes them: the
//! certificate for everybody to read, and the key to be sealed.

use std::time::{Duration, SystemTime};

use model::{CertificateOrigin, Host};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::tls::certificate::{Certificate, from_pem};
use crate::tls::error::CertificateError;

/// A certificate with its private key.
#[derive(Clone, PartialEq, Eq)]
pub struct Pair {
    /// The certificate.
    pub certificate: model::Certificate,
    /// The private key in DER.
    pub key: Vec<u8>,
}

impl Pair {
    /// Reads a chain and its private key in PEM, and checks them as [`Certificate::read`] does.
    /// Whatever else is in the files is left out.
    pub fn read(
        origin: CertificateOrigin,
        chain: &[u8],
        key: &[u8],
        now: SystemTime,
    ) -> Result<Pair, CertificateError> {
        let (chain, key) = from_pem(chain, key)?;
        let secret = key.secret_der().to_vec();
        let checked = Certificate::check(chain, key, now)?;
        let since_1970 = |time: SystemTime| {
            time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::ZERO).as_secs()
        };
        let certificate = model::Certificate {
            origin,
            hosts: checked.names().iter().filter_map(|name| Host::parse(name).ok()).collect(),
            issued: since_1970(checked.issued()),
            expires: since_1970(checked.expires()),
            chain: checked.key.cert.iter().map(|certificate| certificate.to_vec()).collect(),
        };
        Ok(Pair { certificate, key: secret })
    }

    /// The certificate, for viewers' connections.
    pub fn to_serve(&self, now: SystemTime) -> Result<Certificate, CertificateError> {
        let chain = self.certificate.chain.iter();
        let chain = chain.map(|der| CertificateDer::from(der.clone())).collect();
        let key = PrivateKeyDer::try_from(self.key.clone());
        Certificate::check(chain, key.map_err(|_| CertificateError::UnknownKey)?, now)
    }
}
