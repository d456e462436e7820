//! The steps of the demo: each one announces what it shows, does it with real requests and killed
//! nodes, and reports the result.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use futures_util::future::try_join_all;
use http::Method;
use manage::view::NodeRole;
use model::NodeName;

use super::https;
use super::load::Load;
use super::stage::Stage;
use crate::client::{self, Answer, Call, problem};
use crate::mesh::now;
use crate::{LocalMesh, Origin, Spec};

pub(super) const FLAGS: [&str; 2] = ["--memory-mib=64", "--https=127.0.0.1:0"];
const DEADLINE: Duration = Duration::from_secs(10);
pub(super) const SETTLE: Duration = Duration::from_secs(15);
const MEBIBYTE: usize = 1024 * 1024;

/// Runs all steps. Returns `None` if one failed.
pub(super) async fn tell(stage: &mut Stage, mesh: &mut LocalMesh, origin: &Origin) -> Option<()> {
    stage.step("all nodes are alive, and three in two regions vote", voters(mesh)).await?;
    stage.step("a site is created through an edge", publish(mesh, origin)).await?;
    stage
        .step("a certificate is imported once, and every edge serves it", https::import(mesh))
        .await?;
    stage
        .step("many viewers request the same new 1 MiB object at once", cold(mesh, origin))
        .await?;
    stage.step("each response says which caches it came through", sources(mesh, origin)).await?;
    stage.step("a seventh node joins; the origin does not notice", joins(mesh, origin)).await?;
    stage
        .step("a purge is sent to a node that is neither leader nor voter", purged(mesh, origin))
        .await?;
    let owners = stage.step("an object has an owner in each tier", owners(mesh, "/owned")).await?;
    stage
        .step("the regional owner is killed; viewers do not notice", dies(mesh, &owners.regional))
        .await?;
    stage
        .step("the shield owner is killed; viewers do not notice", dies(mesh, &owners.shield))
        .await?;
    stage
        .step("the Raft leader is killed; the next purge works", leader_dies(mesh, origin))
        .await?;
    Some(())
}

async fn get(edge: SocketAddr, path: &str) -> anyhow::Result<Answer> {
    Ok(client::send(edge, Call::get("demo.example", path), DEADLINE).await?)
}

fn header<'a>(answer: &'a Answer, name: &str) -> &'a str {
    answer.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or("")
}

/// The admin address of a running node.
pub(super) fn anyone(mesh: &LocalMesh) -> anyhow::Result<SocketAddr> {
    let running = mesh.nodes.iter().rev().find(|node| node.is_running());
    Ok(running.context("no node runs")?.admin)
}

pub(super) async fn command(
    through: SocketAddr,
    method: Method,
    target: &str,
    body: serde_json::Value,
) -> anyhow::Result<Answer> {
    let headers = &[("content-type", "application/json")];
    let body = Bytes::from(serde_json::to_vec(&body)?);
    let call = Call { method, host: "localhost", target, headers, body };
    let answer = client::send(through, call, DEADLINE * 2).await?;
    ensure!(answer.status.is_success(), "{}", problem(&answer));
    Ok(answer)
}

