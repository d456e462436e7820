//! Keeps a node from being ready until `shoal serve` has written its first site.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// Whether the node waits for that site. By default it does not.
#[derive(Clone, Debug, Default)]
pub struct FirstSite(Arc<AtomicBool>);

impl FirstSite {
    /// What `/readyz` says if the node waits for nothing else, so that it takes commands.
    pub const REASON: &str = "writing the site";

    /// Sets whether the site is still to be written.
    pub fn set_pending(&self, is_pending: bool) {
        self.0.store(is_pending, Relaxed);
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.0.load(Relaxed)
    }
}
