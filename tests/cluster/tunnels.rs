//! Origins behind tunnels, origins that only some nodes reach, and pools, with real processes.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use http::Method;
use local::client::{self, Answer, Call};
use local::{Origin, Spec};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixListener};

use crate::cluster::connector::{self, Connector};
use crate::cluster::operator::Operator;
use crate::cluster::stage::{DEADLINE, Stage, eventually, field, long_timeouts, name};

const HOST: &str = "home.example";

/// Three shields that vote, and an edge: one of them holds no connector.
fn nodes() -> Vec<Spec> {
    let shields = ["s1", "s2", "s3"].map(|node| Spec::new(node, "eu", "regional,shield"));
    [&shields[..], &[Spec::new("edge", "eu", "edge")]].concat()
}

async fn mesh(specs: &[Spec], origin: impl FnOnce(&Stage) -> String) -> Result<(Stage, Operator)> {
    let stage = Stage::set(specs, 3).await?;
    let operator = Operator::at(&stage, "edge");
    operator.write("site.toml", site("home", &origin(&stage)))?;
    operator.ok("apply site.toml").await?;
    Ok((stage, operator))
}

fn site(name: &str, origin: &str) -> String {
    format!("[[site]]\nname = '{name}'\ndomains = ['{name}.example']\norigin = {origin}\n")
}

async fn get(edge: SocketAddr, target: &str) -> Result<Answer> {
    Ok(client::send(edge, Call::get(HOST, target), DEADLINE).await?)
}

async fn has_status(edge: SocketAddr, status: u16) -> Result<()> {
    eventually(&format!("the edge answers with {status}"), async || {
        let answer =
            client::send(edge, Call { method: Method::POST, ..Call::get(HOST, "/") }, DEADLINE)
                .await?;
        ensure!(answer.status == status, "{}", answer.status);
        Ok(())
    })
    .await
}

/// Checks a download with its hit, an upload and a WebSocket.
async fn everything_passes(edge: SocketAddr, origin: &Origin) -> Result<()> {
    for cache in ["Miss from shoal", "Hit from shoal"] {
        let answer = get(edge, "/large?bytes=3000000").await?;
        ensure!(answer.body == Origin::body("/large", origin.version(), 3_000_000));
        ensure!(field(&answer, "x-cache") == cache && origin.requests("/large") == 1);
    }
    let body = bytes::Bytes::from_iter((0..2_000_000_u32).map(|at| at as u8));
    let upload = Call { method: Method::POST, body: body.clone(), ..Call::get(HOST, "/upload") };
    ensure!(client::send(edge, upload, DEADLINE).await?.body == body);
    ensure!(origin.requests("/upload") == 1);

    let mut socket = TcpStream::connect(edge).await?;
    let handshake = format!(
        "GET /chat HTTP/1.1\r\nHost: {HOST}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
    );
    for (sent, end) in [(handshake.as_str(), "\r\n\r\n"), ("\x01\x03one", "\x01\x03one")] {
        socket.write_all(sent.as_bytes()).await?;
        let mut heard = Vec::new();
        while !heard.ends_with(end.as_bytes()) {
            heard.push(tokio::time::timeout(DEADLINE, socket.read_u8()).await??);
        }
    }
    Ok(())
}

