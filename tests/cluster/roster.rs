//! A node for which the roster has no room exits with the reason, and the mesh goes on.

use anyhow::{Result, bail, ensure};
use control::Command;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::Method;
use model::{Instance, Member, Tier, Tiers};
use serde_json::Value;
use transport::Target;
use wire::hello::Kind;
use wire::log::Fate;

use crate::cluster::stage::{DEADLINE, Stage, cast, command, eventually, name};
use crate::cluster::strangers::{instance, links, load, submission};

/// Members with the longest names and IPv4 addresses that fit beside two with short names.
const LONG_NAMES_MAX: usize = 500;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_beyond_the_limit_of_the_roster_exits_with_the_reason() -> Result<()> {
    let late = name(&format!("edge-eu-{}", "9".repeat(55)));
    let mut stage = Stage::set(&cast(&["mid-eu-1", "mid-eu-2", late.as_str()]), 1).await?;
    stage.kill(&late).await?;
    let admin = stage.mesh.nodes[0].admin;
    eventually("the dead node is removed", async || {
        let target = format!("/v1/nodes/{late}");
        ensure!(command(admin, Method::DELETE, &target, &Value::Null).await?.status.is_success());
        Ok(())
    })
    .await?;
    std::fs::remove_dir_all(stage.directory().join(late.as_str()))?;
    stage.kill(&name("mid-eu-2")).await?;
    fill(&stage).await?;

    stage.mesh.node_mut(&late).start()?;
    ensure!(!tokio::time::timeout(DEADLINE, stage.mesh.node_mut(&late).ended()).await??);
    let said = stage.mesh.node(&late).last_log_lines();
    for words in ["the roster is full", "its 502 nodes", "`shoal delete node`", "shorter names"] {
        ensure!(said.contains(words), "no {words:?} in {said}");
    }
    stage.publish().await?;
    ensure!(stage.status(stage.anyone()?).await?.nodes.len() == LONG_NAMES_MAX + 2);
    stage.end().await
}

/// Lists edges that do not run, in place of the stopped `mid-eu-2`, which may forward their joins.
async fn fill(stage: &Stage) -> Result<()> {
    let links = &links(load(stage, "mid-eu-2")?, instance(stage, "mid-eu-2")?)?;
    let leader = &Target::Seed(stage.mesh.nodes[0].mesh_address);
    let joins = (0..LONG_NAMES_MAX).map(|number| async move {
        let member = Member {
            name: name(&format!("{number:063}")),
            instance: Instance(number as u64),
            region: "eu".parse()?,
            tiers: Tiers::only(Tier::Edge),
            capacity: 1,
            address: links.local_addr(),
        };
        let join = submission(Command::Join { member, replaces: None });
        match Fate::decode(&links.call(leader, Kind::Submit, join, DEADLINE).await?)? {
            Fate::Committed { outcome, .. } => Ok(follow::read_outcome(&outcome)?.map(drop)?),
            other => bail!("member {number}: {other:?}"),
        }
    });
    stream::iter(joins).buffer_unordered(50).try_collect().await
}
