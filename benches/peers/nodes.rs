//! Shoal's nodes, with all that they do by default.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use http::Method;
use local::client::{self, Call};
use local::{LocalMesh, Spec};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::servers::{HOST, PATIENCE, Running, Server, Setup, Stage};
use crate::work::Load;

/// Starts the nodes of `setup`, and gives them the site.
pub(crate) async fn start(
    stage: &Stage,
    setup: Setup,
    build: &Path,
    home: &Path,
) -> Result<Server> {
    let has_disk = matches!(setup, Setup::WithDisk | Setup::Busy | Setup::BusyDisk);
    let config = match has_disk {
        true => "[cache]\nmemory_mib = 64\n[[cache.disk]]\nsize_gib = 2\n",
        false => "[cache]\nmemory_mib = 512\n",
    };
    let file = home.join("node.toml");
    std::fs::write(&file, config)?;
    let flag = format!("--config={}", file.display());
    let mesh = LocalMesh::start(home, build, &specs(stage, setup), &[&flag]).await?;
    let mut site = stage.origin.distribution("demo");
    site["aliases"] = json!([HOST]);
    if setup == Setup::Busy {
        site["logging"] = json!({});
    }
    if stage.work.load == Load::Esi {
        site["default_cache_behavior"]["esi"] = json!(true);
    }
    let edge = mesh.edges()[0];
    command(edge.admin, Method::PUT, "/v1/distributions/demo", &site).await?;
    // Until all nodes know each other to be alive.
    sleep(Duration::from_millis(500) * mesh.nodes.len() as u32).await;
    let address = edge.http;
    Ok(Server { setup, address, running: Running::Shoal(mesh) })
}

fn specs(stage: &Stage, setup: Setup) -> Vec<Spec> {
    let node = |name, tiers| Spec { workers: Some(2), ..Spec::new(name, "eu", tiers) };
    if setup != Setup::Tiers {
        return vec![node("alone", "edge,regional,shield")];
    }
    let [shield, regional, edge] = ["shield", "regional", "edge"].map(|tier| node(tier, tier));
    if stage.work.load != Load::Relayed {
        return vec![shield, regional, edge];
    }
    // It must still have what the other edge has asked for.
    vec![shield, regional.with("--memory-mib=4096"), edge, node("other-edge", "edge")]
}

/// Purges one URL after another, each as soon as the last one is fenced.
pub(crate) async fn keep_purging(mesh: &LocalMesh) -> Result<()> {
    loop {
        let path = format!("/{}", rand::random::<u64>());
        let purge = json!({ "distribution": "demo", "paths": [path] });
        command(mesh.nodes[0].admin, Method::POST, "/v1/invalidations", &purge).await?;
    }
}

async fn command(admin: SocketAddr, method: Method, target: &str, body: &Value) -> Result<()> {
    let (headers, body) = (&[("content-type", "application/json")], body.to_string().into());
    let call = Call { method, headers, body, ..Call::get("localhost", target) };
    let answer = client::send(admin, call, PATIENCE).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(())
}
