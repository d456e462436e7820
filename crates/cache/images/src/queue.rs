//! A queue for workers in which sites take turns.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use model::DistributionName;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Only the first job of each site waits for a worker. The others wait behind that one.
pub(crate) struct FairQueue {
    workers: Semaphore,
    sites: Mutex<BTreeMap<DistributionName, Arc<Semaphore>>>,
}

impl FairQueue {
    pub(crate) fn new(workers: usize) -> FairQueue {
        FairQueue { workers: Semaphore::new(workers), sites: Mutex::default() }
    }

    pub(crate) async fn acquire(&self, site: &DistributionName) -> SemaphorePermit<'_> {
        let own = {
            let mut sites = self.sites.lock().unwrap_or_else(PoisonError::into_inner);
            sites.retain(|_, it| Arc::strong_count(it) > 1);
            sites.entry(site.clone()).or_insert_with(|| Arc::new(Semaphore::new(1))).clone()
        };
        let _first = own.acquire().await;
        self.workers.acquire().await.expect("it is never closed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn site_does_not_wait_for_the_backlog_of_another() {
        let queue = FairQueue::new(1);
        let order = Mutex::new(String::new());
        let job = async |site: &str| {
            let _worker = queue.acquire(&site.parse().unwrap()).await;
            order.lock().unwrap().push_str(site);
            tokio::task::yield_now().await;
        };
        futures_util::future::join_all(["a", "a", "a", "a", "a", "b", "b"].map(job)).await;
        assert_eq!(*order.lock().unwrap(), "aababaa");
    }
}
