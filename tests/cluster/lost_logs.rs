//! A node whose log is missing or damaged never counts as the voter that it was. It joins as a new
//! member, and no step that its messages name loses a purge.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use http::{Method, StatusCode};
use local::client::{self, Call};
use local::{Process, Spec};
use model::{Level, NodeName};
use serde_json::json;
use transport::{Authority, Validity};

use crate::cluster::program::shoal;
use crate::cluster::stage::{DEADLINE, Stage, command, eventually, get, name};

const LEASE: &str = "[mesh]\nlease_seconds = 2\n";

/// A mesh of nodes `n0`, `n1`, … with every tier. `n1` has a disk cache.
pub(super) async fn mesh(nodes: usize, config: &str) -> Result<Stage> {
    let spec = |n| Spec::new(&format!("n{n}"), "eu", "edge,regional,shield");
    let with_disk = |n| if n == 1 { spec(n).with("--disk-gib=1") } else { spec(n) };
    let specs: Vec<_> = (0..nodes).map(with_disk).collect();
    let voters = if nodes < 3 { 1 } else { 3 };
    let stage = Stage::set_with(&specs, voters, &format!("{LEASE}{config}")).await?;
    stage.publish().await?;
    Ok(stage)
}

pub(super) fn data_dir(stage: &Stage, node: &NodeName) -> PathBuf {
    stage.directory().join(node.as_str())
}

pub(super) fn instance(stage: &Stage, node: &NodeName) -> Result<String> {
    Ok(fs::read_to_string(data_dir(stage, node).join("instance"))?)
}

/// Changes `/page` at the origin and purges it; returns the new version.
pub(super) async fn purge(stage: &Stage, through: &NodeName) -> Result<u64> {
    let version = stage.origin.raise("/page");
    let key = format!("version {version}");
    stage.purge_until(stage.mesh.node(through), "/page", &key, Level::Fenced).await?;
    Ok(version)
}

pub(super) async fn readyz(node: &Process) -> Result<(StatusCode, String)> {
    let answer = client::send(node.admin, Call::get("localhost", "/readyz"), DEADLINE).await?;
    Ok((answer.status, String::from_utf8_lossy(&answer.body).into_owned()))
}

pub(super) async fn has_logged(stage: &Stage, node: &NodeName, words: &str) -> Result<()> {
    eventually(words, async || {
        ensure!(stage.mesh.node(node).log()?.contains(words));
        Ok(())
    })
    .await
}

/// Starts a node that must refuse to, with a message that has `words`.
pub(super) async fn refuses(stage: &mut Stage, node: &NodeName, words: &str) -> Result<()> {
    stage.mesh.node_mut(node).start()?;
    has_logged(stage, node, words).await?;
    ensure!(!stage.mesh.node_mut(node).ended().await?);
    Ok(())
}

/// Only n0 and n2 have a fenced purge. Both die, `harm` is done to n2's data directory, and n1 and
/// n2 are started.
pub(super) async fn purge_survives(
    mut stage: Stage,
    harm: impl FnOnce(&Path) -> Result<()>,
) -> Result<()> {
    let [n0, n1, n2] = ["n0", "n1", "n2"].map(name);
    stage.is_served("/page", 0).await?;
    stage.mesh.node(&n1).signal(rustix::process::Signal::TERM)?;
    stage.mesh.node_mut(&n1).ended().await?;
    let version = purge(&stage, &n0).await?;
    let before = instance(&stage, &n2)?;
    stage.kill(&n0).await?;
    stage.kill(&n2).await?;
    harm(&data_dir(&stage, &n2))?;

    stage.mesh.node_mut(&n1).start()?;
    stage.mesh.node_mut(&n2).set_flag("seed", "127.0.0.1:9");
    stage.mesh.node_mut(&n2).start()?;
    let behind = stage.mesh.node(&n1);
    eventually("both run", async || readyz(stage.mesh.node(&n2)).await.and(readyz(behind).await))
        .await?;
    ensure!(instance(&stage, &n2)? != before, "n2 kept its instance");
    // Time enough for several elections.
    let body = json!({ "distribution": "demo", "paths": ["/other"], "timeout_ms": 4_000 });
    let answer = command(behind.admin, Method::POST, "/v1/invalidations", &body).await?;
    ensure!(answer.status == StatusCode::SERVICE_UNAVAILABLE, "n1 and n2 have a quorum");
    let body = get(behind.http, "/page").await?.body;
    ensure!(body == format!("/page version {version}\n"), "{body:?}");

    stage.revive(&n0).await?;
    stage.settled(3).await?;
    stage.is_served("/page", version).await?;
    stage.end().await
}

