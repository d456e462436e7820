//! Collects the RTTs of this node's connections for gossip, from which `status` has them.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use follow::Replica;
use machine::Machine;
use model::NodeName;
use placement::regions;
use transport::Links;
use wire::regions::{PeerRtt, RTTS_MAX};

const INTERVAL: Duration = Duration::from_secs(2);

/// Keeps `published` up to date, for as long as the node runs.
pub(crate) async fn collect(
    links: Links,
    replica: Arc<Replica>,
    me: NodeName,
    published: Arc<ArcSwap<Vec<PeerRtt>>>,
) {
    loop {
        Machine.tick(INTERVAL).await;
        let state = replica.state();
        let Some(own) = state.member(&me) else { continue };
        let rtts = links.rtts().into_iter().filter(|(name, _)| *name != me);
        let peers = rtts.filter_map(|(name, rtt)| Some((state.member(&name)?, rtt))).collect();
        let relevant = regions::by_relevance(&own.region, peers).into_iter().take(RTTS_MAX);
        let rtts = relevant.map(|(peer, rtt)| PeerRtt { peer: PeerRtt::hash(&peer.name), rtt });
        published.store(Arc::new(rtts.collect()));
    }
}
