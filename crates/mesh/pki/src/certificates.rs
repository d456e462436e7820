//! The certificates that this node shows to viewers: those of its files, and those that the mesh
//! distributes, whose private keys it opens with the vault.
//!
//! Both are read again when they change, without a restart. What this node cannot serve, it says by
//! gossip, so that operators see it at any node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::SystemTime;

use arc_swap::ArcSwapOption;
use control::{Held, State};
use follow::Follow;
use gateway::{Certificate, CertificateFiles, Certificates, Pair};
use machine::Machine;
use model::limits::secrets::CERTIFICATES_LACKING_MAX;
use model::{CertificateName, LogPosition, SecretName};
use wire::gossip::Delivery;

use crate::vault::Vault;

/// Where the certificates of this node come from.
pub struct Sources {
    pub files: CertificateFiles,
    pub follow: Arc<Follow>,
    pub vault: Arc<Vault>,
}

/// Keeps the certificates for viewers' connections up to date.
pub struct Supply {
    sources: Sources,
    distributed: BTreeMap<CertificateName, Distributed>,
    certificates: Arc<Certificates>,
    /// The position of the last change in the log that it has seen.
    as_of: LogPosition,
    /// What this node says about them.
    delivery: Arc<ArcSwapOption<Delivery>>,
}

/// A certificate of the log.
struct Distributed {
    /// Since when the log has it.
    since: LogPosition,
    /// What is served: an earlier one of the same name, while the present one cannot be read.
    current: Option<Certificate>,
    /// Why the present one cannot be read.
    error: Option<String>,
    /// The error that was last reported.
    told: Option<String>,
}

impl Supply {
    /// Reads all certificates.
    pub fn open(
        sources: Sources,
        certificates: Arc<Certificates>,
        delivery: Arc<ArcSwapOption<Delivery>>,
    ) -> Supply {
        let (distributed, as_of) = (BTreeMap::new(), LogPosition::ZERO);
        let mut supply = Supply { sources, distributed, certificates, as_of, delivery };
        supply.look();
        supply.publish();
        supply
    }

    /// The position of the last change in the log that it has seen.
    pub fn as_of(&self) -> LogPosition {
        self.as_of
    }

    /// Serves `files` instead of the files that it had.
    pub fn replace_files(&mut self, files: CertificateFiles) {
        self.sources.files = files;
        self.publish();
    }

    /// Reads what has changed.
    pub fn look(&mut self) {
        let now = Machine.wall();
        let state = Arc::clone(&self.sources.follow.replica.state());
        let in_files = self.sources.files.look(now);
        let in_log = self.read_log(&state, now);
        if in_files || in_log {
            self.publish();
        }
        self.as_of = state.vault().version();
        if !self.sources.vault.is_for_edge() {
            return;
        }
        let lacking = self.distributed.iter().filter(|(_, one)| one.error.is_some());
        let lacking = lacking.map(|(name, _)| name.clone()).take(CERTIFICATES_LACKING_MAX);
        let delivery = Delivery { as_of: self.as_of, lacking: lacking.collect() };
        self.delivery.store(Some(Arc::new(delivery)));
    }

    /// Reports certificates that cannot be served, each once. An edge that has just joined gets the
    /// key for them a moment later, so this is for when nothing changes.
    pub fn report(&mut self) {
        for (name, one) in &mut self.distributed {
            if one.told == one.error {
                continue;
            }
            if let Some(error) = &one.error {
                tracing::warn!(%name, error, "certificate not served");
            }
            one.told = one.error.clone();
        }
    }

    fn publish(&self) {
        let in_log = self.distributed.values().filter_map(|one| one.current.as_ref());
        let all = self.sources.files.current().chain(in_log);
        self.certificates.replace(all.cloned().collect());
    }

    /// Reads the certificates of the log that are new, or that could not be read before. Returns
    /// whether any has come or gone.
    fn read_log(&mut self, state: &State, now: SystemTime) -> bool {
        if !self.sources.vault.is_for_edge() {
            return false;
        }
        let before = self.distributed.len();
        self.distributed.retain(|name, _| state.certificate(name).is_some());
        let mut has_changed = self.distributed.len() != before;
        for (name, held) in state.certificates() {
            let known = self.distributed.get(name);
            if known.is_some_and(|known| known.since == held.since && known.error.is_none()) {
                continue;
            }
            let known = self.distributed.remove(name);
            let (before, told) = known.map_or((None, None), |known| (known.current, known.told));
            let (current, error) = match self.read(name, held, now) {
                Ok(found) => {
                    tracing::info!(%name, "certificate served");
                    has_changed = true;
                    (Some(found), None)
                }
                Err(error) => (before, Some(error)),
            };
            let read = Distributed { since: held.since, current, error, told };
            self.distributed.insert(name.clone(), read);
        }
        has_changed
    }

    fn read(
        &self,
        name: &CertificateName,
        held: &Held,
        now: SystemTime,
    ) -> Result<Certificate, String> {
        let key = self.sources.vault.open(&SecretName::of_certificate(name));
        let key = key.map_err(|error| error.to_string())?;
        let pair = Pair { certificate: model::Certificate::clone(&held.certificate), key };
        pair.to_serve(now).map_err(|error| error.to_string())
    }
}
