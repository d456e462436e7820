//! The latency of misses at two healthy nodes, before and from 15 s after the third has become slow.
//!
//! Prints Markdown. The variable `SHOAL` may name another program. `docs/performance.md` has the
//! command.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use http::Method;
use local::client::{self, Call};
use local::{Bottleneck, LocalMesh, Origin, Shape, Spec};
use rustix::process::Signal;
use terminal::output::line;
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(60);
/// The misses of one phase, which lasts 15 s.
const MISSES: u32 = 300;
const PAUSE: Duration = Duration::from_millis(50);
const ORIGIN_DELAY: Duration = Duration::from_millis(20);
const MEGABIT: Bottleneck =
    Bottleneck { bytes_per_second: 125_000, buffer: Duration::from_millis(50) };

#[tokio::main]
async fn main() -> Result<()> {
    line("| the third node | p99 before | in the first 15 s | in the next 15 s | ratio |");
    line("|---|---|---|---|---|");
    measure("has 1 Mbit/s", Some(Shape { bottleneck: Some(MEGABIT), ..Shape::default() })).await?;
    measure("loses 30 % of its packets", Some(Shape { loss: 0.3, ..Shape::default() })).await?;
    measure("is stopped for 400 of 500 ms", None).await
}

/// Gives the third node a `link`, or else stops it again and again.
async fn measure(name: &str, link: Option<Shape>) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let origin = Origin::start().await?;
    origin.delay(ORIGIN_DELAY);
    let specs =
        ["node-1", "node-2", "node-3"].map(|it| Spec::new(it, "home", "edge,regional,shield"));
    let program = std::env::var("SHOAL").unwrap_or_else(|_| env!("CARGO_BIN_EXE_shoal").to_owned());
    let mesh = LocalMesh::start_wired(directory.path(), Path::new(&program), &specs, &[]).await?;
    let put = Call {
        method: Method::PUT,
        headers: &[("content-type", "application/json")],
        body: serde_json::to_vec(&origin.distribution("demo"))?.into(),
        ..Call::get("localhost", "/v1/distributions/demo?wait=applied")
    };
    ensure!(client::send(mesh.nodes[0].admin, put, TIMEOUT).await?.status.is_success());
    sleep(Duration::from_secs(5)).await;
    let before = p99_ms(&mesh, 0..MISSES, 0).await?;
    mesh.wires().burden(&specs[2].name, link.unwrap_or_default());
    let phases = async {
        tokio::try_join!(p99_ms(&mesh, 0..MISSES, 1), p99_ms(&mesh, MISSES..2 * MISSES, 1))
    };
    let (first, next) = tokio::select! {
        phases = phases => phases?,
        stalled = stall(&mesh), if link.is_none() => return stalled,
    };
    line(format!(
        "| {name} | {before:.0} ms | {first:.0} ms | {next:.0} ms | {:.1} |",
        next / before
    ));
    Ok(())
}

async fn stall(mesh: &LocalMesh) -> Result<()> {
    loop {
        for (signal, ms) in [(Signal::STOP, 400), (Signal::CONT, 100)] {
            mesh.nodes[2].signal(signal)?;
            sleep(Duration::from_millis(ms)).await;
        }
    }
}

/// Requests new objects of 64 KiB, each at the time of its number.
async fn p99_ms(mesh: &LocalMesh, numbers: std::ops::Range<u32>, round: u32) -> Result<f64> {
    let miss = async |number: u32| {
        sleep(PAUSE * number).await;
        let began = Instant::now();
        let target = format!("/{round}/{number}?bytes=65536");
        let edge = mesh.nodes[number as usize % 2].http;
        let answer = client::send(edge, Call::get("demo.example", &target), TIMEOUT).await?;
        ensure!(answer.status.is_success(), "{target}: {}", answer.status);
        Ok(began.elapsed())
    };
    let mut times = try_join_all(numbers.map(miss)).await?;
    times.sort();
    Ok(times[times.len() * 99 / 100].as_secs_f64() * 1e3)
}
