//! How many requests each tier answers: 100,000 objects, requested by Zipf's law with exponent 0.9
//! through three edges. An edge has memory for a tenth of them, a region's regional node for 80 %,
//! and the shield for all.
//!
//! Budget: edges and regionals answer 95 % of all requests, and with the shield 99 % are answered
//! before the origin.
//!
//! `cargo bench -p shoal --bench tiers`; it takes about five minutes.

#[path = "objects.rs"]
mod objects;
#[path = "zipf.rs"]
mod zipf;

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use local::client::{self, Call};
use local::cost::resident;
use local::{LocalMesh, Spec};
use terminal::output::line;
use tokio::time::sleep;

use objects::{Mix, ask, fill, origin, put};
use zipf::zipf;

const DEADLINE: Duration = Duration::from_secs(20);
const OBJECTS: Mix = Mix::of("1 KiB", 100_000, 1_024);
/// Requests at each edge until its region is warm: the rarest of the objects that fit are then
/// requested once in so many.
const WARM: usize = 600_000;
/// Requests at each edge that are counted.
const REQUESTS: usize = 100_000;
/// MiB of memory that the cache needs for one percent of the objects.
const PERCENT_MIB: f64 = 2.65;

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let origin = origin().await?;
    let node = |name: &str, tier: &str, percent: f64| {
        let region = name.rsplit('-').next().unwrap_or_default();
        let memory = (percent * PERCENT_MIB).ceil();
        Spec::new(name, region, tier).with(&format!("--memory-mib={memory}"))
    };
    let specs = [
        node("shield-eu", "shield", 120.0),
        node("regional-eu", "regional", 80.0),
        node("regional-us", "regional", 80.0),
        node("regional-ap", "regional", 80.0),
        node("edge-eu", "edge", 10.0),
        node("edge-us", "edge", 10.0),
        node("edge-ap", "edge", 10.0),
    ];
    let program = Path::new(env!("CARGO_BIN_EXE_shoal"));
    let mesh = LocalMesh::start(directory.path(), program, &specs, &[]).await?;
    let shield = mesh.nodes[0].admin;
    put(origin, shield).await?;
    sleep(Duration::from_secs(2)).await;
    let edges: Vec<SocketAddr> = mesh.edges().iter().map(|edge| edge.http).collect();
    try_join_all(edges.iter().map(|edge| fill(*edge, OBJECTS))).await?;
    let numbers: Vec<usize> =
        zipf(OBJECTS.objects as u64, 0.9, WARM + REQUESTS).map(|number| number as usize).collect();
    let (first, then) = numbers.split_at(WARM);
    let visits = |numbers: &[usize]| {
        try_join_all(edges.iter().map(|edge| ask(*edge, OBJECTS, numbers.to_vec())))
    };
    visits(first).await?;
    let before = at_shield(shield).await?;
    visits(then).await?;
    let after = at_shield(shield).await?;
    let all = (edges.len() * REQUESTS) as f64;
    let share = |place: usize| 100.0 - (after[place] - before[place]) / all * 100.0;
    let edge = resident(mesh.edges()[0].id().context("the edge runs")?)?;
    line(format!("{all} requests for {}; an edge has {edge:.0} MiB", OBJECTS.name));
    line(format!("edges and regionals answer {:.1} %", share(0)));
    line(format!("{:.2} % are answered before the origin", share(1)));
    Ok(())
}

/// Requests that the shield got, and those that it could not answer from its cache.
async fn at_shield(admin: SocketAddr) -> Result<[f64; 2]> {
    let answer = client::send(admin, Call::get("localhost", "/metrics"), DEADLINE).await?;
    let text = String::from_utf8_lossy(&answer.body).into_owned();
    let counted = text.lines().filter(|line| line.contains("_requests_total{tier=\"shield\""));
    let mut sums = [0.0; 2];
    for line in counted {
        let count: f64 = line.rsplit(' ').next().context("no number")?.parse()?;
        sums[0] += count;
        sums[1] += if line.contains("\"hit\"") { 0.0 } else { count };
    }
    Ok(sums)
}
