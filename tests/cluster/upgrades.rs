//! Upgrades: the nodes of a mesh are stopped and started anew one after the other, and from then on
//! speak a newer protocol with whoever knows it. No viewer on another edge sees an error.
//!
//! What is new in distributions stops the nodes that do not know it, and no others.

use anyhow::{Context, Result, ensure};
use http::Method;
use local::client::{self, Answer, Call};
use model::protocol::{NEWEST, OLDEST};
use model::test_switches::UNKNOWN_KEY;
use model::{Level, NodeName};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::cluster::stage::{DEADLINE, Stage, cast, command, eventually, five, get, name};
use crate::cluster::viewers::Viewers;

const PINNED: &str = "[mesh]\nprotocol = 7\n";
const VISITS: u64 = 30;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mesh_goes_to_the_next_protocol_node_by_node_and_no_viewer_notices() -> Result<()> {
    let mut stage = Stage::set_with(&five(), 3, PINNED).await?;
    stage.publish().await?;
    is_spoken(&stage, &[], OLDEST).await?;
    // From here on whoever starts speaks whatever it can.
    std::fs::write(stage.directory().join("node.toml"), "")?;
    let leader = stage.leader().await?;
    let voters = ["mid-eu-1", "mid-eu-2", "mid-us-1"].map(name);
    let edges = ["edge-eu-1", "edge-us-1"].map(name);
    let voters = voters.into_iter().filter(|voter| *voter != leader);
    let mut upgraded: Vec<NodeName> = Vec::new();
    for node in edges.into_iter().chain(voters).chain([leader.clone()]) {
        upgrade(&mut stage, &node).await.with_context(|| format!("{node} is upgraded"))?;
        upgraded.push(node.clone());
        let all = if upgraded.len() == five().len() { NEWEST } else { OLDEST };
        is_spoken(&stage, &upgraded, all).await?;
        let version = stage.origin.change();
        let key = format!("after {node}");
        let through = stage.mesh.node(&node);
        stage.purge_until(through, "/*", &key, Level::Fenced).await?;
        stage.is_served("/page", version).await.with_context(|| format!("{node} is upgraded"))?;
    }
    stage.end().await
}

/// SIGTERM, and back, while viewers are at work at the other edges.
async fn upgrade(stage: &mut Stage, node: &NodeName) -> Result<()> {
    let others = stage.mesh.edges().into_iter().filter(|edge| edge.spec.name != *node);
    let doors: Vec<_> = others.map(|edge| edge.http).collect();
    let viewers = Viewers::start(&doors, node.as_str(), stage.origin.version());
    viewers.answered(VISITS).await?;
    stage.mesh.node(node).signal(Signal::TERM)?;
    ensure!(stage.mesh.node_mut(node).ended().await?, "it did not end with exit code 0");
    viewers.answered(VISITS).await?;
    stage.revive(node).await?;
    stage.settled(3).await?;
    viewers.answered(VISITS).await?;
    let seen = viewers.end().await;
    let first = seen.failures.first().cloned().unwrap_or_default();
    ensure!(seen.failures.is_empty(), "{seen}, first {first}");
    Ok(())
}

/// `upgraded` speak [`NEWEST`], the others [`OLDEST`], and every node knows what all of them speak.
async fn is_spoken(stage: &Stage, upgraded: &[NodeName], by_all: u16) -> Result<()> {
    for node in stage.running() {
        eventually("what everybody speaks is known", async || {
            let status = stage.status(node).await?;
            let spoken = status.protocol;
            ensure!(spoken == Some(by_all), "{spoken:?} is spoken by all");
            for listed in &status.nodes {
                let newest = if upgraded.iter().any(|one| one.as_str() == listed.name) {
                    NEWEST
                } else {
                    OLDEST
                };
                ensure!(listed.protocol == Some(newest), "{} {:?}", listed.name, listed.protocol);
            }
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// A key that nodes do not know until they are upgraded.
const KEY: &str = "default_root_object";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(debug_assertions), ignore = "only a debug build can act as an older version")]
async fn a_node_that_does_not_know_a_key_is_fenced_until_it_is_upgraded() -> Result<()> {
    let names = ["mid-eu-1", "edge-eu-1", "edge-eu-2"];
    let older = cast(&names).into_iter().map(|spec| spec.with_variable(UNKNOWN_KEY, KEY));
    let mut stage = Stage::serving(&older.collect::<Vec<_>>(), 1).await?;
    let [leader, upgraded, old] = names.map(name);
    let plain = stage.origin.distribution("demo");
    let mut grown = plain.clone();
    grown[KEY] = json!("page");

    replace(&mut stage, &upgraded).await?;
    let refused = put(&stage, &upgraded, &grown).await?;
    let problem = client::problem(&refused);
    ensure!(problem.contains("on mid-eu-1 does not know this command: upgrade it"), "{problem}");

    // Until somebody uses the key, everybody reads what newer nodes write.
    replace(&mut stage, &leader).await?;
    let taken = put(&stage, &upgraded, &plain).await?;
    ensure!(taken.status.is_success(), "{}", client::problem(&taken));
    stage.settled(1).await?;

    let taken = put(&stage, &upgraded, &grown).await?;
    ensure!(taken.status.is_success(), "{}", client::problem(&taken));
    eventually("the old node says what to do", async || {
        let call = Call::get("localhost", "/readyz");
        let answer = client::send(stage.mesh.node(&old).admin, call, DEADLINE).await?;
        let said = String::from_utf8_lossy(&answer.body);
        ensure!(said.contains("upgrade this node"), "{said}");
        Ok(())
    })
    .await?;
    eventually("its log names the key, once", async || {
        let log = stage.mesh.node(&old).log()?;
        let lines: Vec<_> = log.lines().filter(|line| line.contains("upgrade this node")).collect();
        ensure!(lines.len() == 1 && lines[0].contains(KEY), "{lines:#?}");
        Ok(())
    })
    .await?;

    // It has missed this purge, and yet serves nothing from before.
    let version = stage.origin.change();
    let through = stage.mesh.node(&upgraded);
    stage.purge_until(through, "/*", "missed", Level::Fenced).await?;
    stage.is_served("/page", version).await?;

    replace(&mut stage, &old).await?;
    stage.settled(1).await?;
    for edge in stage.doors() {
        let answer = get(edge, "/").await?;
        ensure!(answer.body == format!("/page version {version}\n"), "{:?}", answer.body);
    }
    stage.end().await
}

/// SIGTERM, and back as a version that knows [`KEY`].
async fn replace(stage: &mut Stage, node: &NodeName) -> Result<()> {
    let process = stage.mesh.node_mut(node);
    process.spec.environment.clear();
    process.signal(Signal::TERM)?;
    ensure!(process.ended().await?, "{node} did not end with exit code 0");
    stage.revive(node).await.with_context(|| format!("{node} is upgraded"))
}

async fn put(stage: &Stage, through: &NodeName, distribution: &Value) -> Result<Answer> {
    let target = "/v1/distributions/demo?wait=committed";
    command(stage.mesh.node(through).admin, Method::PUT, target, distribution).await
}