/// Runs `fault` while viewers send misses and passed requests, none of which may fail.
async fn without_failures(edge: SocketAddr, fault: impl Future<Output = Result<()>>) -> Result<()> {
    static SENT: AtomicU64 = AtomicU64::new(0);
    let answered = AtomicU64::new(0);
    let is_over = AtomicBool::new(false);
    let viewer = async |is_passed: bool| {
        while !is_over.load(Ordering::Relaxed) {
            // Only a body that may be cached can be resumed.
            let pause = if is_passed { 0 } else { 20 };
            let target = format!("/{}?pause-ms={pause}", SENT.fetch_add(1, Ordering::Relaxed));
            let method = if is_passed { Method::OPTIONS } else { Method::GET };
            let call = Call { method, ..Call::get(HOST, &target) };
            let answer = client::send(edge, call, DEADLINE).await.context(target.clone())?;
            ensure!(!answer.status.is_server_error(), "{target}: {:?}", answer.headers);
            answered.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    };
    let more = async || {
        let wanted = answered.load(Ordering::Relaxed) + 100;
        eventually("viewers are answered", async || {
            ensure!(answered.load(Ordering::Relaxed) >= wanted);
            Ok(())
        })
        .await
    };
    let operator = async {
        more().await?;
        fault.await?;
        more().await?;
        is_over.store(true, Ordering::Relaxed);
        Ok(())
    };
    tokio::try_join!(try_join_all([false, false, true, true].map(viewer)), operator).map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tunnel_carries_everything_for_its_site_alone_until_it_is_revoked() -> Result<()> {
    let (stage, operator) = mesh(&long_timeouts(nodes()), |_| "'tunnel://home'".into()).await?;
    let edge = stage.doors()[0];
    let token = connector::create(operator.admin, "home").await?;
    has_status(edge, 502).await?;
    ensure!(operator.ok("status").await?.contains("tunnel home has no connector"));

    let path = stage.directory().join("app.sock");
    let connector =
        Connector::start(&token, &format!("unix:{}", path.display()), stage.directory())?;
    connector.says("the connector cannot reach unix:", 1).await?;
    eventually("the edge logs the new cause", async || {
        has_status(edge, 502).await?;
        let mut logs = stage.running().filter_map(|node| node.log().ok());
        ensure!(logs.any(|log| log.contains("the connector cannot reach")));
        Ok(())
    })
    .await?;
    let listener = UnixListener::bind(&path)?;
    let address = stage.origin.address;
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut socket, &mut TcpStream::connect(address).await?)
                    .await
            });
        }
    });
    connector.says("is connected to", 3).await?;
    has_status(edge, 200).await?;
    everything_passes(edge, &stage.origin).await?;
    let listed = operator.json("tunnel list").await?;
    ensure!(
        listed["tunnels"][0]["connectors"][0]["nodes"].as_array().map(Vec::len) == Some(3),
        "{listed}"
    );
    ensure!(operator.ok("top").await?.contains("tunnel home: 1 connector, RTT"));

    operator.write("other.toml", site("other", "'tunnel://home'"))?;
    let warned = operator.run("apply other.toml").await?;
    ensure!(warned.err.contains("other: it has no tunnel home"), "{}", warned.err);
    let foreign = client::send(edge, Call::get("other.example", "/foreign"), DEADLINE).await?;
    ensure!(foreign.status == 502 && stage.origin.requests("/foreign") == 0);
    let secret = token.split('-').next().context("no secret")?;
    operator.with_token(secret).run("status").await?.refuses(&["unknown"])?;

    operator.ok("tunnel revoke home").await?;
    has_status(edge, 502).await?;
    connector.says("get another one with `shoal tunnel create`", 1).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_reaches_a_connector_as_soon_as_it_says_that_it_is_connected() -> Result<()> {
    let (stage, operator) = mesh(&long_timeouts(nodes()), |_| "'tunnel://home'".into()).await?;
    let token = connector::create(operator.admin, "home").await?;
    let connector = Connector::start(&token, &stage.origin.address.to_string(), stage.directory())?;
    connector.says("is connected to", 1).await?;
    // Enough keys that each shield owns one.
    let targets = Vec::from_iter((0..24).map(|number| format!("/{number}")));
    for answer in try_join_all(targets.iter().map(|it| get(stage.doors()[0], it))).await? {
        ensure!(answer.status == 200, "{:?}", answer.headers);
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killing_a_connector_or_its_node_fails_no_read() -> Result<()> {
    let (mut stage, operator) = mesh(&nodes(), |_| "'tunnel://home'".into()).await?;
    let edge = stage.doors()[0];
    let token = connector::create(operator.admin, "home").await?;
    let directory = stage.directory().to_owned();
    let to = stage.origin.address.to_string();
    let start = async || {
        let connector = Connector::start(&token, &to, &directory)?;
        connector.says("is connected to", 3).await.map(|()| connector)
    };
    let mut connectors = vec![start().await?, start().await?];
    has_status(edge, 200).await?;
    let faults = async {
        for _ in 0..2 {
            drop(connectors.remove(0));
            eventually("the nodes have lost the connector", async || {
                let listed = operator.json("tunnel list").await?;
                ensure!(listed["tunnels"][0]["connectors"].as_array().map(Vec::len) == Some(1));
                Ok(())
            })
            .await?;
            connectors.push(start().await?);
        }
        let holder = if connectors[0].has_said("is connected to s2") { "s2" } else { "s3" };
        stage.kill(&name(holder)).await?;
        connectors[0].says(&format!("not connected to {holder}"), 1).await?;
        connectors[0].says("a firewall blocks UDP", 1).await?;
        stage.revive(&name(holder)).await?;
        connectors[0].says("is connected to", 4).await
    };
    without_failures(edge, faults).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn origin_with_via_is_reached_only_through_that_node() -> Result<()> {
    let (mut stage, _) =
        mesh(&nodes(), |stage| format!("'{} via=s3'", stage.origin.address)).await?;
    let edge = stage.doors()[0];
    everything_passes(edge, &stage.origin).await?;
    stage.kill(&name("s3")).await?;
    has_status(edge, 502).await?;
    stage.revive(&name("s3")).await?;
    has_status(edge, 200).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killing_a_member_of_a_pool_fails_no_read_and_no_later_write() -> Result<()> {
    let members = [Origin::start().await?, Origin::start().await?, Origin::start().await?];
    let urls = members.each_ref().map(|member| member.address.to_string());
    let (stage, _) = mesh(&nodes(), |_| format!("{urls:?}")).await?;
    let edge = stage.doors()[0];
    let kill = async {
        ensure!(members.iter().all(|member| member.all_requests() > 0));
        members[0].close();
        Ok(())
    };
    without_failures(edge, kill).await?;
    members[1].close();
    // A member that closes an idle connection just as a write is sent may have got it.
    without_failures(edge, async { Ok(()) }).await?;
    for _ in 0..20 {
        let write =
            Call { method: Method::POST, body: "order".into(), ..Call::get(HOST, "/order") };
        ensure!(client::send(edge, write, DEADLINE).await?.body == "order");
    }
    ensure!(members[2].requests("/order") == 20);
    stage.end().await
}
