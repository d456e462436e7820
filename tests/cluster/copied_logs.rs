//! Data directories that are restored from a backup, or moved to another disk.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use local::Spec;
use model::NodeName;

use crate::cluster::lost_logs::{
    data_dir, has_logged, instance, mesh, purge, purge_survives, refuses,
};
use crate::cluster::program::shoal;
use crate::cluster::stage::{Stage, long_timeouts, name};

/// Copies all but the cache. Files that exist in `to` are overwritten in place, as by a snapshot of
/// the block device.
fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    let parts = ["raft", "instance", "member.toml"].map(|part| from.join(part));
    ensure!(Command::new("cp").arg("-a").args(parts).arg(to).status()?.success());
    Ok(())
}

fn restore(backup: &Path, data_dir: &Path) -> Result<()> {
    fs::remove_dir_all(data_dir.join("raft"))?;
    copy(backup, data_dir)
}

/// Kills the node, and copies its data directory.
async fn back_up(stage: &mut Stage, node: &NodeName) -> Result<PathBuf> {
    let backup = stage.directory().join(format!("{node}.backup"));
    stage.kill(node).await?;
    copy(&data_dir(stage, node), &backup)?;
    Ok(backup)
}

async fn recover(stage: &Stage, node: &NodeName, how: &str) -> Result<String> {
    let data_dir = format!("--data-dir={}", data_dir(stage, node).display());
    shoal(&["recover", &data_dir, how]).await?.well()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_from_a_backup_does_not_help_to_lose_a_purge() -> Result<()> {
    let (mut stage, n2) = (mesh(3, "").await?, name("n2"));
    let backup = back_up(&mut stage, &n2).await?;
    stage.revive(&n2).await?;
    stage.settled(3).await?;
    purge_survives(stage, |data_dir| restore(&backup, data_dir)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_from_a_disk_snapshot_is_found_out_by_the_leader_and_joins_again() -> Result<()> {
    // Only the leader that got the acknowledgement knows of it, so there must be no election.
    let nodes = ["n0", "n1", "n2"].map(|name| Spec::new(name, "eu", "edge,regional,shield"));
    let mut stage = Stage::serving(&long_timeouts(nodes), 3).await?;
    let leader = stage.leader().await?;
    let node = name(if leader.as_str() == "n2" { "n0" } else { "n2" });
    let before = instance(&stage, &node)?;
    let snapshot = back_up(&mut stage, &node).await?;
    stage.revive(&node).await?;
    stage.settled(3).await?;
    let version = purge(&stage, &leader).await?;
    stage.kill(&node).await?;
    copy(&snapshot, &data_dir(&stage, &node))?;
    stage.revive(&node).await?;
    has_logged(&stage, &node, "lacks entries that this node had acknowledged").await?;
    has_logged(&stage, &node, "is older than what this node acknowledged").await?;
    stage.settled(3).await?;
    ensure!(instance(&stage, &node)? != before);
    stage.is_served("/page", version).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_that_were_all_moved_to_other_disks_continue_once_that_is_confirmed() -> Result<()> {
    let mut stage = mesh(3, "").await?;
    let nodes = ["n0", "n1", "n2"].map(name);
    stage.is_served("/page", 0).await?;
    let version = purge(&stage, &nodes[0]).await?;
    let before = instance(&stage, &nodes[0])?;
    for node in &nodes {
        let copy = back_up(&mut stage, node).await?;
        restore(&copy, &data_dir(&stage, node))?;
    }
    // The first one is started too early, and gives its log up.
    stage.mesh.node_mut(&nodes[0]).start()?;
    has_logged(&stage, &nodes[0], "Moving a data directory").await?;
    stage.kill(&nodes[0]).await?;
    for node in &nodes {
        recover(&stage, node, "--moved").await?;
        stage.mesh.node_mut(node).start()?;
    }
    stage.settled(3).await?;
    ensure!(instance(&stage, &nodes[0])? == before);
    stage.is_served("/page", version).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_voter_from_a_backup_continues_in_a_new_epoch() -> Result<()> {
    let (mut stage, n0) = (mesh(2, "").await?, name("n0"));
    stage.is_served("/page", 0).await?;
    let backup = back_up(&mut stage, &n0).await?;
    stage.revive(&n0).await?;
    let version = purge(&stage, &n0).await?;
    stage.kill(&n0).await?;
    restore(&backup, &data_dir(&stage, &n0))?;
    refuses(&mut stage, &n0, "If it is a backup, run `shoal recover").await?;
    ensure!(recover(&stage, &n0, "--plan").await?.contains("mesh epoch 1"));
    recover(&stage, &n0, "--yes").await?;
    stage.revive(&n0).await?;
    stage.settled(1).await?;
    stage.is_served("/page", version).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_node_runs_on_a_copy_of_its_data_directory() -> Result<()> {
    let (mut stage, n0) = (mesh(1, "").await?, name("n0"));
    let (before, copy) = (instance(&stage, &n0)?, back_up(&mut stage, &n0).await?);
    restore(&copy, &data_dir(&stage, &n0))?;
    stage.revive(&n0).await?;
    ensure!(instance(&stage, &n0)? == before);
    stage.is_served("/page", 0).await?;
    stage.end().await
}