/// Waits until `holds` is true for the status reported by every running node, and returns one of
/// them.
async fn settle(
    mesh: &LocalMesh,
    holds: impl Fn(&manage::view::Status) -> bool,
) -> anyhow::Result<manage::view::Status> {
    let began = now();
    let running: Vec<SocketAddr> =
        mesh.nodes.iter().filter(|node| node.is_running()).map(|node| node.admin).collect();
    loop {
        let views = try_join_all(running.iter().map(|admin| mesh.status(*admin))).await?;
        let status = views.iter().find(|status| !holds(status));
        let Some(status) = status else {
            return views.into_iter().next().context("no node runs");
        };
        if began.elapsed() > SETTLE {
            bail!(
                "after {} s, {}. The machine may be too busy",
                SETTLE.as_secs(),
                describe(status)
            );
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// What a node sees, as a sentence.
fn describe(status: &manage::view::Status) -> String {
    let alive = || status.nodes.iter().filter(|node| node.alive);
    format!(
        "{} sees {} of {} nodes alive, {} voters, and {} as the leader",
        status.node,
        alive().count(),
        status.nodes.len(),
        alive().filter(|node| votes(node)).count(),
        status.leader.as_deref().unwrap_or("none"),
    )
}

fn votes(node: &manage::view::NodeStatus) -> bool {
    match node.role {
        NodeRole::Leader | NodeRole::Voter => true,
        NodeRole::Follower => false,
    }
}

async fn voters(mesh: &LocalMesh) -> anyhow::Result<String> {
    let count = mesh.nodes.iter().filter(|node| node.is_running()).count();
    let status = settle(mesh, |status| {
        let alive = status.nodes.iter().filter(|node| node.alive).count();
        let voting = status.nodes.iter().filter(|node| node.alive && votes(node)).count();
        alive == count && voting == 3 && status.leader.is_some()
    })
    .await?;
    let voting: Vec<String> = status
        .nodes
        .iter()
        .filter(|node| votes(node))
        .map(|node| match node.role {
            NodeRole::Leader => format!("{} leads", node.name),
            NodeRole::Voter | NodeRole::Follower => node.name.clone(),
        })
        .collect();
    let regions: Vec<&str> =
        status.nodes.iter().filter(|n| votes(n)).map(|n| n.region.as_str()).collect();
    ensure!(regions.contains(&"eu") && regions.contains(&"us"), "all voters in one region");
    Ok(voting.join(", "))
}

async fn publish(mesh: &LocalMesh, origin: &Origin) -> anyhow::Result<String> {
    let through = anyone(mesh)?;
    let mut body = origin.distribution("demo");
    body["http_version"] = "http2and3".into();
    // The story needs a shield outside the viewer's region.
    body["origins"][0]["shield"] = "*".into();
    command(through, Method::PUT, "/v1/distributions/demo", body).await?;
    let began = now();
    for edge in mesh.edges() {
        while get(edge.http, "/hello").await?.status.as_u16() == 421 {
            ensure!(began.elapsed() < SETTLE, "{} does not know the site", edge.spec.name);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    Ok("every edge serves the demo's origin".into())
}

async fn cold(mesh: &LocalMesh, origin: &Origin) -> anyhow::Result<String> {
    const EACH: usize = 20;
    let target = format!("/cold?bytes={MEBIBYTE}");
    let edges: Vec<SocketAddr> = mesh.edges().iter().map(|edge| edge.http).collect();
    let everyone = edges.iter().flat_map(|edge| std::iter::repeat_n(*edge, EACH));
    let answers = try_join_all(everyone.map(|edge| get(edge, &target))).await?;
    let first = answers.first().context("no edges")?;
    ensure!(first.body.len() == MEBIBYTE, "{} bytes", first.body.len());
    let same = answers.iter().all(|a| a.status == first.status && a.body == first.body);
    ensure!(same && first.status.is_success(), "the bodies differ");
    let requests = origin.requests("/cold");
    ensure!(requests == 1, "{requests} origin requests, expected 1");
    Ok(format!("{} viewers, 1 origin request, all bodies identical", answers.len()))
}

async fn sources(mesh: &LocalMesh, origin: &Origin) -> anyhow::Result<String> {
    let edge = |name: &str| mesh.node(&name.parse().expect("a name of the demo's cast")).http;
    let mut told = Vec::new();
    for (at, from) in [
        ("edge-eu-1", "origin"),
        ("edge-eu-1", "its own cache"),
        ("edge-eu-2", "a tier above"),
        ("edge-us-1", "a tier above"),
    ] {
        let began = now();
        let answer = get(edge(at), "/where").await?;
        let micros = began.elapsed().as_micros();
        ensure!(answer.status.is_success(), "{at}: {}", answer.status);
        let hit = header(&answer, "x-cache").starts_with("Hit");
        ensure!(hit == (from == "its own cache"), "{at}: {}", header(&answer, "x-cache"));
        told.push(format!("{at}  {micros:>6} µs  {}", header(&answer, "cache-status")));
    }
    let requests = origin.requests("/where");
    ensure!(requests == 1, "{requests} origin requests, expected 1");
    Ok(told.join("\n"))
}

async fn joins(mesh: &mut LocalMesh, origin: &Origin) -> anyhow::Result<String> {
    const NEW: &str = "mid-us-2";
    let paths = Vec::from_iter((0..60).map(|number| format!("/held/{number}")));
    let requests = || paths.iter().map(|path| origin.requests(path)).sum::<u64>();
    for path in &paths {
        get(mesh.node(&"edge-eu-1".parse()?).http, path).await?;
    }
    let before = requests();
    mesh.join(&std::env::current_exe()?, Spec::new(NEW, "us", "regional,shield"), &FLAGS).await?;
    settle(mesh, |it| {
        it.nodes.iter().filter(|node| node.alive && !node.fenced).count() == mesh.nodes.len()
    })
    .await?;
    let mut taken = 0;
    for path in &paths {
        let answer = get(mesh.node(&"edge-us-1".parse()?).http, path).await?;
        taken += usize::from(header(&answer, "cache-status").contains(NEW));
    }
    let after = requests();
    ensure!(
        taken > 0 && after == before,
        "{NEW} took {taken} objects; {} origin requests",
        after - before
    );
    Ok(format!(
        "{NEW} now owns {taken} of {} cached objects; origin requests: {before} before, {after} after",
        paths.len()
    ))
}

async fn purge(through: SocketAddr, path: &str) -> anyhow::Result<manage::view::Receipt> {
    let body = serde_json::json!({ "distribution": "demo", "paths": [path], "wait": "applied" });
    let answer = command(through, Method::POST, "/v1/invalidations", body).await?;
    let receipt: manage::view::Receipt = serde_json::from_slice(&answer.body)?;
    ensure!(
        receipt.level >= model::Level::Applied,
        "the purge is only {}, pending: {}",
        receipt.level,
        receipt.pending.join(", ")
    );
    Ok(receipt)
}

/// Every edge serves this version of `/where`.
async fn no_old_content(mesh: &LocalMesh, version: u64) -> anyhow::Result<()> {
    let expected = format!("/where version {version}\n");
    for edge in mesh.edges() {
        let answer = get(edge.http, "/where").await?;
        let name = &edge.spec.name;
        ensure!(answer.body == expected, "{name} served old content: {:?}", answer.body);
    }
    Ok(())
}

async fn purged(mesh: &LocalMesh, origin: &Origin) -> anyhow::Result<String> {
    let status = mesh.status(anyone(mesh)?).await?;
    let ordinary = status.nodes.iter().find(|node| node.alive && !votes(node));
    let ordinary: NodeName = ordinary.context("all nodes vote")?.name.parse()?;
    let version = origin.change();
    let receipt = purge(mesh.node(&ordinary).admin, "/where").await?;
    no_old_content(mesh, version).await?;
    let last = receipt.applied.iter().map(|node| node.ms).max().unwrap_or_default();
    Ok(format!(
        "{ordinary}: committed in {} ms, applied by {} nodes in {last} ms, no old content served",
        receipt.committed_ms,
        receipt.applied.len()
    ))
}

/// The owners of an object that has two different ones.
struct Owners {
    path: String,
    regional: NodeName,
    shield: NodeName,
}

impl std::fmt::Display for Owners {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Owners { path, regional, shield } = self;
        write!(f, "{path}: {regional} is its regional in eu, {shield} is its shield")
    }
}

/// Finds an object with two different owners. The `Cache-Status` of an uncached object names its
/// tiers, starting with the one nearest to the origin.
async fn owners(mesh: &LocalMesh, prefix: &str) -> anyhow::Result<Owners> {
    let edge = mesh.edges().first().context("no edges")?.http;
    for attempt in 0..200 {
        let path = format!("{prefix}/{attempt}");
        let answer = get(edge, &path).await?;
        let trail = header(&answer, "cache-status");
        let names = trail.split(',').filter_map(|member| member.split(';').next());
        let names: Vec<&str> = names.map(|name| name.trim().trim_matches('"')).collect();
        if let [shield, regional, _edge] = names[..] {
            return Ok(Owners { path, regional: regional.parse()?, shield: shield.parse()? });
        }
    }
    bail!("no object with two owners among 200")
}

async fn dies(mesh: &mut LocalMesh, victim: &NodeName) -> anyhow::Result<String> {
    let edges: Vec<SocketAddr> = mesh.edges().iter().map(|edge| edge.http).collect();
    let load = Load::start(&edges, victim.as_str());
    tokio::time::sleep(Duration::from_millis(500)).await;
    mesh.node_mut(victim).kill().await?;
    let began = now();
    settle(mesh, |s| s.nodes.iter().any(|node| node.name == victim.as_str() && !node.alive))
        .await?;
    let noticed = began.elapsed();
    tokio::time::sleep(Duration::from_millis(500)).await;
    mesh.node_mut(victim).start()?;
    mesh.ready(victim).await?;
    voters(mesh).await?;
    let seen = load.end().await;
    if let Some(failure) = seen.failures.first() {
        bail!("{} of {} requests failed: {failure}", seen.failures.len(), seen.requests);
    }
    Ok(format!(
        "{victim}: traffic rerouted after {:.1} s; {} requests, 0 errors, slowest {} ms; \
         then restarted with its disk",
        noticed.as_secs_f64(),
        seen.requests,
        seen.slowest.as_millis()
    ))
}

async fn leader_dies(mesh: &mut LocalMesh, origin: &Origin) -> anyhow::Result<String> {
    let status = settle(mesh, |status| status.leader.is_some()).await?;
    let leader: NodeName = status.leader.context("no leader")?.parse()?;
    mesh.node_mut(&leader).kill().await?;
    let began = now();
    let version = origin.change();
    let receipt = purge(anyone(mesh)?, "/*").await?;
    let took = began.elapsed();
    no_old_content(mesh, version).await?;
    mesh.node_mut(&leader).start()?;
    mesh.ready(&leader).await?;
    Ok(format!(
        "{leader}: everything purged {} ms after its death at log index {}, no old content served",
        took.as_millis(),
        receipt.log_index
    ))
}
