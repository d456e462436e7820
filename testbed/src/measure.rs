//! Measurements of a running mesh, made from outside by viewers and operators.

mod failover;
pub(crate) mod links;
mod propagation;
mod traffic;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use terminal::output;
use tokio::time::{Instant, sleep_until};

use crate::control::Control;
use crate::daemon::HOSTS;
use crate::load::{Load, Profile, ViewerLink};
use crate::operator::Operator;
use crate::scene::Scene;

pub(crate) use failover::Failover;
pub(crate) use propagation::Propagation;
pub(crate) use traffic::Traffic;

/// A part of the report that can be measured alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Section {
    /// Idle traffic, purges, hit ratios and failover.
    Mesh,
    /// Cold content to the farthest region, beside TCP.
    Throughput,
    /// Small misses and purges while a link is full.
    Saturation,
    /// Shoal beside a TCP flow on a narrow link.
    Fairness,
    /// A second of outage, and 5 % loss.
    Outage,
    /// A cached download over a mobile link.
    Mobile,
    /// Video players from cold caches, with a premiere, node failures and a purge.
    Launch,
}

/// How much to measure.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Effort {
    /// The number of purges for each scope, and of configuration changes.
    pub(crate) repeats: usize,
    /// Requests per second of the load.
    pub(crate) rate: f64,
    /// The duration of the load, and of the traffic measurement.
    pub(crate) load: Duration,
}

/// All measurements of one mesh.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Measurements {
    pub(crate) topology: String,
    pub(crate) backend: String,
    pub(crate) nodes: usize,
    pub(crate) processors: usize,
    pub(crate) build: String,
    pub(crate) propagation: Vec<Propagation>,
    pub(crate) failover: Vec<Failover>,
    pub(crate) load: Value,
    pub(crate) origin_requests: u64,
    pub(crate) traffic: Traffic,
}

/// What all measurements need.
pub(crate) struct Bench {
    pub(crate) scene: Scene,
    pub(crate) control: Control,
    pub(crate) operator: Operator,
}

impl Bench {
    pub(crate) async fn open(scene: &Scene) -> anyhow::Result<Bench> {
        let control = Control::open(scene).await?;
        Ok(Bench { scene: scene.clone(), control, operator: Operator::of(scene)? })
    }
}

/// The profile of this program.
pub(crate) const BUILD: &str = if cfg!(debug_assertions) { "debug" } else { "release" };

/// About how long all measurements of this mesh take.
pub(crate) fn expected(scene: &Scene, effort: Effort) -> Duration {
    effort.load.max(scene.lease() * 2)
        + propagation::expected(scene, effort.repeats)
        + effort.load
        + failover::expected(scene)
}

/// Runs all measurements.
pub(crate) async fn take(scene: &Scene, effort: Effort) -> anyhow::Result<Measurements> {
    let settled = Instant::now() + scene.lease() * 2;
    let bench = Bench::open(scene).await?;
    crate::chaos::catalogue::arrange(&bench.control).await?;
    output::note("measuring the traffic of idle nodes");
    let traffic = traffic::watch(&bench, effort.load).await?;
    // A new leader cannot fence purges early, since its predecessor may have granted leases.
    sleep_until(settled).await;
    let propagation = propagation::measure(&bench, effort.repeats).await?;
    output::note("measuring which tiers answer");
    let before: u64 = bench.control.ask(&crate::control::Ask::OriginRequests).await?;
    let load = Load {
        profile: Profile::Zipf,
        rate: effort.rate,
        last: effort.load,
        viewers: 16,
        objects: 2_000,
        bytes: 4_096,
        seed: 7,
        link: ViewerLink::Direct,
    };
    let tally = load.run(scene, HOSTS[0]).await?;
    let after: u64 = bench.control.ask(&crate::control::Ask::OriginRequests).await?;
    let failover = failover::measure(&bench).await?;
    Ok(Measurements {
        topology: scene.topology.clone(),
        backend: scene.backend.to_string(),
        nodes: scene.nodes.len(),
        processors: std::thread::available_parallelism().map_or(1, usize::from),
        build: BUILD.into(),
        propagation,
        failover,
        load: tally.to_json(),
        origin_requests: after - before,
        traffic,
    })
}
