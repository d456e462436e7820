//! Reports of load, by which the nodes that fetch from an origin share one adaptive limit.
//!
//! They go to one of the origin's shields, and only while responses are slow. No fill waits for one.
//! A node whose report is not answered goes on with its last share.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use flow::adaptive::{Load, REPORT_INTERVAL, Share};
use futures_util::FutureExt;
use model::{CacheKey, Distribution, NodeName, Origin};
use ports::{Host, Peers};
use wire::origins::{OriginAddress, ReportLoad};

use crate::origin::shields;
use crate::world::World;
use crate::world::health::adaptive::KindLimit;

/// A load that has not changed is reported once in so many intervals.
const UNCHANGED_INTERVALS: u32 = 5;

/// Takes a node's `report`. Returns the response to it.
pub fn receive_load(world: &World, report: ReportLoad) -> Option<Option<u32>> {
    let ReportLoad { node, origin: address, is_pages, clock_ms, pending, waiting, .. } = report;
    let state = world.ledger.state();
    let origin = address.find_in(state.distribution_in(&address.site, address.version)?)?;
    world.members.mesh().view.seat_of(&node)?;
    let health = world.health.of(&address.site, origin, address.tls);
    let (oldest_ms, ended_ms) = (report.oldest_ms, report.ended_ms);
    let load = Load { clock_ms, pending, waiting, oldest_ms, ended_ms };
    let share = health.adaptive.of(is_pages).mesh.lock().report(world.host.now(), &node, &load)?;
    Some(match share {
        Share::NoLimit => None,
        Share::Of(share) => Some(share),
    })
}

/// Starts the task that reports the load under `limit`, unless it runs. A fill is about to begin.
pub(super) fn keep_reporting(
    world: &World,
    site: &Distribution,
    (origin, tls): (&Origin, bool),
    is_pages: bool,
    limit: &Arc<KindLimit>,
) {
    let has_peers = || world.members.mesh().view.members().len() > 1;
    if limit.is_reported.load(Ordering::Relaxed) || !has_peers() {
        return;
    }
    let key = CacheKey::of(&[origin.server().as_bytes()]);
    let Some(owner) = shields::owners(world, origin, &key).into_iter().next() else { return };
    if limit.is_reported.swap(true, Ordering::Relaxed) {
        return;
    }
    let reporter = Reporter {
        host: world.host.clone(),
        peers: world.peers.clone(),
        node: world.name.clone(),
        owner,
        origin: OriginAddress::of(site, origin, tls),
        is_pages,
        limit: limit.clone(),
    };
    world.host.spawn(reporter.run().boxed());
}

struct Reporter {
    host: Arc<dyn Host>,
    peers: Arc<dyn Peers>,
    node: NodeName,
    owner: NodeName,
    origin: OriginAddress,
    is_pages: bool,
    limit: Arc<KindLimit>,
}

impl Reporter {
    /// Ends when nothing is left to report, or the owner does not answer.
    async fn run(self) {
        let mut last_counts = [0, 0];
        for round in 1_u32.. {
            self.host.tick(REPORT_INTERVAL).await;
            let load = self.limit.queue.take_load(self.host.now());
            let is_idle = load.is_none();
            let load = load.unwrap_or_default();
            let counts = [load.pending, load.waiting];
            let has_changed = counts != last_counts || !load.ended_ms.is_empty();
            let is_repeated = !is_idle && round.is_multiple_of(UNCHANGED_INTERVALS);
            let has_failed = (has_changed || is_repeated) && self.send(load).await.is_none();
            if has_failed || is_idle {
                break;
            }
            last_counts = counts;
        }
        self.limit.is_reported.store(false, Ordering::Relaxed);
    }

    async fn send(&self, load: Load) -> Option<()> {
        let Load { clock_ms, pending, waiting, oldest_ms, ended_ms } = load;
        let report = ReportLoad {
            node: self.node.clone(),
            origin: self.origin.clone(),
            is_pages: self.is_pages,
            clock_ms,
            pending,
            waiting,
            oldest_ms,
            ended_ms,
        };
        let share = self.peers.query(&self.owner, &report).await?;
        self.limit
            .queue
            .set_share(&self.host, share.map(|it| it.map_or(Share::NoLimit, Share::Of)));
        Some(())
    }
}
