//! Load: reads an entry from disk into memory, once for all requests that wait for it.
//!
//! Each read runs on its own, and completes even if all requests are cancelled. The entry is then
//! found in memory and judged like any other.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use model::CacheKey;
use parking_lot::{Mutex, MutexGuard};
use ports::Host;

/// A read in progress.
pub(crate) type Load = Shared<BoxFuture<'static, ()>>;

/// The reads in progress on this node.
#[derive(Clone, Default)]
pub(crate) struct Loads(Arc<Mutex<BTreeMap<CacheKey, Load>>>);

impl Loads {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<CacheKey, Load>> {
        self.0.lock()
    }

    /// Starts `read`, which loads the entry under `key`, or joins the read in progress.
    pub(crate) fn begin(
        &self,
        host: &dyn Host,
        key: CacheKey,
        read: BoxFuture<'static, ()>,
    ) -> Load {
        let mut running = self.lock();
        if let Some(load) = running.get(&key) {
            return load.clone();
        }
        let loads = self.clone();
        let load = read.map(move |()| drop(loads.lock().remove(&key))).boxed().shared();
        running.insert(key, load.clone());
        drop(running);
        host.spawn(load.clone().boxed());
        load
    }
}
