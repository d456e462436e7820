//! Certificates from files, read again when these change, as they do when certbot renews them.
//!
//! The chain and the key are two files, which are not replaced at the same moment. So a change is
//! only read once both files have stayed the same for one look. If the new pair is unusable, the
//! old certificate stays, and one line in the log says why.

use std::fmt;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::SystemTime;

use crate::tls::certificate::Certificate;
use crate::tls::error::CertificateError;

/// The two files of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFile {
    /// The certificate, followed by those of its issuers, in PEM.
    pub chain: PathBuf,
    /// Its private key in PEM.
    pub key: PathBuf,
}

/// Why the files of a certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// A file cannot be read.
    #[error(transparent)]
    Unreadable(#[from] text::Error),
    /// The files do not have a usable certificate.
    #[error("{files}: {source}")]
    Unusable {
        /// The files.
        files: CertificateFile,
        /// The reason.
        source: CertificateError,
    },
}

impl FileError {
    /// Whether the certificate would be usable at another time.
    fn is_about_dates(&self) -> bool {
        use CertificateError::{Early, Expired};
        matches!(self, FileError::Unusable { source: Early { .. } | Expired { .. }, .. })
    }
}

impl fmt::Display for CertificateFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with {}", self.chain.display(), self.key.display())
    }
}

impl CertificateFile {
    fn read(&self, now: SystemTime) -> Result<Certificate, FileError> {
        let [chain, key] = self.pem()?;
        let certificate = Certificate::read(chain.as_bytes(), key.as_bytes(), now)
            .map_err(|source| FileError::Unusable { files: self.clone(), source })?;
        if let Some(warning) = certificate.warning() {
            tracing::warn!(file = %self.chain.display(), "{warning}");
        }
        Ok(certificate)
    }

    /// The text of the chain and of the key.
    pub(crate) fn pem(&self) -> Result<[String; 2], text::Error> {
        Ok([text::pem::read(&self.chain)?, text::pem::read(&self.key)?])
    }

    /// What changes when one of the files is written or replaced.
    pub(crate) fn stamp(&self) -> Stamp {
        [&self.chain, &self.key]
            .map(|file| fs::metadata(file).ok().map(|about| Version::of(&about)))
    }
}

/// The state of both files; none for a missing one.
pub(crate) type Stamp = [Option<Version>; 2];

/// The state of one file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    inode: u64,
    bytes: u64,
    written: (i64, i64),
}

impl Version {
    fn of(about: &Metadata) -> Version {
        let written = (about.mtime(), about.mtime_nsec());
        Version { inode: about.ino(), bytes: about.size(), written }
    }
}

/// The certificates of a node that come from files.
#[derive(Debug)]
pub struct CertificateFiles(Vec<Watched>);

#[derive(Debug)]
struct Watched {
    files: CertificateFile,
    /// The state of the files when they were last read.
    read: Stamp,
    /// The state of the files at the last look.
    seen: Stamp,
    current: Option<Certificate>,
}

impl Watched {
    /// Whether the files have changed since they were read, and are no longer being written.
    fn is_due(&mut self, now: Stamp) -> bool {
        let is_settled = now == std::mem::replace(&mut self.seen, now);
        is_settled && now != self.read
    }
}

impl CertificateFiles {
    /// Reads all `files`. A certificate that is not valid now is left out with a message in the
    /// log, so that it does not keep the node from serving others; anything else is an error.
    pub fn read(files: Vec<CertificateFile>, now: SystemTime) -> Result<Self, FileError> {
        let mut watched = Vec::new();
        for files in files {
            let stamp = files.stamp();
            let current = match files.read(now) {
                Ok(certificate) => Some(certificate),
                Err(error) if error.is_about_dates() => {
                    tracing::error!(%error, "certificate not served");
                    None
                }
                Err(error) => return Err(error),
            };
            watched.push(Watched { files, read: stamp, seen: stamp, current });
        }
        Ok(CertificateFiles(watched))
    }

    /// The certificates that were last read.
    pub fn current(&self) -> impl Iterator<Item = &Certificate> {
        self.0.iter().filter_map(|watched| watched.current.as_ref())
    }

    /// Reads the files again that have changed, and returns whether a certificate was replaced. To
    /// be called every few seconds.
    pub fn look(&mut self, now: SystemTime) -> bool {
        let mut has_changed = false;
        for watched in &mut self.0 {
            let stamp = watched.files.stamp();
            if !watched.is_due(stamp) {
                continue;
            }
            watched.read = stamp;
            match watched.files.read(now) {
                Ok(certificate) => {
                    let names = certificate.names().join(", ");
                    tracing::info!(files = %watched.files, names, "certificate replaced");
                    watched.current = Some(certificate);
                    has_changed = true;
                }
                Err(error) => {
                    tracing::error!(%error, "certificate not replaced: the last one stays in use");
                }
            }
        }
        has_changed
    }
}
