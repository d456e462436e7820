//! Silence: what a node that stopped, was replaced, hangs or died costs a purge. All bounds lie far
//! from what is promised and far from a lease, which is what each of these once cost for ever.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use manage::view::Receipt;
use model::Level;
use rustix::process::Signal;
use serde_json::json;
use tokio::time::timeout;

use crate::cluster::stage::{Stage, command, eventually, five, name};

/// Half of the standard lease: what is fenced sooner has waited for nobody's.
const SOON_MS: u64 = 5_000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_told_to_stop_or_has_a_successor_is_not_waited_for() -> Result<()> {
    let mut stage = Stage::serving(&five(), 3).await?;
    let (edge, leader) = (name("edge-eu-1"), stage.leader().await?);
    is_fenced_soon(&stage, "all are there").await?;
    for node in [&edge, &leader] {
        stage.mesh.node(node).signal(Signal::TERM)?;
        let ended = stage.mesh.node_mut(node).ended();
        ensure!(timeout(Duration::from_secs(40), ended).await??, "{node} ended badly");
        is_fenced_soon(&stage, &format!("{node} has stopped")).await?;
        stage.revive(node).await?;
        stage.settled(3).await?;
        is_fenced_soon(&stage, &format!("{node} is back")).await?;
    }
    stage.kill(&edge).await?;
    stage.revive(&edge).await?;
    stage.settled(3).await?;
    is_fenced_soon(&stage, "a new process has the data directory").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_node_costs_a_lease_once_and_then_a_moment_and_is_named_meanwhile() -> Result<()> {
    let mut stage = Stage::serving(&five(), 3).await?;
    let edge = name("edge-eu-1");
    stage.kill(&edge).await?;
    let hurried = fenced(&stage, "hurried", 500).await?;
    ensure!(hurried.level < Level::Fenced, "it may still serve: {hurried:?}");
    let named = [&hurried.pending, &hurried.silent].into_iter().flatten();
    ensure!(named.eq([edge.as_str()]), "{hurried:?}");
    let mut purges = 0;
    eventually("purges wait a moment for the dead", async || {
        purges += 1;
        let receipt = fenced(&stage, &format!("dead {purges}"), 15_000).await?;
        ensure!(receipt.expired == [edge.as_str()], "{receipt:?}");
        match receipt.fenced_ms {
            Some(ms) if ms < SOON_MS => Ok(()),
            took => bail!("fenced after {took:?} ms"),
        }
    })
    .await?;
    stage.end().await
}

async fn is_fenced_soon(stage: &Stage, when: &str) -> Result<()> {
    let receipt = fenced(stage, when, 15_000).await?;
    let took = receipt.fenced_ms.with_context(|| format!("{when}: {receipt:?}"))?;
    ensure!(took < SOON_MS && receipt.expired.is_empty(), "{when}: {receipt:?}");
    Ok(())
}

/// The receipt of a purge that has so long to become fenced.
async fn fenced(stage: &Stage, key: &str, timeout_ms: u64) -> Result<Receipt> {
    let body = json!({
        "distribution": "demo", "paths": ["/nothing"], "wait": "fenced",
        "timeout_ms": timeout_ms, "idempotency_key": key,
    });
    let through = stage.anyone()?.admin;
    let answer = command(through, http::Method::POST, "/v1/invalidations", &body).await?;
    ensure!(answer.status.is_success(), "{key}: {}", local::client::problem(&answer));
    Ok(serde_json::from_slice(&answer.body)?)
}
