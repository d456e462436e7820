//! `shoal retire` on real nodes.

use anyhow::{Result, ensure};
use local::Spec;
use manage::view::HandOver;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, get, long_timeouts, name};

const OBJECTS: u64 = 80;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retired_node_hands_its_disk_over_and_the_last_owner_stays() -> Result<()> {
    let specs = ["stays", "goes"]
        .map(|it| Spec::new(it, "eu", "edge,regional,shield").with("--disk-gib=0.25"));
    let mut stage = Stage::serving(&long_timeouts(specs), 1).await?;
    let get_all = async |edge| {
        for number in 0..OBJECTS {
            ensure!(get(edge, &format!("/{number}?bytes=30000")).await?.body.len() == 30_000);
        }
        Ok(())
    };
    let goes = name("goes");
    get_all(stage.mesh.node(&goes).http).await?;
    stage.mesh.node(&goes).signal(rustix::process::Signal::TERM)?;
    stage.mesh.node_mut(&goes).ended().await?;
    stage.revive(&goes).await?;
    stage.settled(1).await?;

    let admin = stage.mesh.nodes[0].admin;
    let said = shoal_at(admin, &["retire", "goes", "--rate-mbps=8", "--json"]).await?.well()?;
    let done: HandOver = serde_json::from_str(&said)?;
    ensure!(
        (10..OBJECTS).contains(&done.copied) && done.copied_bytes == 30_000 * done.copied,
        "{said}"
    );
    let again = shoal_at(admin, &["retire", "goes"]).await?.well()?;
    ensure!(
        again.contains(" 0 cache entries") && again.contains("shoal delete node goes"),
        "{again}"
    );
    shoal_at(admin, &["retire", "stays"]).await?.refuses(&["no other regional or shield"])?;
    let status = stage.status(&stage.mesh.nodes[0]).await?;
    ensure!(status.nodes.iter().all(|it| it.draining == (it.name == "goes")));

    stage.kill(&goes).await?;
    get_all(stage.mesh.nodes[0].http).await?;
    ensure!((0..OBJECTS).all(|number| stage.origin.requests(&format!("/{number}")) == 1));
    stage.end().await
}
