//! One or two nodes on bad days: the only voter stops, or dies together with the origin.

use std::time::Duration;

use anyhow::{Result, ensure};
use local::client::{self, Call};
use model::{Level, NodeName};
use rustix::process::Signal;

use crate::cluster::lost_logs::{data_dir, mesh, purge, readyz};
use crate::cluster::operator::{Operator, site};
use crate::cluster::stage::{DEADLINE, Stage, eventually, field, get, name};

pub(super) async fn stop(stage: &mut Stage, node: &NodeName) -> Result<()> {
    stage.mesh.node(node).signal(Signal::TERM)?;
    ensure!(stage.mesh.node_mut(node).ended().await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_voter_hands_its_vote_over_when_it_stops() -> Result<()> {
    let mut stage = mesh(2, "").await?;
    let [n0, n1] = ["n0", "n1"].map(name);
    let status = Operator::at(&stage, "n1").ok("status").await?;
    ensure!(status.contains("if n0 fails") && status.contains("With three"), "{status}");
    stop(&mut stage, &n0).await?;
    ensure!(!stage.mesh.node(&n0).log()?.contains("did not get the vote"));
    let version = purge(&stage, &n1).await?;
    stage.is_served("/page", version).await?;
    let again = get(stage.mesh.node(&n1).http, "/page").await?;
    ensure!(field(&again, "cache-status").contains("; hit"), "{:?}", again.headers);

    stage.revive(&n0).await?;
    stage.settled(1).await?;
    stop(&mut stage, &n1).await?;
    stage.is_served("/page", purge(&stage, &n0).await?).await?;
    ensure!(!data_dir(&stage, &n0).join("lost").exists());
    stage.end().await
}

/// Applies the site `demo` for all hosts in this mode.
async fn set_mode(stage: &Stage, operator: &Operator, mode: &str) -> Result<String> {
    let origin = stage.origin.address;
    let file = format!(
        "[[distribution]]\nname = 'demo'\norigin = 'http://{origin}'\n\
         default_cache_behavior.cache_policy.stale_if_error_seconds = 600\n\
         purging.when_fenced = '{mode}'"
    );
    operator.write("demo.toml", file)?;
    let said = operator.run("apply -f demo.toml").await?;
    ensure!(said.code == 0, "{said:?}");
    Ok(said.err)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_if_error_serves_without_quorum_and_origin_also_after_a_restart() -> Result<()> {
    let mut stage = mesh(2, "").await?;
    let [n0, n1] = ["n0", "n1"].map(name);
    let operator = Operator::at(&stage, "n0");
    ensure!(set_mode(&stage, &operator, "revalidate").await?.contains("stale-if-error"));
    set_mode(&stage, &operator, "stale-if-error").await?;
    let version = purge(&stage, &n0).await?;
    stage.is_served("/page", version).await?;
    stage.kill(&n0).await?;
    stage.origin.close();
    let is_served_unproven = async |stage: &Stage| {
        eventually("the copy is served without a lease", async || {
            let answer = get(stage.mesh.node(&n1).http, "/page").await?;
            let status = field(&answer, "cache-status");
            ensure!(answer.body == format!("/page version {version}\n"), "{status}");
            ensure!(status.contains("detail=fenced"), "{status}");
            Ok(())
        })
        .await
    };
    is_served_unproven(&stage).await?;
    stop(&mut stage, &n1).await?;
    stage.mesh.node_mut(&n1).start()?;
    is_served_unproven(&stage).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_stale_if_error_a_purge_waits_for_a_stopped_node_until_it_knows_better() -> Result<()>
{
    let mut stage = mesh(2, "").await?;
    let [n0, n1] = ["n0", "n1"].map(name);
    let operator = Operator::at(&stage, "n0");
    set_mode(&stage, &operator, "stale-if-error").await?;
    stop(&mut stage, &n1).await?;
    for mode in ["stale-if-error", "revalidate"] {
        set_mode(&stage, &operator, mode).await?;
        // Longer than a lease.
        let said = operator.run("purge /page --timeout 4s").await?;
        ensure!(said.code != 0 && said.out.contains("n1 unreachable"), "{mode}: {said:?}");
    }
    stage.revive(&n1).await?;
    purge(&stage, &n0).await?;
    stop(&mut stage, &n1).await?;
    stage.purge_until(stage.mesh.node(&n0), "/page", "without n1", Level::Fenced).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_ready_after_a_restart_serves_from_its_disk() -> Result<()> {
    let mut stage = mesh(2, "").await?;
    let n1 = name("n1");
    stage.is_served("/page", 0).await?;
    stop(&mut stage, &n1).await?;
    stage.mesh.node_mut(&n1).start()?;
    let node = stage.mesh.node(&n1);
    while !readyz(node).await.is_ok_and(|(status, _)| status.is_success()) {
        ensure!(node.is_running());
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    get(node.http, "/page").await?;
    ensure!(stage.origin.requests("/page") == 1, "it was ready without a lease");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_rollback_undoes_a_whole_apply_with_prune() -> Result<()> {
    let stage = mesh(1, "").await?;
    let operator = Operator::at(&stage, "n0");
    let file =
        |sites: [(&str, &str); 2]| sites.map(|(name, more)| site(&stage, name, more)).concat();
    operator.write("before.toml", file([("shop", ""), ("blog", "")]))?;
    operator.write("after.toml", file([("shop", "origin_path = '/new'"), ("wiki", "")]))?;
    operator.ok("apply -f before.toml --prune --yes").await?;
    operator.ok("apply -f after.toml --prune --yes").await?;
    let preview = operator.ok("rollback --dry-run").await?;
    ensure!(preview.contains("would be rolled back") && preview.contains("wiki"), "{preview}");
    operator.ok("apply -f after.toml --prune --dry-run --exit-code").await?;
    operator.ok("rollback --purge").await?;
    operator.ok("apply -f before.toml --prune --dry-run --exit-code").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_are_fetched_however_many_event_streams_are_open() -> Result<()> {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    const EVENTS: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\ndata: a\n\n";
    const PAGE: &[u8] = b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
    let stage = mesh(1, "").await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let _origin = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(async move {
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = [0; 4096];
            let bytes = stream.read(&mut head).await.unwrap();
            let is_stream = head[..bytes].starts_with(b"GET /events");
            stream.write_all(if is_stream { EVENTS } else { PAGE }).await.unwrap();
            open.push(stream);
        }
    }));
    let operator = Operator::at(&stage, "n0");
    let origin = format!("domain_name = '127.0.0.1', http_port = {port}, connections_max = 8");
    operator
        .write("a.toml", format!("[[distribution]]\nname = 'demo'\norigins = [{{ {origin} }}]"))?;
    operator.ok("apply -f a.toml").await?;
    let mut viewers = Vec::new();
    for number in 0..20 {
        let mut viewer = tokio::net::TcpStream::connect(stage.doors()[0]).await?;
        viewer
            .write_all(format!("GET /events/{number} HTTP/1.1\r\nhost: a\r\n\r\n").as_bytes())
            .await?;
        let mut status = [0; 12];
        viewer.read_exact(&mut status).await?;
        viewers.push((viewer, status.ends_with(b"200")));
    }
    ensure!((4..20).contains(&viewers.iter().filter(|(_, is_open)| *is_open).count()));
    let page = client::send(stage.doors()[0], Call::get("a", "/page"), DEADLINE).await?;
    ensure!(page.status.is_success(), "{}", page.status);
    stage.end().await
}
