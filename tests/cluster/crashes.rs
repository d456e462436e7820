//! Stops and crashes lose neither a change of the configuration, nor what only voters hold.

use anyhow::{Result, ensure};
use http::StatusCode;
use model::NodeName;

use crate::cluster::log_space::fill;
use crate::cluster::lost_logs::{data_dir, has_logged, mesh};
use crate::cluster::operator::Operator;
use crate::cluster::small_meshes::stop;
use crate::cluster::stage::{Stage, eventually, get, name};

/// Returns when all nodes have applied it.
async fn set_password(stage: &Stage) -> Result<()> {
    let operator = Operator::at(stage, "n0");
    let file = format!(
        "[[site]]\nname = 'demo'\norigin = 'http://{}'\n[[site.rules]]\nwhen.path = '/staff'\n\
         basic_auth.users.ann = '{{SHA}}UWuXg/ylF+7L0dBk2i0WUxCxl1k='",
        stage.origin.address
    );
    operator.write("demo.toml", file)?;
    operator.ok("apply demo.toml").await.map(drop)
}

/// The status of the first response that `node` gives.
async fn status(stage: &Stage, node: &NodeName, path: &str) -> Result<StatusCode> {
    eventually("it answers", async || Ok(get(stage.mesh.node(node).http, path).await?.status)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_killed_node_serves_alone_with_the_last_password() -> Result<()> {
    let mut stage = mesh(4, "").await?;
    let nodes = ["n0", "n1", "n2", "n3"].map(name);
    set_password(&stage).await?;
    for node in &nodes {
        stage.kill(node).await?;
    }
    for node in &nodes {
        stage.mesh.node_mut(node).start()?;
        ensure!(status(&stage, node, "/staff").await? == StatusCode::UNAUTHORIZED, "{node}");
        ensure!(status(&stage, node, "/page").await? == StatusCode::OK, "{node}");
        stage.kill(node).await?;
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_could_not_store_a_password_waits_for_it_after_a_crash() -> Result<()> {
    let mut stage = mesh(2, "").await?;
    let [n0, n1] = ["n0", "n1"].map(name);
    fill(&stage, stage.mesh.node(&n1), stage.mesh.node(&n0)).await?;
    set_password(&stage).await?;
    stage.kill(&n1).await?;
    stage.kill(&n0).await?;
    stage.mesh.node_mut(&n1).start()?;
    has_logged(&stage, &n1, "could not store the last change").await?;
    let early = tokio::spawn(get(stage.mesh.node(&n1).http, "/staff"));
    stage.revive(&n0).await?;
    ensure!(early.await??.status == StatusCode::UNAUTHORIZED);
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn access_keys_move_with_the_only_vote() -> Result<()> {
    let mut stage = mesh(2, "").await?;
    let [n0, n1] = ["n0", "n1"].map(name);
    let [first, second] = [&n0, &n1].map(|node| data_dir(&stage, node).join("access-keys"));
    Operator::at(&stage, "n0").ok("token create deploy --can purge --aws").await?;
    let keys = std::fs::read(&first)?;
    ensure!(!second.exists());
    stop(&mut stage, &n0).await?;
    ensure!(std::fs::read(&second)? == keys);
    stage.revive(&n0).await?;
    eventually("the former voter deletes its copy", async || {
        ensure!(!first.exists());
        Ok(())
    })
    .await?;
    stage.end().await
}
