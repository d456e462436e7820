//! Disks that are full, and caches of different sizes in one mesh.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use http::Method;
use local::Spec;
use manage::view::{Cache, Caches};
use serde_json::json;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, command, eventually, get, long_timeouts};

const MIB: u64 = 1 << 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_takes_new_content_and_keeps_it_during_a_crawl() -> Result<()> {
    let disk = "[[cache.disk]]\nsize_gib = 0.125\n";
    let stage = Stage::set_with(&long_timeouts([node("a")]), 1, disk).await?;
    stage.publish().await?;
    let admin = stage.anyone()?.admin;
    let fetches = async |name, count| origin_requests(&stage, name, count, MIB / 8).await;
    fetches("old", 1_100).await?;
    // These 64 MiB do not fit into memory.
    fetches("new", 512).await?;
    fetches("new", 512).await?;
    fetches("new", 512).await?;
    fetches("crawl", 1_100).await?;
    let again = fetches("new", 512).await?;
    ensure!(again <= 25, "{again} of 512 were fetched again");

    let disk = caches(admin).await?[0].occupancy.context("no occupancy")?.disk;
    ensure!(disk.owned.bytes > 110 * MIB && disk.duplicate.bytes == 0, "{disk:?}");
    let stat = shoal_at(admin, &["cache", "stat"]).await?.well()?;
    ensure!(stat.matches("owned (evicted after").count() == 2, "{stat}");
    let metrics = command(admin, Method::GET, "/metrics", &json!({})).await?;
    let series = r#"shoal_cached_bytes{medium="disk",ownership="owned"} 1"#;
    ensure!(String::from_utf8_lossy(&metrics.body).contains(series));
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_follow_the_size_of_caches_unless_capacity_is_set() -> Result<()> {
    for (flag, percent) in [("--protocol=7", 1..12), ("--capacity=100", 35..65)] {
        let specs = long_timeouts([node("a").with("--disk-gib=1"), node("b").with(flag)]);
        let stage = Stage::serving(&specs, 1).await?;
        ensure!(origin_requests(&stage, "page", 300, 1_000).await? == 300);
        eventually(flag, async || {
            let disk = caches(stage.anyone()?.admin).await?[0].occupancy.context("no answer")?.disk;
            let all = disk.owned.bytes + disk.duplicate.bytes;
            ensure!(
                all > 300_000 && percent.contains(&(100 * disk.duplicate.bytes / all)),
                "{disk:?}"
            );
            Ok(())
        })
        .await?;
        stage.end().await?;
    }
    Ok(())
}

pub(super) fn node(name: &str) -> Spec {
    Spec::new(name, "eu", "edge,regional,shield")
}

pub(super) async fn caches(admin: SocketAddr) -> Result<Vec<Cache>> {
    let answer = command(admin, Method::GET, "/v1/caches", &json!({})).await?;
    Ok(serde_json::from_slice::<Caches>(&answer.body)?.nodes)
}

/// Requests `count` objects at the first node, and returns how many of them reached the origin.
async fn origin_requests(stage: &Stage, name: &str, count: u64, bytes: u64) -> Result<u64> {
    let before = stage.origin.all_requests();
    for number in 0..count {
        let answer = get(stage.doors()[0], &format!("/{name}/{number}?bytes={bytes}")).await?;
        ensure!(answer.body.len() as u64 == bytes, "{}", answer.status);
    }
    Ok(stage.origin.all_requests() - before)
}
