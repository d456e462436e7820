//! The path of cold content: from the shields of one region over one link to the farthest edge.
//!
//! Each path has a distribution that only uses those shields, so that content and the TCP flows
//! beside it cross the same link.

use std::time::Duration;

use anyhow::Context;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::download::Viewer;
use super::tcp::Flows;
use crate::control::{Ask, LinkState};
use crate::daemon::distribution;
use crate::dialer::Dialer;
use crate::fault::Fault;
use crate::link_change::LinkChange;
use crate::measure::Bench;
use crate::scene::{Place, Scene};

/// A link is idle if it carries fewer bytes than this in `IDLE_WINDOW`; gossip needs far less.
const IDLE_BYTES_MAX: u64 = 30_000;
const IDLE_WINDOW: Duration = Duration::from_millis(700);
/// The longest wait for fetches that continue after their viewers have left.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// One path, with a viewer at its end.
pub(super) struct Path<'a> {
    pub(super) bench: &'a Bench,
    /// Such as `eu to ap, RTT 160 ms`.
    pub(super) name: String,
    from: &'a str,
    pub(super) edge: &'a Place,
    pub(super) viewer: Viewer,
    pub(super) tcp: Flows,
}

/// The regions with shields that have an edge elsewhere; that of the first origin comes first.
pub(super) fn ends(scene: &Scene) -> Vec<&str> {
    let shields = scene.nodes.iter().filter(|place| place.tiers.contains("shield"));
    let mut regions: Vec<&str> = shields.map(|place| place.region.as_str()).collect();
    let first = scene.origins.first().map(|origin| origin.region.as_str());
    regions.sort_by_key(|region| (Some(*region) != first, *region));
    regions.dedup();
    regions.retain(|region| scene.edges().any(|edge| edge.region != *region));
    regions
}

impl<'a> Path<'a> {
    /// The paths from each region with shields.
    pub(super) async fn all(bench: &'a Bench) -> anyhow::Result<Vec<Path<'a>>> {
        let mut paths = Vec::new();
        for from in ends(&bench.scene) {
            paths.push(Path::publish(bench, from).await?);
        }
        Ok(paths)
    }

    async fn publish(bench: &'a Bench, from: &'a str) -> anyhow::Result<Path<'a>> {
        let scene = &bench.scene;
        let links: Vec<LinkState> = bench.control.ask(&Ask::Links).await?;
        let edges = links.iter().filter(|link| link.from == from).filter_map(|link| {
            Some((link.delay, scene.edges().find(|edge| edge.region == link.to)?))
        });
        let (delay, edge) = edges.max_by_key(|(delay, _)| *delay).context("no far edge")?;
        let origin = scene.origins.iter().position(|origin| origin.region == from).unwrap_or(0);
        let name = format!("from-{from}");
        let host = format!("{name}.testbed.example");
        let mut body = distribution(scene);
        body["name"] = json!(name);
        body["aliases"] = json!([host]);
        body["origins"][origin]["shield"] = json!(from);
        body["default_cache_behavior"]["target_origin_id"] = json!(scene.origins[origin].name);
        bench.operator.publish(edge, &name, &body).await?;
        Ok(Path {
            bench,
            name: format!("{from} to {}, RTT {} ms", edge.region, 2 * delay.as_millis()),
            from,
            edge,
            viewer: Viewer { dialer: Dialer::on_node(scene, edge)?, edge: edge.http, host },
            tcp: Flows {
                sender: Dialer::in_region(scene, from)?,
                receiver: Dialer::in_region(scene, &edge.region)?,
            },
        })
    }

    /// The counters of the link in the direction of the content.
    pub(super) async fn link(&self) -> anyhow::Result<LinkState> {
        let links: Vec<LinkState> = self.bench.control.ask(&Ask::Links).await?;
        let is_ours = |link: &LinkState| link.from == self.from && link.to == self.edge.region;
        links.into_iter().find(is_ours).context("the link is gone")
    }

    /// Changes the link while `work` runs.
    pub(super) async fn with_link<T>(
        &self,
        change: LinkChange,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let whom = [self.from, &self.edge.region].map(|region| format!("region:{region}"));
        let id = self.bench.control.inject(Fault::Link { change }, whom.into(), None).await?;
        let outcome = work.await;
        self.bench.control.heal(Some(id)).await?;
        outcome
    }

    /// Waits until earlier transfers have ended.
    pub(super) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        let began = Instant::now();
        let bytes = |link: LinkState| link.tcp.bytes + link.udp.bytes;
        while began.elapsed() < IDLE_TIMEOUT {
            let before = bytes(self.link().await?);
            sleep(IDLE_WINDOW).await;
            if bytes(self.link().await?) - before < IDLE_BYTES_MAX {
                return Ok(());
            }
        }
        terminal::output::note(format!(
            "  {}: the link is still busy, measuring anyway",
            self.name
        ));
        Ok(())
    }
}
