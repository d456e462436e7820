//! A certificate in two files, which are read again before a connection if they have changed.
//!
//! The chain and the key are not replaced at the same moment: a pair that does not belong together
//! is left alone until it does.

use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::sign::CertifiedKey;

use crate::tls::certificate::{from_pem, signing_key};
use crate::tls::chain::Chain;
use crate::tls::files::{CertificateFile, FileError, Stamp};

/// A certificate with its key, and the files that they come from.
#[derive(Debug)]
pub struct WatchedCertificate {
    files: CertificateFile,
    read: Mutex<Stamp>,
    current: ArcSwap<CertifiedKey>,
}

impl WatchedCertificate {
    /// Reads `files`.
    pub fn read(files: CertificateFile) -> Result<WatchedCertificate, FileError> {
        let read = Mutex::new(files.stamp());
        let current = ArcSwap::from_pointee(pair(&files)?);
        Ok(WatchedCertificate { files, read, current })
    }

    /// The certificate as it is now.
    pub(crate) fn current(&self) -> Arc<CertifiedKey> {
        let stamp = self.files.stamp();
        let mut read = self.read.lock();
        if *read != stamp {
            *read = stamp;
            match pair(&self.files) {
                Ok(pair) => self.current.store(Arc::new(pair)),
                Err(error) => tracing::warn!(%error, "a certificate was not replaced"),
            }
        }
        self.current.load_full()
    }
}

impl ResolvesClientCert for WatchedCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn pair(files: &CertificateFile) -> Result<CertifiedKey, FileError> {
    let unusable = |source| FileError::Unusable { files: files.clone(), source };
    let [chain, key] = files.pem()?;
    let (chain, key) = from_pem(chain.as_bytes(), key.as_bytes()).map_err(unusable)?;
    let key = signing_key(key).map_err(unusable)?;
    let chain = Chain::parse(&chain, &*key).map_err(unusable)?;
    Ok(CertifiedKey::new(chain.ordered(), key))
}
