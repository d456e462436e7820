//! The mesh places shields near the origin, and goes around a node that cannot connect to it.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use http::Method;
use local::Spec;
use local::client::{self, Call};
use tokio::process::Command;

use crate::cluster::connector::{self, Connector};
use crate::cluster::operator::Operator;
use crate::cluster::stage::{DEADLINE, HOST, Stage, eventually, field, get, name};

const NAMED: &str = "ode b cannot connect to the origin of demo";

/// The node `a` founds the mesh and leads it.
fn nodes(regions: &[&str]) -> Vec<Spec> {
    let named = ["a", "b", "c"].into_iter().zip(regions);
    named.map(|(node, region)| Spec::new(node, region, "edge,regional,shield")).collect()
}

async fn apply(operator: &Operator, origin: &str) -> Result<()> {
    let site = format!("[[site]]\nname = 'demo'\ndomains = ['{HOST}']\norigin = '{origin}'\n");
    operator.write("site.toml", site)?;
    operator.ok("apply site.toml").await.map(drop)
}

/// Restarts `node` with a hosts file in which `localhost` is not the origin's address.
async fn block(stage: &mut Stage, node: &str) -> Result<Option<PathBuf>> {
    if !Command::new("unshare").args(["-rm", "true"]).status().await.is_ok_and(|it| it.success()) {
        crate::skip::missing("a working `unshare --mount`");
        return Ok(None);
    }
    let hosts = stage.directory().join("hosts");
    std::fs::write(&hosts, "127.0.0.2 localhost\n")?;
    let program = stage.directory().join("blocked");
    let script = format!(
        "#!/bin/sh\nexec unshare -rm sh -c 'mount --bind \"$0\" /etc/hosts && exec \"$@\"' \
         '{}' '{}' \"$@\"\n",
        hosts.display(),
        env!("CARGO_BIN_EXE_shoal")
    );
    std::fs::write(&program, script)?;
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755))?;
    stage.kill(&name(node)).await?;
    stage.mesh.node_mut(&name(node)).upgrade(&program);
    stage.revive(&name(node)).await?;
    Ok(Some(hosts))
}

/// Writes and misses work at every edge, and each reaches the origin once.
async fn all_edges_work(stage: &Stage, round: &str) -> Result<()> {
    for number in 0..12 {
        let page = format!("/{round}/page-{number}");
        let order = format!("/{round}/order-{number}");
        for edge in stage.doors() {
            let write =
                Call { method: Method::POST, body: "order".into(), ..Call::get(HOST, &order) };
            let answer = client::send(edge, write, DEADLINE).await?;
            ensure!(answer.body == "order", "{order}: {:?}", answer.headers);
            ensure!(get(edge, &page).await?.status == 200);
        }
        ensure!(stage.origin.requests(&page) == 1, "{page}");
        ensure!(stage.origin.requests(&order) == stage.doors().len() as u64, "{order}");
    }
    Ok(())
}

async fn uses_shields(stage: &Stage, expect: &str) -> Result<()> {
    eventually(&format!("all nodes use the shields of {expect}"), async || {
        for node in ["a", "b"] {
            let status = Operator::at(stage, node).json("status origins").await?;
            ensure!(status["origins"][0]["shield"] == expect, "{status}");
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_cannot_connect_goes_through_another_and_is_named_until_it_can() -> Result<()> {
    let mut stage = Stage::set(&nodes(&["eu"; 3]), 3).await?;
    let Some(hosts) = block(&mut stage, "b").await? else { return stage.end().await };
    stage.settled(3).await?;
    let operator = Operator::at(&stage, "a");
    let origin = format!("localhost:{}", stage.origin.address.port());

    apply(&operator, &format!("{origin} via=b")).await?;
    for edge in stage.doors() {
        let answer = client::send(edge, Call::get(HOST, "/unnamed"), DEADLINE).await?;
        ensure!(answer.status == 502, "only a named node may connect");
    }
    apply(&operator, &format!("{origin} via=b via=c")).await?;
    all_edges_work(&stage, "via").await?;
    apply(&operator, &format!("{origin} via=*")).await?;
    all_edges_work(&stage, "plain").await?;

    ensure!(operator.ok("top").await?.contains(NAMED));
    let other = operator.with_token(&operator.token("other --site blog --can read").await?);
    ensure!(!other.ok("top").await?.contains(NAMED));
    std::fs::write(hosts, "127.0.0.1 localhost\n")?;
    eventually("the node connects by itself again", async || {
        ensure!(!operator.ok("top").await?.contains(NAMED));
        Ok(())
    })
    .await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn distant_regions_agree_on_shields_that_reach_the_origin() -> Result<()> {
    let mut stage = Stage::wired(&nodes(&["eu", "us"]), 1, "").await?;
    // The restart makes new connections, which have only had this delay.
    stage.mesh.wires().delay_all(Duration::from_millis(20));
    if block(&mut stage, "a").await?.is_none() {
        return stage.end().await;
    }
    stage.settled(1).await?;
    let operator = Operator::at(&stage, "a");
    apply(&operator, &format!("{} via=a", stage.origin.address)).await?;
    uses_shields(&stage, "eu").await?;
    apply(&operator, &format!("localhost:{} via=*", stage.origin.address.port())).await?;
    uses_shields(&stage, "us").await?;
    for number in 0..12 {
        let answer = get(stage.mesh.node(&name("b")).http, &format!("/near-{number}")).await?;
        ensure!(!field(&answer, "cache-status").contains(','), "{:?}", answer.headers);
    }
    all_edges_work(&stage, "far").await?;
    let origin = "{ id = 'origin', domain_name = 'localhost', http_port = 1, requests_max = 30 }";
    let site = format!("[[site]]\nname = 'demo'\ndomains = ['{HOST}']\norigins = [{origin}]\n");
    operator.write("site.toml", site)?;
    operator.ok("apply site.toml").await?;
    uses_shields(&stage, "all").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connector_that_cannot_reach_the_origin_gets_no_requests() -> Result<()> {
    let stage = Stage::set(&nodes(&["eu"]), 1).await?;
    let operator = Operator::at(&stage, "a");
    apply(&operator, "tunnel://demo").await?;
    let token = connector::create(operator.admin, "demo").await?;
    let missing = format!("unix:{}", stage.directory().join("missing.sock").display());
    let mut connectors = Vec::new();
    for to in [stage.origin.address.to_string(), missing] {
        let connector = Connector::start(&token, &to, stage.directory())?;
        connector.says("is connected to", 1).await?;
        connectors.push(connector);
    }
    // Together they need several connections.
    futures_util::future::try_join_all(["1", "2", "3"].map(|it| all_edges_work(&stage, it)))
        .await?;
    stage.end().await
}
