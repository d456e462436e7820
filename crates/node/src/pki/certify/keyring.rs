//! The authority's key, which lies on every voter, in the directory `authority` of its data.
//!
//! With it, the mesh admits and renews nodes by itself. It goes from voter to voter over their
//! connections, never through the log. A node that no longer votes deletes its copy, once a voter
//! has one. If no voter has the key, it is offline, and operators issue all certificates.

use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use transport::{Authority, TransportError};
use wire::enrol::{Certified, Certify};

use crate::pki::certify::Certifier;

const LOOK_EVERY: Duration = Duration::from_secs(5);

/// The authority, if this node has its key.
pub(crate) struct Keyring {
    directory: PathBuf,
    held: RwLock<Option<Arc<Authority>>>,
}

impl Keyring {
    /// The directory of the authority's key in a node's data directory.
    pub(crate) fn place(data_dir: &Path) -> PathBuf {
        data_dir.join("authority")
    }

    /// Reads the key, if there is one.
    pub(crate) fn open(data_dir: &Path) -> Result<Keyring, TransportError> {
        let directory = Keyring::place(data_dir);
        let held = match directory.exists() {
            true => Some(Arc::new(Authority::load(&directory)?)),
            false => None,
        };
        Ok(Keyring { directory, held: RwLock::new(held) })
    }

    /// The authority, if its key is here.
    pub(crate) fn authority(&self) -> Option<Arc<Authority>> {
        self.held.read().expect("nothing panics while it is held").clone()
    }

    fn keep(&self, authority: Authority) -> Result<(), TransportError> {
        authority.save(&self.directory)?;
        self.replace(Some(Arc::new(authority)));
        Ok(())
    }

    fn forget(&self) -> std::io::Result<()> {
        self.replace(None);
        std::fs::remove_dir_all(&self.directory)
    }

    fn replace(&self, authority: Option<Arc<Authority>>) {
        *self.held.write().expect("nothing panics while it is held") = authority;
    }
}

/// Fetches the key when this node becomes a voter, and deletes it when it no longer is one.
pub(crate) async fn keep(certifier: Arc<Certifier>) {
    let mut roles = certifier.group.changes();
    loop {
        // A voter that hands its vote over waits only briefly for its successor to ask.
        let voted = certifier.group.role().voter;
        drop(tokio::time::timeout(LOOK_EVERY, roles.wait_for(|role| role.voter && !voted)).await);
        let keyring = &certifier.keyring;
        match (certifier.group.role().voter, keyring.authority()) {
            (true, None) => {
                if let Some(Ok(Certified::Authority(sent))) =
                    certifier.ask(Certify::Authority).await
                {
                    let kept = Authority::received(sent).and_then(|sent| keyring.keep(sent));
                    match kept {
                        Ok(()) => tracing::info!("this voter can issue certificates now"),
                        Err(error) => tracing::warn!(%error, "cannot keep the CA's key"),
                    }
                }
            }
            (false, Some(_)) => {
                if let Some(Ok(Certified::Present)) = certifier.ask(Certify::Presence).await
                    && let Err(error) = keyring.forget()
                {
                    tracing::warn!(%error, "cannot delete the CA's key");
                }
            }
            (true, Some(_)) | (false, None) => {}
        }
    }
}
