//! Planted faults: the first sentence of `shoal top` names each, and nothing else is said to be
//! wrong.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use http::Method;
use local::{Spec, client};
use model::Tier;
use rustix::process::Pid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, cast, command, get, name};
use crate::cluster::wall_clock::WallClock;

/// Figures are kept by the minute, and a slow minute is compared with a usual one.
const TIMEOUT: Duration = Duration::from_secs(150);
/// The delay between two regions, one way.
const FAR: Duration = Duration::from_millis(300);
const EVERY: Duration = Duration::from_millis(100);
/// Viewers of a node that cannot serve them all.
const CROWD: usize = 16;
/// Misses at each edge before the fault: enough that a few slow ones do not move the p95.
const BASELINE_REQUESTS: usize = 100;

/// Waits until `top` begins with `expect`, and nothing else is wrong.
async fn is_named(through: SocketAddr, expect: &str) -> Result<()> {
    let began = Instant::now();
    loop {
        let said = shoal_at(through, &["top"]).await?.well()?;
        let wrong = said.lines().take_while(|line| !line.is_empty());
        let wrong: Vec<_> = wrong.filter(|line| !line.starts_with("Last change")).collect();
        if matches!(wrong[..], [only] if only.starts_with(expect)) {
            return Ok(());
        }
        ensure!(began.elapsed() < TIMEOUT, "not {expect:?}, but {said}");
        tokio::time::sleep(EVERY * 5).await;
    }
}

/// Viewers of an edge, each of whom asks for something new all the time.
fn visit(door: SocketAddr, viewers: usize, pace: Duration, tasks: &mut JoinSet<()>) {
    for viewer in 0..viewers {
        tasks.spawn(async move {
            let mut clock = interval(pace);
            for at in 0..=u64::MAX {
                clock.tick().await;
                // What is slow or fails is what this is about.
                drop(get(door, &format!("/{door}/{viewer}/{at}")).await);
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_region_is_named() -> Result<()> {
    let Some(mut clock) = WallClock::new()? else { return Ok(()) };
    let mut specs = cast(&["mid-eu-1", "mid-us-1", "edge-eu-1", "edge-us-1"]);
    specs.iter_mut().for_each(|spec| spec.environment = clock.environment());
    let stage = Stage::wired(&specs, 1, "").await?;
    let mut site = stage.origin.distribution("demo");
    site["origins"][0]["shield"] = json!("eu");
    let through = stage.mesh.node(&name("edge-eu-1")).admin;
    let put = command(through, Method::PUT, "/v1/distributions/demo?wait=applied", &site).await?;
    ensure!(put.status.is_success(), "{}", client::problem(&put));
    for door in stage.doors() {
        for at in 0..BASELINE_REQUESTS {
            get(door, &format!("/{door}/baseline/{at}")).await?;
        }
    }
    let mut viewers = JoinSet::new();
    stage.doors().into_iter().for_each(|door| visit(door, 1, EVERY, &mut viewers));
    is_named(through, "Nothing is wrong.").await?;

    // In the next minute it is known how long responses usually take.
    clock.advance_to_next_minute()?;
    let (eu, us) = stage
        .mesh
        .nodes
        .iter()
        .partition::<Vec<_>, _>(|node| node.spec.region == "eu".parse().expect("a region"));
    for (one, other) in eu.iter().flat_map(|one| us.iter().map(move |other| (one, other))) {
        let (one, other) = (&one.spec.name, &other.spec.name);
        stage.mesh.wires().delay(one, other, FAR);
        stage.mesh.wires().delay(other, one, FAR);
    }
    is_named(through, "Responses are slow in us since ").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_overloaded_node_is_named() -> Result<()> {
    let stage = Stage::serving(&cast(&["mid-eu-1", "edge-eu-1", "edge-eu-2"]), 1).await?;
    let busy = stage.mesh.edges()[0];
    ensure!(busy.spec.tiers.contains(Tier::Edge));
    let id = busy.id().context("it runs")?;
    let first = sched_getaffinity(None)?;
    let first = (0..CpuSet::MAX_CPU).find(|cpu| first.is_set(*cpu)).context("no processor")?;
    let mut one = CpuSet::new();
    one.set(first);
    for thread in std::fs::read_dir(format!("/proc/{id}/task"))? {
        let thread: i32 = thread?.file_name().to_string_lossy().parse()?;
        sched_setaffinity(Pid::from_raw(thread), &one)?;
    }
    let mut viewers = JoinSet::new();
    visit(busy.http, CROWD, Duration::from_millis(1), &mut viewers);
    let through = stage.mesh.node(&name("edge-eu-2")).admin;
    is_named(through, &format!("{} is overloaded since ", busy.spec.name)).await?;
    drop(viewers);
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusals_a_missing_countries_file_and_a_failing_order_are_named() -> Result<()> {
    let stage = Stage::set(&[Spec::new("all-eu-1", "eu", "edge,regional,shield")], 1).await?;
    let (door, through) = (stage.anyone()?.http, stage.anyone()?.admin);
    let first = shoal_at(through, &["top"]).await?.well()?;
    ensure!(!first.contains("does not answer"), "{first}");
    let publish = async |key: &str, value| {
        let mut site = stage.origin.distribution("demo");
        (site["aliases"], site[key]) = (json!(["shop.example"]), value);
        let put =
            command(through, Method::PUT, "/v1/distributions/demo?wait=applied", &site).await?;
        ensure!(put.status.is_success(), "{}", client::problem(&put));
        Ok(())
    };

    publish("geo_restriction", json!({ "type": "blacklist", "locations": ["CH"] })).await?;
    is_named(through, "Viewers of demo have no country on all-eu-1").await?;
    publish("viewer_certificate", json!({ "certificate": "auto" })).await?;
    is_named(through, "The certificate order for shop.example fails: ").await?;
    publish("merge_slashes", json!(false)).await?;
    for _ in 0..30 {
        get(door, "/").await?;
    }
    is_named(through, "Shoal refused 30 of the last 30 requests: 421 unknown-host").await?;
    stage.end().await
}
