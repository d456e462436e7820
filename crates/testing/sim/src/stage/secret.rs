//! A secret that only voters hold. The nodes' own code moves it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use adapters::secrets::VoterSecret;
use follow::Peer;
use futures_util::future::BoxFuture;

use super::Stage;
use crate::history::voters::SecretHolder;
use crate::mutants::Mutant;
use crate::network::{Network, Way};
use crate::setting::Setting;

/// The secret as one node sees it.
struct Secret {
    setting: Arc<Setting>,
    network: Arc<Network>,
    mutant: Option<Mutant>,
    disks: Arc<[AtomicBool]>,
    node: usize,
}

impl Stage {
    /// The secret on the disk of `node`.
    pub(super) fn secret(&self, node: usize) -> Arc<dyn VoterSecret> {
        Arc::new(Secret {
            setting: self.setting.clone(),
            network: self.network.clone(),
            mutant: self.mutant,
            disks: self.has_secret.clone(),
            node,
        })
    }

    /// Records whether `node` votes, and whether it has the secret.
    pub(crate) fn check_secret(&self, node: usize) {
        let Some(process) = self.process(node) else { return };
        let holder = SecretHolder {
            at: self.setting.now(),
            node,
            votes: process.group.role().votes,
            has_secret: self.has_secret[node].load(Ordering::Relaxed),
        };
        self.setting.history.write().voters.secrets.push(holder);
    }
}

impl Secret {
    async fn send(&self, peer: &Peer) -> Option<()> {
        let way = Way { from: self.node, to: self.network.place_of(&peer.name)? };
        self.setting.clock.sleep_until(self.network.arrival(way)?).await;
        self.network.listener(way.to).filter(|receiver| receiver.follow.group.role().votes)?;
        self.disks[way.to].store(true, Ordering::Relaxed);
        self.setting.clock.sleep_until(self.network.arrival(way.back())?).await;
        Some(())
    }
}

impl VoterSecret for Secret {
    fn name(&self) -> &'static str {
        "the secret"
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn version(&self) -> Option<u64> {
        self.disks[self.node].load(Ordering::Relaxed).then_some(0)
    }

    fn deliver<'a>(&'a self, peer: &'a Peer) -> BoxFuture<'a, bool> {
        let is_unsent = self.mutant == Some(Mutant::UnsentSecrets);
        Box::pin(async move { is_unsent || self.send(peer).await.is_some() })
    }

    fn delete(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.disks[self.node].store(false, Ordering::Relaxed) })
    }
}
