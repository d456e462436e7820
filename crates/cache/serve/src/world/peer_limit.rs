//! Limits the requests that wait for one peer. Each takes a stream of the connection to it, and
//! those for a hanging origin must leave streams for other sites.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::limits::LINKS_MAX;
use model::limits::origins::{ORIGIN_QUEUE, PEER_WAITERS_MAX};
use model::{DistributionName, NodeName};
use parking_lot::Mutex;
use ports::Host;

use crate::quota::{Quota, QuotaPermit};

/// How often a request beyond the limit tries again within [`ORIGIN_QUEUE`].
const ATTEMPTS: u32 = 16;

/// The requests that wait for the head of a response, by peer.
#[derive(Default)]
pub(crate) struct PeerLimits(Mutex<BTreeMap<NodeName, Arc<Quota>>>);

impl PeerLimits {
    /// Waits until a request for `site` may be sent to `peer`; `None` if that takes too long.
    pub(crate) async fn permit(
        &self,
        host: &dyn Host,
        peer: &NodeName,
        site: &DistributionName,
    ) -> Option<QuotaPermit> {
        let quota = self.quota(peer);
        for _ in 0..ATTEMPTS {
            if let Some(permit) = quota.permit(site) {
                return Some(permit);
            }
            host.sleep(ORIGIN_QUEUE / ATTEMPTS).await;
        }
        None
    }

    fn quota(&self, peer: &NodeName) -> Arc<Quota> {
        let mut all = self.0.lock();
        if all.len() >= LINKS_MAX {
            all.retain(|_, quota| Arc::strong_count(quota) > 1);
        }
        all.entry(peer.clone()).or_insert_with(|| Arc::new(Quota::new(PEER_WAITERS_MAX))).clone()
    }
}
