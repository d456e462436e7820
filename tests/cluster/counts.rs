//! Counts include what is only on disk, and lists and counts that are cut short say so.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, cast, eventually, get, long_timeouts, name};

/// More than a node lists.
const OBJECTS: usize = 450;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copies_on_disk_are_counted_and_what_is_left_out_is_said() -> Result<()> {
    let disk = "[[cache.disk]]\nsize_gib = 1\n";
    let mut stage =
        Stage::set_with(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1, disk).await?;
    stage.publish().await?;
    let (edge, admin) = (name("edge-eu-1"), stage.mesh.node(&name("mid-eu-1")).admin);
    let say = async |words: &[&str]| shoal_at(admin, words).await?.well();
    let json = async |words: &[&str]| {
        anyhow::Ok(serde_json::from_str::<Value>(&say(&[words, &["--json"]].concat()).await?)?)
    };
    let is_written = async || {
        let stat = say(&["cache", "stat"]).await?;
        ensure!(stat.matches(&format!("works: {OBJECTS} entries")).count() == 2, "{stat}");
        Ok(())
    };
    for object in 0..OBJECTS {
        get(stage.mesh.node(&edge).http, &format!("/{object}")).await?;
    }
    eventually("all is written", is_written).await?;

    stage.kill(&edge).await?;
    stage.settled(1).await?;
    let plan = say(&["purge", "--all", "--plan"]).await?;
    ensure!(plan.contains("at least 450 copies") && plan.contains("edge-eu-1 did not"), "{plan}");
    let listed = say(&["cache", "ls"]).await?;
    ensure!(listed.ends_with("not shown: mid-eu-1\nno answer from edge-eu-1\n"), "{listed}");
    ensure!(json(&["cache", "ls"]).await?["truncated"] == json!(["mid-eu-1"]));

    // The edge has its copies only on disk now; the other node has each in memory too.
    stage.revive(&edge).await?;
    stage.settled(1).await?;
    eventually("the disk is loaded", is_written).await?;
    let plan = say(&["purge", "--all", "--plan"]).await?;
    ensure!(plan.starts_with("plan: 900 copies"), "{plan}");
    for (path, copies) in [("/7", 2), ("/7", 0)] {
        let removed = &json(&["purge", path]).await?["removed"];
        ensure!(removed["copies"] == copies && removed["unfinished"] == json!([]), "{removed}");
    }

    ensure!(say(&["invalidations", "--limit=1"]).await?.contains("earlier purges are not shown"));
    ensure!(json(&["invalidations", "--limit=3"]).await?["truncated"] == false);
    stage.end().await
}
