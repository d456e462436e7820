//! The latency of small misses, first bytes and purges while a link is full of video.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::join_all;
use manage::view::InvalidationRequest;
use model::Level;
use serde::{Deserialize, Serialize};
use terminal::output;
use tokio::time::{Instant, sleep};

use super::download::{SEGMENT_BYTES, cold_target};
use super::path::Path;
use super::{LinkEffort, median, megabytes_per_second, milliseconds};
use crate::daemon::DISTRIBUTION;
use crate::link_change::LinkChange;
use crate::topology::BYTES_PER_MEGABIT;

const MEGABITS_PER_SECOND: u64 = 40;
const BUFFERS_MS: [u64; 2] = [100, 1_000];
/// The viewers that fill the link, and the time that they get for it.
const VIEWERS: usize = 8;
const RAMP_UP: Duration = Duration::from_secs(4);
/// The number of large misses; each adds to the load.
const LARGE_MISSES: usize = 5;
const STATUS_EVERY: Duration = Duration::from_millis(500);

/// Medians in milliseconds.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Latencies {
    pub(crate) small_miss_ms: f64,
    pub(crate) first_byte_ms: f64,
    pub(crate) purge_ms: f64,
}

/// The results for one size of the buffer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Saturation {
    pub(crate) path: String,
    pub(crate) megabits_per_second: u64,
    pub(crate) buffer_ms: u64,
    /// The share of the bandwidth that was used.
    pub(crate) utilization: f64,
    pub(crate) idle: Latencies,
    pub(crate) full: Latencies,
    /// The nodes that some node took for dead.
    pub(crate) taken_for_dead: BTreeSet<String>,
    pub(crate) errors: u64,
}

pub(super) async fn measure(
    path: &Path<'_>,
    effort: &LinkEffort,
) -> anyhow::Result<Vec<Saturation>> {
    output::note(format!("saturation, {}, {MEGABITS_PER_SECOND} Mbit/s", path.name));
    let narrow =
        LinkChange { megabits_per_second: Some(MEGABITS_PER_SECOND), ..LinkChange::default() };
    path.wait_until_idle().await?;
    let idle = path.with_link(narrow, latencies(path, effort.repeats, Load::Idle)).await?;
    output::note(format!("  idle: {idle}"));
    let mut all = Vec::new();
    for buffer_ms in BUFFERS_MS {
        let change = LinkChange { buffer_ms: Some(buffer_ms), ..narrow };
        let found = path.with_link(change, saturate(path, effort, buffer_ms, idle)).await?;
        let Saturation { utilization, full, taken_for_dead, errors, .. } = &found;
        output::note(format!(
            "  buffer {buffer_ms} ms, {:.0} % used: {full}, {} taken for dead, {errors} errors",
            100.0 * utilization,
            taken_for_dead.len()
        ));
        all.push(found);
        path.wait_until_idle().await?;
    }
    Ok(all)
}

async fn saturate(
    path: &Path<'_>,
    effort: &LinkEffort,
    buffer_ms: u64,
    idle: Latencies,
) -> anyhow::Result<Saturation> {
    let video = path.viewer.stream(VIEWERS);
    let mut taken_for_dead = BTreeSet::new();
    let measured = async {
        sleep(RAMP_UP).await;
        let (began, before) = (Instant::now(), path.link().await?.udp);
        let full = latencies(path, effort.repeats, Load::Full).await?;
        let bytes = path.link().await?.udp.since(before).bytes;
        anyhow::Ok((full, megabytes_per_second(bytes, began.elapsed())))
    };
    let (full, used) = tokio::select! {
        measured = measured => measured?,
        never = watch_liveness(path, &mut taken_for_dead) => match never {},
    };
    Ok(Saturation {
        path: path.name.clone(),
        megabits_per_second: MEGABITS_PER_SECOND,
        buffer_ms,
        utilization: used * 1e6 / (MEGABITS_PER_SECOND * BYTES_PER_MEGABIT) as f64,
        idle,
        full,
        taken_for_dead,
        errors: video.errors(),
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    Idle,
    Full,
}

async fn latencies(path: &Path<'_>, repeats: usize, load: Load) -> anyhow::Result<Latencies> {
    let (mut small, mut first, mut purges) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..repeats {
        small.push(milliseconds(path.viewer.small_miss().await?));
        purges.push(milliseconds(purge(path).await?));
    }
    for _ in 0..LARGE_MISSES.min(repeats) {
        first
            .push(milliseconds(path.viewer.time_to_first_byte(&cold_target(SEGMENT_BYTES)).await?));
        if load == Load::Idle {
            path.wait_until_idle().await?;
        }
    }
    Ok(Latencies {
        small_miss_ms: median(small),
        first_byte_ms: median(first),
        purge_ms: median(purges),
    })
}

/// The time until a purge that is sent to the far edge is fenced.
async fn purge(path: &Path<'_>) -> anyhow::Result<Duration> {
    let request = InvalidationRequest {
        distribution: Some(DISTRIBUTION.into()),
        paths: vec!["/purged".into()],
        wait: Some(Level::Fenced),
        ..InvalidationRequest::default()
    };
    let began = Instant::now();
    let receipt = path.bench.operator.purge(path.edge, &request).await?;
    ensure!(receipt.level == Level::Fenced, "a purge is only {}", receipt.level);
    Ok(began.elapsed())
}

/// Collects the nodes that are dead in the status of any node.
async fn watch_liveness(path: &Path<'_>, dead: &mut BTreeSet<String>) -> std::convert::Infallible {
    let bench = path.bench;
    loop {
        let asked = bench.scene.nodes.iter().map(|place| bench.operator.status(place));
        let nodes = join_all(asked).await.into_iter().flatten().flat_map(|status| status.nodes);
        dead.extend(nodes.filter(|node| !node.alive).map(|node| node.name));
        sleep(STATUS_EVERY).await;
    }
}

impl std::fmt::Display for Latencies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Latencies { small_miss_ms: small, first_byte_ms: first, purge_ms: purge } = self;
        write!(f, "p50 small miss {small:.0} ms, first byte {first:.0} ms, purge {purge:.0} ms")
    }
}
