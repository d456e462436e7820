//! Checks the credentials of viewers. Passwords are hashed off the threads that serve, one at a
//! time for each distribution, so that guesses at one site delay no other by more than one hash.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::thread::available_parallelism;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::DistributionName;
use model::limits::rules::PASSWORD_CHECKS_MAX;
use model::rule::{JwtAlgorithm, PasswordHash};
use offload::spawn_blocking;
use parking_lot::Mutex;
use policy::rules::jwt::Token;
use ports::JwtKey;
use tokio::sync::Semaphore;

pub(crate) struct Authenticator {
    /// Half of the CPUs.
    threads: Arc<Semaphore>,
    /// The queue of each distribution that has one; its references are the requests in it.
    queues: Mutex<HashMap<DistributionName, Weak<Semaphore>>>,
}

impl Default for Authenticator {
    fn default() -> Authenticator {
        let threads = available_parallelism().map_or(1, |cpus| cpus.get().div_ceil(2));
        Authenticator { threads: Arc::new(Semaphore::new(threads)), queues: Mutex::default() }
    }
}

impl Authenticator {
    fn queue(&self, site: &DistributionName) -> Option<Arc<Semaphore>> {
        let mut queues = self.queues.lock();
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue =
            queues.get(site).and_then(Weak::upgrade).unwrap_or_else(|| Semaphore::new(1).into());
        queues.insert(site.clone(), Arc::downgrade(&queue));
        (Arc::strong_count(&queue) <= PASSWORD_CHECKS_MAX).then_some(queue)
    }
}

impl ports::Authenticator for Authenticator {
    fn check_password(
        &self,
        site: &DistributionName,
        hash: PasswordHash,
        password: Vec<u8>,
    ) -> BoxFuture<'static, Option<bool>> {
        let (queue, threads) = (self.queue(site), self.threads.clone());
        async move {
            let permits = (queue?.acquire_owned().await.ok()?, threads.acquire_owned().await.ok()?);
            // The permits are held even if the viewer leaves.
            let check = move || (keys::password::matches(&hash, &password), permits).0;
            spawn_blocking(check).await.ok()
        }
        .boxed()
    }

    fn log_key_error(&self, error: &wire::traffic::KeyError) {
        let wire::traffic::KeyError { site, url, cause } = error;
        tracing::warn!(%site, %url, %cause, "cannot fetch the keys for a jwt rule");
    }

    fn is_signed(&self, token: &Token, algorithm: JwtAlgorithm, key: JwtKey<'_>) -> bool {
        keys::jwt::is_signed(token, algorithm, key)
    }
}
