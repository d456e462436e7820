//! Who runs a fill. Its leader does while it waits alone for the head, so a response that arrives
//! with its head needs no task. Then the fill gets one, as it does if another request waits for it,
//! or if the leader leaves: no viewer can hold up or cancel what others need.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Context;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use ports::Host;

/// A fill that has no task yet.
#[derive(Default)]
pub(crate) struct Driver(Mutex<Option<Unspawned>>);

type Unspawned = (Arc<dyn Host>, BoxFuture<'static, ()>);

impl Driver {
    pub(crate) fn set(&self, host: Arc<dyn Host>, fill: BoxFuture<'static, ()>) {
        *self.lock() = Some((host, fill));
    }

    /// A request that joins meanwhile finds nothing to spawn, so the leader has to look for one.
    pub(super) fn poll(&self, context: &mut Context<'_>) {
        let Some((host, mut fill)) = self.lock().take() else { return };
        if fill.poll_unpin(context).is_pending() {
            self.set(host, fill);
        }
    }

    pub(super) fn spawn(&self) {
        let Some((host, fill)) = self.lock().take() else { return };
        host.spawn(fill);
    }

    fn lock(&self) -> MutexGuard<'_, Option<Unspawned>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Driver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Driver")
    }
}
