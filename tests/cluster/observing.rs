//! An incident, as somebody sees it who asks any node: what is wrong is named within seconds, and
//! the requests that fail can be watched.

use anyhow::{Result, ensure};
use http::{Method, StatusCode};
use manage::view::{Requests, Traced, Traffic};
use serde_json::{Value, from_slice};
use tokio::time::Instant;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, command, eventually, five, get, name};

async fn traffic(stage: &Stage) -> Result<Traffic> {
    let through = stage.mesh.node(&name("edge-eu-1")).admin;
    let answer = command(through, Method::GET, "/v1/traffic?by=errors", &Value::Null).await?;
    let mut traffic: Traffic = from_slice(&answer.body)?;
    // Nodes that wait for processors say so, and other tests use the same ones.
    traffic.troubles.retain(|trouble| !trouble.what.ends_with(" is overloaded"));
    Ok(traffic)
}

/// Waits until just this is wrong.
async fn is_wrong(stage: &Stage, expect: &[&str]) -> Result<Traffic> {
    eventually(&format!("{expect:?}"), async || {
        let traffic = traffic(stage).await?;
        let said: Vec<_> = traffic.troubles.iter().map(|trouble| trouble.what.as_str()).collect();
        let fits = said.iter().zip(expect).all(|(said, start)| said.starts_with(start));
        ensure!(fits && said.len() == expect.len(), "{said:?}");
        Ok(traffic)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_node_names_what_is_wrong_in_the_mesh() -> Result<()> {
    let mut stage = Stage::serving(&five(), 3).await?;
    let through = stage.mesh.node(&name("edge-eu-1")).admin;
    for door in stage.doors() {
        for at in 0..10 {
            ensure!(get(door, &format!("/page/{at}")).await?.status == StatusCode::OK);
        }
    }
    let calm = eventually("all requests are counted", async || {
        let calm = traffic(&stage).await?;
        ensure!(calm.mesh.requests == 20, "{calm:?}");
        Ok(calm)
    })
    .await?;
    ensure!(calm.troubles.is_empty() && calm.silent.is_empty(), "{calm:?}");
    ensure!(calm.regions.iter().map(|region| region.requests).eq([10, 10]), "{calm:?}");
    ensure!(calm.mesh.origin_requests == 10, "one fetch for each page: {calm:?}");

    let traced =
        shoal_at(through, &["trace", "http://demo.example/new", "--json"]).await?.well()?;
    let traced: Traced = serde_json::from_str(&traced)?;
    let way: Vec<_> = traced.hops.iter().map(|hop| hop.tier.as_str()).collect();
    ensure!(traced.is_complete && way[..2] == ["edge", "regional"], "{traced:?}");
    ensure!(traced.hops.last().is_some_and(|hop| hop.node == "origin"), "{traced:?}");

    let watch = async || -> Result<Requests> {
        let target = "/v1/requests?watch=7&status=5xx&path=/fails/*";
        Ok(from_slice(&command(through, Method::GET, target, &Value::Null).await?.body)?)
    };
    ensure!(watch().await?.requests.is_empty());
    stage.origin.ail(Some(StatusCode::BAD_GATEWAY));
    for door in stage.doors() {
        ensure!(get(door, "/fails/%3Cscript%3E").await?.status == StatusCode::BAD_GATEWAY);
        get(door, "/page/1").await?;
    }
    let mut seen = Vec::new();
    eventually("both failures", async || {
        seen.extend(watch().await?.requests);
        ensure!(seen.len() == 2, "{seen:?}");
        Ok(())
    })
    .await?;
    ensure!(seen.iter().all(|one| one.url.ends_with("/fails/%3Cscript%3E")), "{seen:?}");
    // A single failed request is no problem.
    for (door, at) in stage.doors().into_iter().cycle().zip(0..8) {
        get(door, &format!("/fails/%3Cscript%3E?{at}")).await?;
    }
    let failing = is_wrong(&stage, &["the origin of demo fails (127.0.0.1:"]).await?;
    ensure!(failing.urls[0].url == "demo.example/fails/%3Cscript%3E", "{failing:?}");
    let said = shoal_at(through, &["top", "--by=errors"]).await?.well()?;
    ensure!(said.starts_with("The origin of demo fails (127.0.0.1:"), "{said}");

    stage.kill(&name("edge-us-1")).await?;
    let began = Instant::now();
    let without = traffic(&stage).await?;
    ensure!(began.elapsed().as_secs() < 2, "a dead node was waited for");
    ensure!(without.silent == ["edge-us-1"], "{without:?}");
    stage.end().await
}
