//! How Shoal shares a narrow link with one TCP flow, with a shallow and with a deep buffer.

use local::Counters;
use serde::{Deserialize, Serialize};
use terminal::output;
use tokio::time::sleep;

use super::download::Transfers;
use super::path::Path;
use super::tcp::{BBR, CUBIC};
use super::{LinkEffort, megabytes_per_second};
use crate::link_change::LinkChange;

const MEGABITS_PER_SECOND: u64 = 20;
const BUFFERS_MS: [u64; 2] = [20, 500];
/// Enough viewers that Shoal always has something to send.
const VIEWERS: usize = 4;

/// What one side got.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Share {
    /// The bytes of its IP packets that passed the bottleneck.
    pub(crate) megabytes_per_second: f64,
    /// Its packets that the full buffer dropped.
    pub(crate) loss_percent: f64,
    /// The mean queueing delay of its packets.
    pub(crate) queueing_ms: f64,
}

/// The results for one buffer and one competitor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Fairness {
    pub(crate) path: String,
    pub(crate) megabits_per_second: u64,
    pub(crate) buffer_ms: u64,
    /// The congestion control of the TCP flow; `None` if Shoal is alone.
    pub(crate) competitor: Option<String>,
    pub(crate) shoal: Share,
    pub(crate) tcp: Share,
    pub(crate) errors: u64,
}

pub(super) async fn measure(path: &Path<'_>, effort: &LinkEffort) -> anyhow::Result<Vec<Fairness>> {
    output::note(format!("fairness, {}, {MEGABITS_PER_SECOND} Mbit/s", path.name));
    let mut all = Vec::new();
    for buffer_ms in BUFFERS_MS {
        // Random loss alone would keep Cubic far below its share.
        let change = LinkChange {
            megabits_per_second: Some(MEGABITS_PER_SECOND),
            buffer_ms: Some(buffer_ms),
            loss_percent: Some(0.0),
        };
        for competitor in [None, Some(CUBIC), Some(BBR)] {
            path.wait_until_idle().await?;
            let found =
                path.with_link(change, compete(path, effort, buffer_ms, competitor)).await?;
            let tcp = competitor.map_or("alone".into(), |name| format!("{name} {}", found.tcp));
            output::note(format!("  buffer {buffer_ms} ms: Shoal {}; {tcp}", found.shoal));
            all.push(found);
        }
    }
    Ok(all)
}

async fn compete(
    path: &Path<'_>,
    effort: &LinkEffort,
    buffer_ms: u64,
    competitor: Option<&str>,
) -> anyhow::Result<Fairness> {
    let flow = competitor.map(|name| path.tcp.start(name, 1, u64::MAX)).transpose()?;
    let video = path.viewer.stream(VIEWERS);
    // Slow start is not measured.
    sleep(effort.duration / 4).await;
    let before = path.link().await?;
    sleep(effort.duration).await;
    let after = path.link().await?;
    let share = |counted: Counters| Share {
        megabytes_per_second: megabytes_per_second(counted.bytes, effort.duration),
        loss_percent: 100.0 * counted.dropped as f64
            / (counted.packets + counted.dropped).max(1) as f64,
        queueing_ms: counted.queued_micros as f64 / 1_000.0 / counted.packets.max(1) as f64,
    };
    Ok(Fairness {
        path: path.name.clone(),
        megabits_per_second: MEGABITS_PER_SECOND,
        buffer_ms,
        competitor: competitor.map(str::to_owned),
        shoal: share(after.udp.since(before.udp)),
        tcp: share(after.tcp.since(before.tcp)),
        errors: video.errors() + flow.as_ref().map_or(0, Transfers::errors),
    })
}

impl std::fmt::Display for Share {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Share { megabytes_per_second: rate, loss_percent: loss, queueing_ms: queueing } = self;
        write!(f, "{rate:.2} MB/s, loss {loss:.1} %, queueing {queueing:.0} ms")
    }
}
