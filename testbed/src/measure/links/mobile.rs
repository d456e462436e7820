//! A cached download by a viewer behind a mobile link, beside TCP with BBR over the same link.

use std::sync::atomic::AtomicU64;

use anyhow::Context;
use serde::{Deserialize, Serialize};
use terminal::output;

use super::download::{SEGMENT_BYTES, Transfers, Viewer, cold_target};
use super::tcp::{BBR, Flows};
use super::{LinkEffort, median};
use crate::daemon::HOSTS;
use crate::dialer::Dialer;
use crate::measure::Bench;

/// Medians of the rounds in MB/s, including the TCP handshake.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Mobile {
    pub(crate) bytes: u64,
    pub(crate) shoal: f64,
    pub(crate) tcp_bbr: f64,
    pub(crate) errors: u64,
}

pub(super) async fn measure(bench: &Bench, effort: &LinkEffort) -> anyhow::Result<Mobile> {
    output::note("a cached download over a mobile link");
    let scene = &bench.scene;
    let edge = scene.edges().next().context("the mesh has no edge")?;
    let near = Viewer { dialer: Dialer::local(), edge: edge.http, host: HOSTS[0].into() };
    let target = cold_target(SEGMENT_BYTES);
    near.download(&target, &AtomicU64::new(0)).await?;
    let (mut shoal, mut bbr, mut errors) = (Vec::new(), Vec::new(), 0);
    for round in 1..=effort.rounds {
        // A new address, of which the edge's kernel remembers nothing from an earlier round.
        let dialer = Dialer::mobile(scene, round as usize)?;
        let (viewer, target) = (Viewer { dialer: dialer.clone(), ..near.clone() }, target.clone());
        let mut transfers = Transfers::default();
        transfers.spawn(|sum| async move { viewer.download(&target, &sum).await });
        let ours = transfers.finish(effort.duration).await;
        errors += transfers.errors();
        let flows = Flows { sender: Dialer::in_region(scene, &edge.region)?, receiver: dialer };
        let theirs = flows.start(BBR, 1, SEGMENT_BYTES)?.finish(effort.duration).await;
        output::note(format!(
            "  round {round}: Shoal {ours:.2} MB/s, TCP with BBR {theirs:.2} MB/s"
        ));
        shoal.push(ours);
        bbr.push(theirs);
    }
    Ok(Mobile { bytes: SEGMENT_BYTES, shoal: median(shoal), tcp_bbr: median(bbr), errors })
}