fn truncate(data_dir: &Path) -> Result<()> {
    Ok(fs::File::options().write(true).open(data_dir.join("raft/sled/db"))?.set_len(256)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_with_a_damaged_log_does_not_help_to_lose_a_purge() -> Result<()> {
    purge_survives(mesh(3, "").await?, truncate).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_whose_log_was_moved_away_does_not_help_to_lose_a_purge() -> Result<()> {
    let away = |data_dir: &Path| Ok(fs::rename(data_dir.join("raft"), data_dir.join("away"))?);
    purge_survives(mesh(3, "").await?, away).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_founder_with_bootstrap_joins_its_mesh_whatever_it_has_lost() -> Result<()> {
    let (mut stage, n0) = (mesh(3, "").await?, name("n0"));
    let data_dir = data_dir(&stage, &n0);
    let formed = |stage: &Stage| {
        stage.mesh.node(&n0).log().map(|log| log.matches("formed a new mesh").count())
    };
    stage.kill(&n0).await?;
    fs::remove_dir_all(data_dir.join("raft"))?;
    stage.revive(&n0).await?;
    stage.settled(3).await?;
    stage.is_served("/page", 0).await?;

    // With nothing on its disk, only the members that dial it show that there is a mesh.
    let tls = stage.directory().join("tls");
    let issue = |age| -> Result<()> {
        #[expect(clippy::disallowed_methods, reason = "certificates have dates")]
        let validity = Validity::of_node(SystemTime::now() - Duration::from_secs(age));
        let (region, tiers) = ("eu".parse()?, model::Tiers::ALL);
        ["n0.pem", "n0.key"].iter().try_for_each(|file| fs::remove_file(tls.join(file)))?;
        Ok(Authority::load(&tls)?.issue(&n0, &region, tiers, validity)?.save(&tls)?)
    };
    for age_seconds in [3_600, 0] {
        stage.kill(&n0).await?;
        fs::remove_dir_all(&data_dir)?;
        issue(age_seconds)?;
        stage.mesh.node_mut(&n0).start()?;
        stage.settled(3).await?;
        stage.is_served("/page", 0).await?;
        ensure!(age_seconds == 0 || formed(&stage)? == 1, "it formed a second mesh");
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_voter_with_a_damaged_log_says_how_the_mesh_continues() -> Result<()> {
    let mut stage = mesh(2, "").await?;
    let [n0, n1] = ["n0", "n1"].map(name);
    let [damaged, other] = [&n0, &n1].map(|node| data_dir(&stage, node));
    stage.is_served("/page", 0).await?;
    stage.mesh.node(&n1).signal(rustix::process::Signal::TERM)?;
    stage.mesh.node_mut(&n1).ended().await?;
    let version = purge(&stage, &n0).await?;
    stage.kill(&n0).await?;
    truncate(&damaged)?;
    refuses(&mut stage, &n0, "first recover the mesh on another regional or shield").await?;
    ensure!(!damaged.join("lost").exists(), "it moved a log that nobody else has");

    shoal(&["recover", &format!("--data-dir={}", other.display()), "--yes"]).await?.well()?;
    stage.revive(&n1).await?;
    fs::remove_dir_all(damaged.join("raft"))?;
    fs::remove_file(damaged.join("instance"))?;
    stage.revive(&n0).await?;
    stage.settled(1).await?;
    stage.is_served("/page", version).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_node_without_its_log_forms_a_new_mesh_only_when_told_to() -> Result<()> {
    let (mut stage, n0) = (mesh(1, "").await?, name("n0"));
    let data_dir = data_dir(&stage, &n0);
    stage.is_served("/page", 0).await?;
    let version = purge(&stage, &n0).await?;
    stage.kill(&n0).await?;
    fs::remove_dir_all(data_dir.join("raft"))?;
    refuses(&mut stage, &n0, "To form a new, empty mesh instead, delete").await?;
    fs::remove_file(data_dir.join("member.toml"))?;
    stage.revive(&n0).await?;
    stage.publish().await?;
    stage.is_served("/page", version).await?;
    stage.end().await
}
