//! Origins, as an operator sees them: caches are filled ahead, the shields of one region ask, and
//! any node can say how much reached the origin.

use anyhow::{Context, Result, ensure};
use http::Method;
use local::client;
use manage::view::Origins;
use serde_json::{Value, json};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, command, eventually, five, get, long_timeouts, name};

const URLS: usize = 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_is_warmed_and_its_viewers_do_not_reach_the_origin() -> Result<()> {
    let stage = Stage::set(&long_timeouts(five()), 3).await?;
    let mut site = stage.origin.distribution("demo");
    site["origins"][0]["shield"] = json!("us");
    site["origins"][0]["requests_max"] = json!(8);
    let at = stage.mesh.node(&name("edge-eu-1")).admin;
    let target = "/v1/distributions/demo?wait=applied";
    let answer = command(at, Method::PUT, target, &site).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));

    let file = stage.directory().join("urls.txt");
    let paths: Vec<String> = (0..URLS).map(|at| format!("/page-{at}?max-age=600")).collect();
    std::fs::write(&file, paths.join("\n"))?;
    let file = file.display().to_string();
    let warm = ["warm", "http://demo.example/", "-f", &file, "--region", "eu", "--json"];
    let warmed = shoal_at(at, &warm).await?.well()?;
    let warmed: Value = serde_json::from_str(&warmed)?;
    ensure!(warmed["cached"] == URLS && warmed["failed"] == 0, "{warmed}");
    let reached = stage.origin.all_requests();
    for path in &paths {
        get(stage.mesh.node(&name("edge-eu-1")).http, path).await?;
    }
    ensure!(stage.origin.all_requests() == reached, "the caches were warm");

    let other = stage.mesh.node(&name("mid-us-1")).admin;
    eventually("any node knows how much reached the origin", async || {
        let said = shoal_at(other, &["status", "origins", "--json"]).await?.well()?;
        let said: Origins = serde_json::from_str(&said)?;
        let one = said.origins.first().context("no origin")?;
        ensure!(said.silent.is_empty() && one.shield == "us", "{said:?}");
        ensure!(one.requests.origin == reached && one.avoided_by.is_empty(), "{said:?}");
        ensure!(one.requests.viewers == URLS as u64, "warming is counted: {said:?}");
        Ok(())
    })
    .await?;
    stage.end().await
}
