//! Whether an edge that has started still waits for the certificates of the mesh. Until it has
//! them, it is not ready, and DNS answers do not name it.
//!
//! It waits only once: otherwise each import would take all edges out of their load balancers at
//! the same moment. Nor does it wait for certificates that are still to be ordered, have expired or
//! have lost their key, since the CA must reach it to issue new ones.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use follow::Follow;
use wire::gossip::Delivery;

use crate::vault::Vault;

const NO_KEY: &str = "waiting for the key to the certificates, which takes a quorum and another \
    edge with HTTPS. If none will return, remove them with `shoal delete node`";

/// Remembers that the wait is over.
#[derive(Default)]
pub struct CertificateWait {
    is_over: AtomicBool,
}

impl CertificateWait {
    /// What this node waits for, given its last `delivery`.
    pub fn reason(
        &self,
        follow: &Follow,
        vault: &Vault,
        delivery: Option<&Delivery>,
    ) -> Option<&'static str> {
        if !vault.is_for_edge() || self.is_over.load(Relaxed) {
            return None;
        }
        // In this order: a state from before catching up may lack certificates.
        let (is_caught_up, state) = (follow.is_caught_up(), follow.replica.state());
        if state.certificates().next().is_some() {
            if vault.awaits_key(&state) {
                return Some(NO_KEY);
            }
            if delivery.is_none_or(|delivery| delivery.as_of < state.vault().version()) {
                return Some("loading the certificates");
            }
        }
        self.is_over.fetch_or(is_caught_up, Relaxed);
        None
    }
}
