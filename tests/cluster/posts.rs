//! Viewers' POSTs are never refused for what they invalidate, and do not wait for the voters. Still
//! the next request through the same edge gets no old content.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Method, StatusCode};
use local::Process;
use local::client::{self, Call};
use serde_json::json;

use crate::cluster::program::purge;
use crate::cluster::stage::{
    DEADLINE, HOST, Stage, cast, command, eventually, field, five, get, long_timeouts, name,
};

/// Distributions with changes: each has room for 10,000 URLs, of which an edge uses an eighth
/// before it widens.
const SITES: usize = 100;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_viewers_change_fills_neither_the_log_nor_the_list_of_purges() -> Result<()> {
    const MANY: u64 = 64;
    let stage = Stage::serving(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    let operator = stage.mesh.node(&name("mid-eu-1")).admin;
    let door = stage.doors()[0];
    let ours = purge(operator, "/page", &[]).await?;
    let targets: Vec<_> = (0..MANY).map(|number| format!("/items/{number}")).collect();
    try_join_all(targets.iter().map(|target| post(door, HOST, target))).await?;
    // Responses do not wait for the log.
    let grown = eventually("the changes are in the log", async || {
        let grown = stage.status(stage.anyone()?).await?.log.head_index - ours.log_index;
        ensure!(grown > 0, "no entry yet");
        Ok(grown)
    });
    let grown = grown.await?;
    ensure!(grown < MANY, "{MANY} changes took {grown} entries");
    let listed = client::send(operator, Call::get("localhost", "/v1/invalidations"), DEADLINE);
    let listed = String::from_utf8(listed.await?.body.to_vec())?;
    ensure!(listed.contains(&ours.id) && !listed.contains("/items/"), "{listed}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_unique_posts_are_answered_and_other_pages_stay_hits() -> Result<()> {
    let stage =
        Stage::serving(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1", "edge-eu-2"])), 1).await?;
    let [edge, other] = stage.mesh.edges()[..] else { anyhow::bail!("two edges") };
    add_sites(&stage, edge).await?;
    let pages = ["/", "/page", "/socket.io/socket.io.js", "/up.html"];
    for path in pages.into_iter().chain(["/up/old"]) {
        stage.is_served(path, stage.origin.version()).await?;
    }

    post_many(edge.http, 5_200, |number| format!("/socket.io/?t={number}")).await?;
    post_many(edge.http, 2_000, |number| format!("/up/{number}")).await?;
    let version = stage.origin.raise("/up/old");
    post(edge.http, HOST, "/up/old").await?;
    let expected = format!("/up/old version {version}\n");
    ensure!(get(edge.http, "/up/old").await?.body == expected, "at once through the same edge");
    eventually("every edge has it", async || stage.is_served("/up/old", version).await).await?;

    for (door, path) in pages.into_iter().flat_map(|path| [(edge.http, path), (other.http, path)]) {
        let answer = get(door, path).await?;
        ensure!(field(&answer, "x-cache").starts_with("Hit"), "{path}: {:?}", answer.headers);
    }
    for (to, count) in [("path", 1), ("directory", 1), ("site", 0)] {
        let name = format!("shoal_invalidations_widened_total{{to=\"{to}\"}}");
        ensure!(metric(edge, &name).await? == count, "{name}");
    }
    ensure!(metric(other, "shoal_invalidation_entries").await? < 3_000);
    ensure!(edge.last_log_lines().contains("demo.example/socket.io/?*"), "the widening is logged");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_posts_are_answered_and_the_next_get_is_fresh() -> Result<()> {
    let mut stage = Stage::set_with(&five(), 3, "[mesh]\nlease_seconds = 60\n").await?;
    stage.publish().await?;
    let old = stage.origin.version();
    stage.is_served("/a", old).await?;
    let voters = ["mid-eu-2", "mid-us-1"].map(name);
    for voter in &voters {
        stage.kill(voter).await?;
    }
    let [near, far] = stage.doors()[..] else { anyhow::bail!("two edges") };
    let new = stage.origin.raise("/a");

    // The purge ends after its timeout of two seconds. Two POSTs that each waited as long for the
    // voters would end after it.
    let admin = stage.anyone()?.admin;
    let body = json!({ "distribution": "demo", "paths": ["/other"], "timeout_ms": 2_000 });
    let posts = async {
        post(near, HOST, "/b").await?;
        post(near, HOST, "/a").await
    };
    tokio::select! {
        biased;
        posted = posts => posted?,
        _ = command(admin, Method::POST, "/v1/invalidations", &body) => {
            anyhow::bail!("the POSTs have waited for the voters")
        }
    }
    for _ in 0..3 {
        ensure!(get(near, "/a").await?.body == format!("/a version {new}\n"));
    }
    ensure!(get(far, "/a").await?.body == format!("/a version {old}\n"), "the log has nothing");

    for voter in &voters {
        stage.revive(voter).await?;
    }
    eventually("every edge has it", async || stage.is_served("/a", new).await).await?;
    eventually("it is cached again", async || {
        let answer = get(near, "/a").await?;
        ensure!(field(&answer, "x-cache").starts_with("Hit"), "{:?}", answer.headers);
        Ok(())
    })
    .await?;
    stage.end().await
}

/// Adds distributions with one change each, which share the memory for changes.
async fn add_sites(stage: &Stage, edge: &Process) -> Result<()> {
    for site in (1..SITES).map(|number| format!("site{number}")) {
        let mut body = stage.origin.distribution(&site);
        body["aliases"] = json!([site]);
        let target = format!("/v1/distributions/{site}?wait=applied");
        let answer = command(edge.admin, Method::PUT, &target, &body).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        post(edge.http, &site, "/form").await?;
    }
    eventually("their changes are applied", async || {
        let entries = metric(edge, "shoal_invalidation_entries").await?;
        (entries == SITES - 1).then_some(()).with_context(|| format!("{entries} entries"))
    })
    .await
}

async fn post_many(door: SocketAddr, count: usize, target: fn(usize) -> String) -> Result<()> {
    let posts = (0..count).map(|number| async move { post(door, HOST, &target(number)).await });
    stream::iter(posts).buffer_unordered(16).try_collect().await
}

async fn post(door: SocketAddr, host: &str, target: &str) -> Result<()> {
    let call = Call { method: Method::POST, body: "x".into(), ..Call::get(host, target) };
    let answer = client::send(door, call, DEADLINE).await?;
    ensure!(answer.status == StatusCode::OK, "{target}: {}", answer.status);
    Ok(())
}

pub(crate) async fn metric(node: &Process, name: &str) -> Result<usize> {
    let answer = client::send(node.admin, Call::get("localhost", "/metrics"), DEADLINE).await?;
    let text = String::from_utf8_lossy(&answer.body);
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
    value.with_context(|| format!("no metric {name}"))
}
