//! The log on disk: it stays small, and a node that cannot write it says so and recovers.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use http::Method;
use local::Process;
use local::client::{self, Call};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::json;

use crate::cluster::lost_logs::{data_dir, instance, mesh, purge, readyz};
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{DEADLINE, Stage, command, eventually, name, votes};

/// Puts about half a mebibyte into the log.
async fn purge_many(through: &Process) -> Result<()> {
    let paths: Vec<_> = (0..300).map(|n| format!("/{n}/{}", "x".repeat(1_700))).collect();
    let body = json!({ "distribution": "demo", "paths": paths, "wait": "committed" });
    let answer = command(through.admin, Method::POST, "/v1/invalidations", &body).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(())
}

/// A limit on the size of files stands for a full disk.
fn limit_files(node: &Process, bytes: Option<u64>) -> Result<()> {
    let pid = Pid::from_raw(i32::try_from(node.id().context("it does not run")?)?);
    prlimit(pid, Resource::Fsize, Rlimit { current: bytes, maximum: None })?;
    Ok(())
}

fn bytes_in(path: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(path) else {
        return path.metadata().map_or(0, |file| file.blocks() * 512);
    };
    entries.flatten().map(|entry| bytes_in(&entry.path())).sum()
}

/// Fills the disk of `node` until it says so.
pub(super) async fn fill(stage: &Stage, node: &Process, through: &Process) -> Result<()> {
    limit_files(node, Some(600_000))?;
    eventually("the node says that its disk is full", async || {
        purge_many(through).await?;
        let (status, text) = readyz(node).await?;
        ensure!(status.is_success() && text.contains("disk under its log is full"), "{text}");
        Ok(())
    })
    .await?;
    stage.is_served("/page", 0).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_with_a_full_disk_says_so_everywhere_and_votes_again_when_there_is_space()
-> Result<()> {
    let mut stage = mesh(3, "").await?;
    let full = stage.leader().await?;
    let mut others = ["n0", "n1", "n2"].map(name).into_iter().filter(|node| *node != full);
    let (other, third) = (others.next().unwrap(), others.next().unwrap());
    let before = instance(&stage, &full)?;
    let (node, through) = (stage.mesh.node(&full), stage.mesh.node(&other));
    fill(&stage, node, through).await?;
    for command in ["status", "top"] {
        eventually(command, async || {
            let text = shoal_at(through.admin, &[command]).await?.out;
            ensure!(text.contains(&format!("{full} does not vote, since the disk")), "{text}");
            Ok(())
        })
        .await?;
    }
    let metrics = client::send(node.admin, Call::get("localhost", "/metrics"), DEADLINE).await?;
    ensure!(String::from_utf8_lossy(&metrics.body).contains("shoal_raft_log_failing 1"));

    limit_files(node, None)?;
    stage.settled(3).await?;
    ensure!(!readyz(node).await?.1.contains("disk") && instance(&stage, &full)? == before);
    stage.kill(&third).await?;
    stage.is_served("/page", purge(&stage, &other).await?).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spare_node_replaces_a_voter_with_a_full_disk() -> Result<()> {
    let stage = mesh(4, "[raft]\ngone_after_seconds = 2\n").await?;
    let leader = stage.leader().await?;
    let through = stage.mesh.node(&leader);
    let nodes = stage.status(through).await?.nodes;
    let full = nodes.iter().find(|node| votes(node) && node.name != leader.as_str()).unwrap();
    fill(&stage, stage.mesh.node(&name(&full.name)), through).await?;
    eventually("the other three vote", async || {
        let nodes = stage.status(through).await?.nodes;
        let is_right = |node: &manage::view::NodeStatus| match node.name == full.name {
            true => node.log_fault.as_deref() == Some("disk_full"),
            false => votes(node),
        };
        ensure!(nodes.iter().all(is_right), "{nodes:?}");
        Ok(())
    })
    .await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_commands_leave_a_small_log_on_voters_and_followers() -> Result<()> {
    let stage = mesh(2, "").await?;
    let nodes = ["n0", "n1"].map(name);
    for _ in 0..160 {
        purge_many(stage.mesh.node(&nodes[0])).await?;
    }
    purge(&stage, &nodes[0]).await?;
    for node in &nodes {
        let mebibytes = bytes_in(&data_dir(&stage, node).join("raft")) >> 20;
        ensure!(mebibytes < 60, "{node} keeps {mebibytes} MiB after 80 MiB of commands");
    }
    stage.end().await
}
