//! Nodes that come back at other addresses, as restarted pods do.

use anyhow::{Result, ensure};

use crate::cluster::lost_logs::{mesh, purge};
use crate::cluster::stage::{eventually, name};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_that_all_come_back_at_new_addresses_regain_their_quorum() -> Result<()> {
    let mut stage = mesh(3, "").await?;
    let nodes = ["n0", "n1", "n2"].map(name);
    for node in &nodes {
        stage.kill(node).await?;
        stage.mesh.node_mut(node).relocate()?;
    }
    let seed = stage.mesh.node(&nodes[0]).mesh_address;
    // The seed starts last, and every node advertises a name.
    for node in nodes.iter().rev() {
        let process = stage.mesh.node_mut(node);
        if process.mesh_address != seed {
            process.set_flag("seed", format!("localhost:{}", seed.port()));
        }
        process.set_flag("advertise", format!("localhost:{}", process.mesh_address.port()));
        process.start()?;
    }
    stage.settled(3).await?;
    stage.is_served("/page", purge(&stage, &nodes[2]).await?).await?;
    eventually("the roster has the new addresses", async || {
        for listed in stage.status(stage.anyone()?).await?.nodes {
            ensure!(listed.address == stage.mesh.node(&name(&listed.name)).mesh_address);
        }
        Ok(())
    })
    .await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_has_moved_is_not_called_dead_while_its_old_address_is_dialled() -> Result<()> {
    let (mut stage, moved) = (mesh(3, "").await?, name("n1"));
    stage.kill(&moved).await?;
    stage.mesh.node_mut(&moved).relocate()?;
    stage.revive(&moved).await?;
    stage.settled(3).await?;
    // Long enough for two dials of the old address to time out.
    let (looks, mut dead) = (80, 0);
    let mut ticks = tokio::time::interval(model::limits::HANDSHAKE * 5 / 2 / looks);
    for _ in 0..looks {
        ticks.tick().await;
        let status = stage.status(stage.anyone()?).await?;
        dead += u32::from(status.nodes.iter().any(|node| node.name == "n1" && !node.alive));
    }
    ensure!(dead <= 2, "dead in {dead} of {looks} looks");
    stage.end().await
}
