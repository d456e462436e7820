//! The throughput of cold content to the farthest region, beside TCP with BBR and with Cubic.

use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use terminal::output;
use tokio::time::sleep;

use super::download::{Transfers, cold_target};
use super::path::Path;
use super::tcp::{BBR, CUBIC};
use super::{LinkEffort, median};

/// How long Shoal's connections carry no content before each round, in addition.
const IDLE: Duration = Duration::from_secs(2);

/// A number of viewers that start at once, each with an object of its own.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Downloads {
    pub(crate) viewers: usize,
    pub(crate) megabytes: u64,
}

/// The MB/s of all viewers together: medians of the rounds.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Throughput {
    pub(crate) path: String,
    pub(crate) downloads: Downloads,
    pub(crate) shoal: f64,
    pub(crate) tcp_bbr: f64,
    pub(crate) tcp_cubic: f64,
    /// Failed downloads of Shoal's viewers.
    pub(crate) errors: u64,
}

impl FromStr for Downloads {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Downloads, Self::Err> {
        let parsed = text.split_once('x').and_then(|(viewers, megabytes)| {
            Some(Downloads { viewers: viewers.parse().ok()?, megabytes: megabytes.parse().ok()? })
        });
        let fits =
            |it: &Downloads| (1..=250).contains(&it.viewers) && (1..=250).contains(&it.megabytes);
        parsed.filter(fits).ok_or("expected viewers x megabytes, each 1 to 250, such as 16x4")
    }
}

pub(super) async fn measure(
    paths: &[Path<'_>],
    effort: &LinkEffort,
) -> anyhow::Result<Vec<Throughput>> {
    let mut all = Vec::new();
    for path in paths {
        path.viewer.small_miss().await?;
        for downloads in &effort.downloads {
            all.push(compare(path, *downloads, effort).await?);
        }
    }
    Ok(all)
}

async fn compare(
    path: &Path<'_>,
    downloads: Downloads,
    effort: &LinkEffort,
) -> anyhow::Result<Throughput> {
    let Downloads { viewers, megabytes } = downloads;
    let bytes = megabytes * 1_000_000;
    output::note(format!("throughput, {}: {viewers} x {megabytes} MB", path.name));
    let (mut shoal, mut bbr, mut errors) = (Vec::new(), Vec::new(), 0);
    for round in 1..=effort.rounds {
        path.wait_until_idle().await?;
        sleep(IDLE).await;
        let mut transfers = Transfers::default();
        for viewer in vec![path.viewer.clone(); viewers] {
            transfers.spawn(|sum| async move { viewer.download(&cold_target(bytes), &sum).await });
        }
        let ours = transfers.finish(effort.duration).await;
        errors += transfers.errors();
        path.wait_until_idle().await?;
        let theirs = path.tcp.start(BBR, viewers, bytes)?.finish(effort.duration).await;
        output::note(format!(
            "  round {round}: Shoal {ours:.2} MB/s, TCP with BBR {theirs:.2} MB/s"
        ));
        shoal.push(ours);
        bbr.push(theirs);
    }
    path.wait_until_idle().await?;
    let tcp_cubic = path.tcp.start(CUBIC, viewers, bytes)?.finish(effort.duration).await;
    output::note(format!("  TCP with Cubic {tcp_cubic:.2} MB/s"));
    let (path, shoal, tcp_bbr) = (path.name.clone(), median(shoal), median(bbr));
    Ok(Throughput { path, downloads, shoal, tcp_bbr, tcp_cubic, errors })
}
