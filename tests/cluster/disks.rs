//! Disks of the cache: what a killed node still has, what it never serves again, and what happens
//! when a disk fails.

use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use anyhow::{Context, Result, ensure};
use http::Method;
use local::client::{self, Call};
use local::{Manner, Origin, Spec};
use model::Level;
use serde_json::{Value, json};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{DEADLINE, HOST, Stage, cast, command, eventually, field, get, name};

const DISK: &str = "[[cache.disk]]\nsize_gib = 1\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_edge_serves_from_its_disk_but_nothing_that_was_purged_meanwhile() -> Result<()> {
    let mut stage = Stage::set_with(&cast(&["mid-eu-1", "edge-eu-1"]), 1, DISK).await?;
    stage.publish().await?;
    for path in ["/kept", "/purged", "/erased@2x"] {
        stage.is_served(path, 0).await?;
    }
    let edge = name("edge-eu-1");
    is_written(&stage, 3).await?;
    stage.kill(&edge).await?;
    let version = stage.origin.change();
    stage.purge(stage.anyone()?, "/purged", "purged").await?;

    stage.revive(&edge).await?;
    stage.settled(1).await?;
    let kept = get(stage.mesh.node(&edge).http, "/kept").await?;
    ensure!(kept.body == "/kept version 0\n", "{:?}", kept.body);
    ensure!(field(&kept, "cache-status").contains("hit"), "{}", field(&kept, "cache-status"));
    ensure!(stage.origin.requests("/kept") == 1, "it was fetched again");
    stage.is_served("/purged", version).await?;

    let admin = stage.anyone()?.admin;
    let stat = shoal_at(admin, &["cache", "stat"]).await?.well()?;
    ensure!(stat.contains("2 requests: 0.0 % from memory, 50.0 % from disk"), "{stat}");
    let url = format!("http://{HOST}/erased@2x");
    let before = shoal_at(admin, &["explain", &url]).await?.well()?;
    ensure!(before.contains("edge-eu-1") && before.contains("cache: fresh"), "{before}");
    let other_spelling = format!("{HOST}/erased%402x");
    let erased = shoal_at(admin, &["cache", "erase", &other_spelling]).await?.well()?;
    ensure!(erased.matches("1 record overwritten").count() == 2, "{erased}");
    let after = shoal_at(admin, &["explain", &url]).await?.well()?;
    ensure!(after.contains("not cached on any node"), "{after}");
    let verified = shoal_at(admin, &["cache", "verify"]).await?.well()?;
    ensure!(verified.contains("0 damaged"), "{verified}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_function_has_rewritten_is_purged_and_erased_by_the_viewers_url() -> Result<()> {
    let mut stage = Stage::set_with(&cast(&["mid-eu-1", "edge-eu-1"]), 1, DISK).await?;
    let admin = stage.mesh.node(&name("mid-eu-1")).admin;
    let code = "function handler({ request }) { request.uri += '.html'; return request; }";
    command(admin, Method::PUT, "/v1/functions/f", &json!({ "code": code })).await?;
    shoal_at(admin, &["function", "publish", "f"]).await?.well()?;
    let mut site = stage.origin.distribution("demo");
    site["default_cache_behavior"]["functions"] = json!({ "viewer_request": "f" });
    let put = command(admin, Method::PUT, "/v1/distributions/demo?wait=applied", &site).await?;
    ensure!(put.status.is_success(), "{}", client::problem(&put));
    let edge = name("edge-eu-1");
    for path in ["/purged", "/erased"] {
        get(stage.mesh.node(&edge).http, path).await?;
    }
    is_written(&stage, 2).await?;
    // From here on, the edge has its copies only on disk.
    stage.kill(&edge).await?;
    stage.revive(&edge).await?;
    stage.settled(1).await?;

    let version = stage.origin.change();
    let receipt = shoal_at(admin, &["purge", "/purged", "--json"]).await?.well()?;
    let receipt: Value = serde_json::from_str(&receipt)?;
    ensure!(receipt["removed"]["copies"] == 2, "{receipt}");
    let page = get(stage.mesh.node(&edge).http, "/purged").await?;
    ensure!(page.body == format!("/purged.html version {version}\n"), "{:?}", page.body);

    let erased = shoal_at(admin, &["cache", "erase", &format!("{HOST}/erased")]).await?.well()?;
    ensure!(erased.matches("1 record overwritten").count() == 2, "{erased}");
    let after = shoal_at(admin, &["explain", &format!("{HOST}/erased.html")]).await?.well()?;
    ensure!(after.contains("not cached on any node"), "{after}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_range_reads_only_its_slices_and_a_damaged_one_is_a_miss() -> Result<()> {
    const MIB: usize = 1 << 20;
    let mut stage = Stage::set_with(&cast(&["mid-eu-1", "edge-eu-1"]), 1, DISK).await?;
    stage.publish().await?;
    let (edge, target) = (name("edge-eu-1"), format!("/film?bytes={}", 6 * MIB));
    let (door, film) = (stage.mesh.node(&edge).http, Origin::body("/film", 0, 6 * MIB));
    stage.origin.behave("/film", Manner { cache_tags: vec!["films".into()], ..Manner::default() });
    get(door, &target).await?;
    is_written(&stage, 1).await?;
    stage.kill(&edge).await?;
    stage.revive(&edge).await?;
    stage.settled(1).await?;

    let objects = stage.directory().join("edge-eu-1/cache/objects");
    let objects = std::fs::OpenOptions::new().write(true).open(objects)?;
    objects.write_all_at(b"damage", 3 * MIB as u64 / 2)?;
    let is_answered = async |first: usize, how: &str| {
        let range = format!("bytes={first}-{}", first + 99);
        let call = Call { headers: &[("range", &range)], ..Call::get(HOST, &target) };
        let answer = client::send(door, call, DEADLINE).await?;
        ensure!(answer.status == 206 && answer.body == film[first..first + 100], "{range}");
        ensure!(field(&answer, "x-cache").starts_with(how), "{range}: no {how}");
        Ok(())
    };
    is_answered(4 * MIB - 50, "Hit").await?;
    let url = format!("http://{HOST}{target}");
    let said = shoal_at(stage.anyone()?.admin, &["explain", &url]).await?.well()?;
    ensure!(said.matches("part in memory").count() == 2 && said.contains("tags films"), "{said}");
    is_answered(MIB - 50, "Miss").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_disk_fails_serves_without_it_and_says_so() -> Result<()> {
    let broken = "[[cache.disk]]\npath = \"/dev/null/cache\"\nsize_gib = 1\n";
    let stage = Stage::set_with(&cast(&["mid-eu-1", "edge-eu-1"]), 1, broken).await?;
    stage.publish().await?;
    stage.is_served("/page", 0).await?;
    stage.is_served("/page", 0).await?;
    ensure!(stage.origin.requests("/page") == 1, "memory is not used");
    let admin = stage.anyone()?.admin;
    let ready = command(admin, Method::GET, "/readyz", &json!({})).await?;
    ensure!(ready.status.is_success(), "{}", ready.status);
    ensure!(
        ready.body.starts_with(b"ready, but the cache goes on without /dev/null"),
        "{:?}",
        ready.body
    );
    let said = shoal_at(admin, &["cache", "stat"]).await?;
    ensure!(said.code == 1 && said.out.contains("not used: "), "{said:?}");
    ensure!(said.out.contains("2 requests: 50.0 % from memory, 0.0 % from disk"), "{said:?}");
    let status = shoal_at(admin, &["status"]).await?.well()?;
    ensure!(status.contains("edge-eu-1 serves without its disk /dev/null/cache: "), "{status}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_fails_while_it_is_in_use_costs_no_viewer_an_answer() -> Result<()> {
    let mut stage = Stage::set_with(&cast(&["mid-eu-1", "edge-eu-1"]), 1, DISK).await?;
    stage.publish().await?;
    let edge = name("edge-eu-1");
    stage.is_served("/page", 0).await?;
    is_written(&stage, 1).await?;
    stage.kill(&edge).await?;
    stage.revive(&edge).await?;
    stage.settled(1).await?;
    let admin = stage.mesh.node(&edge).admin;
    works_again(admin).await?;

    // What the node has noted is not there any more.
    let objects = stage.directory().join("edge-eu-1/cache/objects");
    std::fs::OpenOptions::new().write(true).open(objects)?.set_len(0)?;
    stage.is_served("/page", 0).await?;
    let said = shoal_at(admin, &["cache", "stat"]).await?;
    ensure!(said.out.contains("not used: cannot read"), "{said:?}");
    stage.is_served("/other", 0).await?;
    works_again(admin).await?;
    stage.is_served("/third", 0).await?;
    is_written(&stage, 1).await?;
    ensure!(stage.origin.all_requests() == 3, "{} requests", stage.origin.all_requests());
    stage.end().await
}

async fn works_again(admin: SocketAddr) -> Result<()> {
    eventually("the disk is used again", async || {
        let said = shoal_at(admin, &["cache", "stat"]).await?;
        ensure!(!said.out.contains("not used"), "{said:?}");
        Ok(())
    })
    .await
}

/// `SHOAL_KILLS` sets how often the node is killed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whenever_a_node_is_killed_it_serves_no_wrong_byte_and_forgets_little() -> Result<()> {
    const VIEWERS: usize = 8;
    const PAGES: usize = 400;
    let kills = std::env::var("SHOAL_KILLS").ok().and_then(|kills| kills.parse().ok());
    let kills: usize = kills.unwrap_or(12);
    let alone = [Spec::new("all-eu-1", "eu", "edge,regional,shield")];
    let mut stage = Stage::set_with(&alone, 1, DISK).await?;
    stage.publish().await?;
    let node = name("all-eu-1");
    let door = stage.mesh.node(&node).http;
    for kill in 1..=kills {
        // The version on the disk was purged just before the last kill.
        stage.is_served("/news", stage.origin.version_of("/news")).await?;
        let answers = Arc::new(AtomicUsize::new(0));
        let viewers = (0..VIEWERS).map(|viewer| {
            let answers = answers.clone();
            tokio::spawn(async move {
                for at in (viewer..).step_by(VIEWERS) {
                    let path = format!("/page-{}", at * kill % PAGES);
                    let Ok(answer) = get(door, &path).await else { return Ok(()) };
                    let expected = format!("{path} version 0\n");
                    let is_cut = !answer.status.is_success();
                    ensure!(is_cut || answer.body == expected, "{path}: {:?}", answer.body);
                    answers.fetch_add(1, Relaxed);
                }
                Ok(())
            })
        });
        let viewers = viewers.collect::<Vec<_>>();
        // At another moment each time.
        while answers.load(Relaxed) < 97 * kill % 313 {
            tokio::task::yield_now().await;
        }
        stage.origin.raise("/news");
        stage.purge_until(stage.anyone()?, "/news", &format!("news-{kill}"), Level::Fenced).await?;
        stage.kill(&node).await?;
        for viewer in viewers {
            viewer.await??;
        }
        stage.revive(&node).await?;
        stage.settled(1).await?;
    }
    let forgotten = stage.origin.all_requests() as usize - kills;
    ensure!(forgotten <= PAGES + kills * 3 * VIEWERS, "{forgotten} requests for {PAGES} pages");
    let admin = stage.anyone()?.admin;
    let verified = shoal_at(admin, &["cache", "verify"]).await?.well()?;
    ensure!(verified.contains("0 damaged"), "{verified}");
    stage.end().await
}

/// The edge has `entries` entries on its disk.
async fn is_written(stage: &Stage, entries: u64) -> Result<()> {
    let admin = stage.anyone()?.admin;
    eventually("the edge has written what it cached", async || {
        let answer = command(admin, Method::GET, "/v1/caches", &json!({})).await?;
        let caches: Value = serde_json::from_slice(&answer.body)?;
        let nodes = caches["nodes"].as_array().context("no nodes")?;
        let edge = nodes.iter().find(|node| node["node"] == "edge-eu-1").context("no edge")?;
        let written = edge["disks"][0]["entries"].as_u64();
        ensure!(written >= Some(entries), "{edge}");
        Ok(())
    })
    .await
}
