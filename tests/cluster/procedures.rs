//! Procedures of `docs/operating/`, followed step by step: purges hold throughout.

use std::fs;

use anyhow::{Result, ensure};

use crate::cluster::lost_logs::{mesh, purge};
use crate::cluster::program::{shoal, shoal_at};
use crate::cluster::stage::{Stage, eventually, name};

/// Kills a node and starts it again, so that its connections are new ones.
async fn reconnects(stage: &mut Stage, node: &str) -> Result<()> {
    stage.kill(&name(node)).await?;
    let version = purge(stage, &name("n0")).await?;
    stage.revive(&name(node)).await?;
    stage.is_served("/page", version).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_offline_authority_is_replaced_while_the_mesh_runs() -> Result<()> {
    let mut stage = mesh(3, "").await?;
    stage.is_served("/page", 0).await?;
    let (tls, new) = (stage.directory().join("tls"), stage.directory().join("new-ca"));
    let new_dir = new.display().to_string();
    shoal(&["ca", "init", &new_dir, "--mesh=local"]).await?.well()?;
    let [old_pem, new_pem] =
        [&tls, &new].map(|dir| fs::read_to_string(dir.join("ca.pem")).unwrap());
    fs::write(tls.join("ca.pem"), format!("{old_pem}{new_pem}"))?;
    for node in ["n0", "n1", "n2"] {
        let file = tls.join(format!("{node}.pem")).display().to_string();
        shoal(&["ca", "renew", &file, "--dir", &new_dir]).await?.well()?;
    }
    reconnects(&mut stage, "n1").await?;
    fs::write(tls.join("ca.pem"), new_pem)?;
    reconnects(&mut stage, "n2").await?;
    stage.settled(3).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_is_removed_for_good_and_started_again_obeys_the_purges_it_missed()
-> Result<()> {
    let (mut stage, [n0, n1]) = (mesh(3, "").await?, ["n0", "n1"].map(name));
    stage.is_served("/page", 0).await?;
    stage.mesh.node(&n1).signal(rustix::process::Signal::TERM)?;
    stage.mesh.node_mut(&n1).ended().await?;
    eventually("the node is deleted", async || {
        shoal_at(stage.mesh.node(&n0).admin, &["delete", "node", "n1"]).await?.well()
    })
    .await?;
    stage.settled(1).await?;
    let version = purge(&stage, &n0).await?;
    ensure!(stage.status(stage.mesh.node(&n0)).await?.nodes.len() == 2);
    stage.revive(&n1).await?;
    stage.is_served("/page", version).await?;
    stage.settled(3).await?;
    stage.end().await
}
