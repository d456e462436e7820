//! Downloads and small misses over a link that is down for a second, or loses many packets.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use terminal::output;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::download::Transfers;
use super::path::Path;
use super::tcp::BBR;
use super::{LinkEffort, median, megabytes_per_second, milliseconds};
use crate::link_change::LinkChange;

/// The bandwidth, which keeps CPU from limiting either side.
const MEGABITS_PER_SECOND: u64 = 40;
const VIEWERS: usize = 4;
const MISS_EVERY: Duration = Duration::from_millis(100);
const OUTAGE: Duration = Duration::from_secs(1);
const LOSS_PERCENT: f64 = 5.0;

/// The results for one fault.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Outage {
    pub(crate) path: String,
    pub(crate) megabits_per_second: u64,
    pub(crate) fault: String,
    /// MB/s.
    pub(crate) shoal: f64,
    pub(crate) tcp_bbr: f64,
    pub(crate) small_misses: usize,
    pub(crate) small_miss_p50_ms: f64,
    pub(crate) small_miss_max_ms: f64,
    /// Failed downloads and small misses.
    pub(crate) errors: u64,
}

/// Packet loss that begins after a quarter of a case.
#[derive(Clone, Copy)]
struct Loss {
    percent: f64,
    lasts: Duration,
}

pub(super) async fn measure(path: &Path<'_>, effort: &LinkEffort) -> anyhow::Result<Vec<Outage>> {
    output::note(format!("outage and loss, {}, {MEGABITS_PER_SECOND} Mbit/s", path.name));
    let narrow =
        LinkChange { megabits_per_second: Some(MEGABITS_PER_SECOND), ..LinkChange::default() };
    let mut all = Vec::new();
    for (fault, loss) in [
        (format!("outage of {} s", OUTAGE.as_secs()), Loss { percent: 100.0, lasts: OUTAGE }),
        (
            format!("loss of {LOSS_PERCENT} %"),
            Loss { percent: LOSS_PERCENT, lasts: effort.duration * 3 / 4 },
        ),
    ] {
        let found = path.with_link(narrow, compare(path, effort.duration, fault, loss)).await?;
        let Outage { fault, shoal, tcp_bbr, small_miss_p50_ms: p50, errors, .. } = &found;
        output::note(format!(
            "  {fault}: Shoal {shoal:.2} MB/s, TCP with BBR {tcp_bbr:.2} MB/s, small miss p50 \
             {p50:.0} ms, max {:.0} ms, {errors} errors",
            found.small_miss_max_ms
        ));
        all.push(found);
    }
    Ok(all)
}

async fn compare(
    path: &Path<'_>,
    duration: Duration,
    fault: String,
    loss: Loss,
) -> anyhow::Result<Outage> {
    path.wait_until_idle().await?;
    let tcp_bbr = disturb(path, &path.tcp.start(BBR, 1, u64::MAX)?, duration, loss).await?;
    path.wait_until_idle().await?;
    let video = path.viewer.stream(VIEWERS);
    let (shoal, misses) =
        tokio::join!(disturb(path, &video, duration, loss), small_misses(path, duration));
    let times: Vec<f64> = misses.iter().flatten().copied().map(milliseconds).collect();
    for error in misses.iter().filter_map(|miss| miss.as_ref().err()) {
        output::note(format!("  a small miss failed: {error:#}"));
    }
    Ok(Outage {
        path: path.name.clone(),
        megabits_per_second: MEGABITS_PER_SECOND,
        fault,
        shoal: shoal?,
        tcp_bbr,
        small_misses: misses.len(),
        errors: video.errors() + (misses.len() - times.len()) as u64,
        small_miss_max_ms: times.iter().copied().fold(0.0, f64::max),
        small_miss_p50_ms: median(times),
    })
}

/// The MB/s of `transfers` from the beginning of `loss` until the end of the case.
async fn disturb(
    path: &Path<'_>,
    transfers: &Transfers,
    duration: Duration,
    loss: Loss,
) -> anyhow::Result<f64> {
    sleep(duration / 4).await;
    let (began, before) = (Instant::now(), transfers.bytes());
    let change = LinkChange { loss_percent: Some(loss.percent), ..LinkChange::default() };
    let wait = async {
        sleep(loss.lasts).await;
        Ok(())
    };
    path.with_link(change, wait).await?;
    sleep((duration * 3 / 4).saturating_sub(loss.lasts)).await;
    Ok(megabytes_per_second(transfers.bytes() - before, began.elapsed()))
}

/// Sends small misses at a fixed rate, and waits for all of them.
async fn small_misses(path: &Path<'_>, duration: Duration) -> Vec<anyhow::Result<Duration>> {
    let (began, mut misses) = (Instant::now(), JoinSet::new());
    while began.elapsed() < duration {
        let viewer = path.viewer.clone();
        misses.spawn(async move { viewer.small_miss().await });
        sleep(MISS_EVERY).await;
    }
    misses.join_all().await
}
