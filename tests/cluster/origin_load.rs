//! A failing origin and reloading viewers: the origin is spared, and so are other sites.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use http::{Method, StatusCode};
use local::client::{self, Call};
use local::{Origin, Spec};
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::cluster::stage::{
    DEADLINE, HOST, Stage, command, eventually, field, get, long_timeouts,
};

fn three_tiers() -> [Spec; 3] {
    [("s", "shield"), ("r", "regional"), ("edge", "edge")].map(|(n, tier)| Spec::new(n, "eu", tier))
}

async fn publish(stage: &Stage, name: &str, site: &serde_json::Value) -> Result<()> {
    let target = format!("/v1/distributions/{name}?wait=applied");
    let answer = command(stage.anyone()?.admin, Method::PUT, &target, site).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hanging_origin_leaves_fetches_and_connections_for_another_site() -> Result<()> {
    const CONNECTIONS: usize = 20;
    let config = format!(
        "[http]\nconnections_per_viewer_max = {CONNECTIONS}\nfetches_per_viewer_max = 4\n\
         streams_per_viewer_max = 4\n"
    );
    let stage =
        Stage::set_with(&long_timeouts([Spec::new("n", "eu", "edge,regional,shield")]), 1, &config)
            .await?;
    stage.publish().await?;
    let (hung, door) = (Origin::start().await?, stage.doors()[0]);
    let mut site = hung.distribution("hung");
    site["aliases"] = json!(["hung.example"]);
    site["origins"][0]["response_timeout_seconds"] = json!(60);
    publish(&stage, "hung", &site).await?;
    let mut waiting = Vec::new();
    for number in 0..CONNECTIONS {
        let mut stream = TcpStream::connect(door).await?;
        let request = format!("GET /{number}?held=head HTTP/1.1\r\nHost: hung.example\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        waiting.push(stream);
    }
    eventually("the address has all its fetches", async || {
        ensure!(hung.all_requests() == 8, "{} requests", hung.all_requests());
        Ok(())
    })
    .await?;
    let answer = eventually("the other site answers", async || get(door, "/well").await).await?;
    ensure!(answer.status == StatusCode::OK, "{}", answer.status);
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiters_for_a_5xx_do_not_all_ask_the_origin() -> Result<()> {
    const VIEWERS: u64 = 100;
    let stage = Stage::serving(&long_timeouts(three_tiers()), 1).await?;
    let door = stage.doors()[0];
    stage.origin.delay(Duration::from_secs(1));
    stage.origin.ail(Some(StatusCode::INTERNAL_SERVER_ERROR));
    // Viewers with credentials wait for a script however long it takes.
    for (path, headers) in [("/equal.js", &[][..]), ("/own.js", &[("cookie", "id=1")])] {
        let ask = |_| client::send(door, Call { headers, ..Call::get(HOST, path) }, DEADLINE);
        let answers = try_join_all((0..VIEWERS).map(ask)).await?;
        let asked = stage.origin.requests(path);
        ensure!(asked <= VIEWERS / 10, "{path}: {asked} requests");
        let count = |status| answers.iter().filter(|it| it.status == status).count() as u64;
        let pages = if headers.is_empty() { VIEWERS } else { asked };
        ensure!([count(500), count(503)] == [pages, VIEWERS - pages], "{path}: {}", count(500));
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reloads_are_limited_or_ignored() -> Result<()> {
    let stage = Stage::serving(&long_timeouts(three_tiers()), 1).await?;
    let door = stage.doors()[0];
    let reload = |path| {
        let headers = &[("cache-control", "no-cache")];
        client::send(door, Call { headers, ..Call::get(HOST, path) }, DEADLINE)
    };
    let began = Instant::now();
    for _ in 0..100 {
        ensure!(reload("/obeyed").await?.status == StatusCode::OK);
    }
    let (asked, most) = (stage.origin.requests("/obeyed"), 11 + 10 * began.elapsed().as_secs());
    ensure!((11..=most).contains(&asked), "{asked} requests, {most} allowed");
    let mut site = stage.origin.distribution("demo");
    site["default_cache_behavior"]["cache_policy"] = json!({ "viewer_cache_control": "ignore" });
    publish(&stage, "demo", &site).await?;
    reload("/ignored").await?;
    ensure!(field(&reload("/ignored").await?, "x-cache") == "Hit from shoal");
    stage.end().await
}
