//! Real nodes go around a peer with a slow link, and `top` says so.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use local::{Bottleneck, Shape, Spec};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, eventually, field, get, name};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_node_loses_its_keys_until_it_recovers() -> Result<()> {
    let specs = ["one", "two", "thin"].map(|it| Spec::new(it, "eu", "edge,regional,shield"));
    let stage = Stage::wired(&specs, 3, "").await?;
    stage.publish().await?;
    let node = &stage.mesh.nodes[0];
    let mut round = 0;
    let mut is_asked = async || {
        round += 1;
        let targets = Vec::from_iter((0..12).map(|it| format!("/{round}/{it}?bytes=40000")));
        let answers = try_join_all(targets.iter().map(|it| get(node.http, it))).await?;
        anyhow::Ok(answers.iter().any(|it| field(it, "cache-status").contains("thin")))
    };
    let bottleneck =
        Some(Bottleneck { bytes_per_second: 125_000, buffer: Duration::from_millis(50) });
    stage.mesh.wires().burden(&name("thin"), Shape { bottleneck, ..Shape::default() });
    eventually("both others avoid it", async || {
        is_asked().await?;
        let top = shoal_at(node.admin, &["top"]).await?.well()?;
        ensure!(top.contains("The node thin is slow (") && top.contains("by one, two"), "{top}");
        Ok(())
    })
    .await?;
    ensure!(!is_asked().await?);
    stage.mesh.wires().burden(&name("thin"), Shape::default());
    eventually("it gets keys again", async || {
        ensure!(is_asked().await?);
        Ok(())
    })
    .await?;
    stage.end().await
}
