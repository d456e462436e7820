//! Who runs a fill. Its leader polls it until the head arrives, so a response that comes whole needs
//! no task. It is spawned then, or as soon as another request joins or the leader leaves.

use std::fmt;
use std::sync::Arc;
use std::task::Context;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use ports::Host;

/// A fill that has no task yet.
#[derive(Default)]
pub(crate) struct Driver(Mutex<Option<Unspawned>>);

type Unspawned = (Arc<dyn Host>, BoxFuture<'static, ()>);

impl Driver {
    pub(crate) fn set(&self, host: Arc<dyn Host>, fill: BoxFuture<'static, ()>) {
        *self.0.lock() = Some((host, fill));
    }

    /// A request that joins meanwhile finds nothing to spawn, so the leader counts readers after this.
    pub(super) fn poll(&self, context: &mut Context<'_>) {
        let Some((host, mut fill)) = self.0.lock().take() else { return };
        if fill.poll_unpin(context).is_pending() {
            self.set(host, fill);
        }
    }

    pub(super) fn spawn(&self) {
        let Some((host, fill)) = self.0.lock().take() else { return };
        host.spawn(fill);
    }
}

impl fmt::Debug for Driver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Driver")
    }
}
