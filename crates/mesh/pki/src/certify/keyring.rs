//! The authority's key, which lies on every voter, in the directory `authority` of its data.
//!
//! With it, the mesh admits and renews nodes by itself. It goes from voter to voter over their
//! connections, never through the log. A node that no longer votes deletes its copy, once a voter
//! has one. If no voter has the key, it is offline, and operators issue all certificates.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use adapters::secrets::VoterSecret;
use follow::Peer;
use futures_util::future::BoxFuture;
use parking_lot::RwLock;
use transport::{Authority, TransportError};
use wire::enrol::{Certified, Certify, SigningKey};

use crate::certify::{Certifier, is_present};

/// The extension of the directory while it is written or deleted: with only some of its files, the
/// node would not start after a crash.
const PARTIAL: &str = "partial";

/// The authority, if this node has its key.
pub struct Keyring {
    directory: PathBuf,
    held: RwLock<Option<Arc<Authority>>>,
}

impl Keyring {
    /// The directory of the authority's key in a node's data directory.
    pub fn place(data_dir: &Path) -> PathBuf {
        data_dir.join("authority")
    }

    /// Reads the key, if there is one.
    pub fn open(data_dir: &Path) -> Result<Keyring, TransportError> {
        let directory = Keyring::place(data_dir);
        drop(fs::remove_dir_all(directory.with_extension(PARTIAL)));
        let held = match directory.exists() {
            true => Some(Arc::new(Authority::load(&directory)?)),
            false => None,
        };
        Ok(Keyring { directory, held: RwLock::new(held) })
    }

    /// The authority, if its key is here.
    pub fn authority(&self) -> Option<Arc<Authority>> {
        self.held.read().clone()
    }

    fn keep(&self, sent: SigningKey) -> anyhow::Result<()> {
        let authority = Authority::received(sent)?;
        let partial = self.directory.with_extension(PARTIAL);
        drop(fs::remove_dir_all(&partial));
        authority.save(&partial)?;
        File::open(&partial)?.sync_all()?;
        fs::rename(&partial, &self.directory)?;
        File::open(self.directory.join(".."))?.sync_all()?;
        self.replace(Some(Arc::new(authority)));
        Ok(())
    }

    fn forget(&self) -> std::io::Result<()> {
        let partial = self.directory.with_extension(PARTIAL);
        fs::rename(&self.directory, &partial)?;
        self.replace(None);
        fs::remove_dir_all(partial)
    }

    fn replace(&self, authority: Option<Arc<Authority>>) {
        *self.held.write() = authority;
    }
}

impl VoterSecret for Certifier {
    fn name(&self) -> &'static str {
        "the CA's key"
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if self.group.role().voter
                && self.keyring.authority().is_none()
                && let Some(Ok(Certified::Authority(sent))) = self.ask(Certify::Authority).await
            {
                match self.keyring.keep(sent) {
                    Ok(()) => tracing::info!("this voter can issue certificates now"),
                    Err(error) => tracing::warn!(%error, "cannot keep the CA's key"),
                }
            }
        })
    }

    fn version(&self) -> Option<u64> {
        self.keyring.authority().map(|_| 0)
    }

    /// A voter fetches the key itself.
    fn deliver<'a>(&'a self, peer: &'a Peer) -> BoxFuture<'a, bool> {
        Box::pin(async { is_present(&self.ask_node(&peer.name, &Certify::Presence).await) })
    }

    fn delete(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Err(error) = self.keyring.forget() {
                tracing::warn!(%error, "cannot delete the CA's key");
            }
        })
    }
}
