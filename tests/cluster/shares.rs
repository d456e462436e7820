//! Sites with a minimum or a maximum share of memory and disk, beside a busy neighbour.

use std::ops::Range;

use anyhow::{Context, Result, ensure};
use http::Method;
use local::Spec;
use local::client::{self, Call};
use manage::view::{CacheUsage, Caches};
use serde_json::{Value, json};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{DEADLINE, Stage, command, eventually, field, name};

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;

async fn lone_node(config: &str) -> Result<Stage> {
    Stage::set_with(&[Spec::new("all-eu-1", "eu", "edge,regional,shield")], 1, config).await
}

/// Creates the site `name` with this `share`. Returns why that is refused.
async fn publish(stage: &Stage, name: &str, share: Value) -> Result<Option<String>> {
    let mut site = stage.origin.distribution(name);
    (site["aliases"], site["cache_share"]) = (json!([format!("{name}.example")]), share);
    let target = format!("/v1/distributions/{name}?wait=applied");
    let answer = command(stage.anyone()?.admin, Method::PUT, &target, &site).await?;
    Ok((!answer.status.is_success()).then(|| client::problem(&answer)))
}

/// Requests these objects of so many `bytes`, and returns the number of hits.
async fn hits(stage: &Stage, site: &str, objects: Range<u64>, bytes: u64) -> Result<usize> {
    let (host, mut hits) = (format!("{site}.example"), 0);
    for object in objects {
        let target = format!("/{site}/{object}?bytes={bytes}");
        let answer =
            client::send(stage.anyone()?.http, Call::get(&host, &target), DEADLINE).await?;
        ensure!(answer.body.len() as u64 == bytes, "{target}: {}", answer.status);
        hits += usize::from(field(&answer, "x-cache").starts_with("Hit"));
    }
    Ok(hits)
}

/// Waits until the node counts for `site` what `holds` expects.
async fn uses(stage: &Stage, site: &str, holds: impl Fn(&CacheUsage) -> bool) -> Result<()> {
    eventually(&format!("{site} has its share"), async || {
        let answer = command(stage.anyone()?.admin, Method::GET, "/v1/caches", &json!({})).await?;
        let Caches { nodes } = serde_json::from_slice(&answer.body)?;
        let usage = nodes[0].shares.iter().find(|usage| usage.distribution == site);
        ensure!(holds(usage.context("it has none")?), "{usage:?}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_minimum_of_memory_outlasts_a_busy_neighbour() -> Result<()> {
    let stage = lone_node("").await?;
    for (site, percent) in [("plain", 0), ("busy", 0), ("quiet", 20)] {
        ensure!(publish(&stage, site, json!({ "memory_min_percent": percent })).await?.is_none());
    }
    let refused = publish(&stage, "greedy", json!({ "memory_min_percent": 61 })).await?;
    let expect = "cache_share.memory_min_percent: 61 given, expected at most 60";
    ensure!(refused.as_ref().is_some_and(|said| said.contains(expect)), "{refused:?}");
    uses(&stage, "quiet", |_| true).await?;

    hits(&stage, "quiet", 0..20, 50 * KIB).await?;
    hits(&stage, "plain", 0..20, 50 * KIB).await?;
    hits(&stage, "busy", 0..120, 500 * KIB).await?;
    ensure!(hits(&stage, "quiet", 0..20, 50 * KIB).await? == 20);
    ensure!(hits(&stage, "plain", 0..20, 50 * KIB).await? == 0, "the neighbour was not busy");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn maximums_apply_to_what_is_cached_already_and_after_a_restart() -> Result<()> {
    let mut stage = lone_node("[[cache.disk]]\nsize_gib = 1\n").await?;
    // Of the 48 MiB for objects, and of the disk, these are 4.8 and 10.2 MiB.
    let share = json!({ "memory_max_percent": 10, "disk_max_percent": 1 });
    let is_full =
        |bytes: Option<u64>, max| bytes.is_some_and(|it| (max - 3 * MIB..max).contains(&it));
    ensure!(publish(&stage, "busy", json!({})).await?.is_none());
    hits(&stage, "busy", 0..40, 500 * KIB).await?;
    ensure!(publish(&stage, "busy", share).await?.is_none());
    uses(&stage, "busy", |it| {
        is_full(it.memory_bytes, 5 * MIB) && is_full(it.disk_bytes, 11 * MIB)
    })
    .await?;

    let node = name("all-eu-1");
    stage.kill(&node).await?;
    stage.revive(&node).await?;
    stage.settled(1).await?;
    uses(&stage, "busy", |usage| is_full(usage.disk_bytes, 11 * MIB)).await?;
    ensure!(hits(&stage, "busy", 0..10, 500 * KIB).await? == 0, "the oldest were kept");
    let stat = shoal_at(stage.anyone()?.admin, &["cache", "stat"]).await?.well()?;
    ensure!(stat.contains("share of busy: ") && stat.contains(" MiB on disk"), "{stat}");
    stage.end().await
}
