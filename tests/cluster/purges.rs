//! Purges: through any node, honoured by all, in flight or not. An acknowledged purge is the one
//! promise that nothing may break, so these tests race it against slow answers of the origin.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures_util::future::join_all;
use http::Method;
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use local::Origin;
use local::client::{self, Answer, Call};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::cluster::program::purge;
use crate::cluster::stage::{DEADLINE, HOST, Stage, cast, eventually, field, five, get, name};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_through_any_node_is_honoured_by_every_node() -> Result<()> {
    let stage = Stage::serving(&five(), 3).await?;
    stage.is_served("/dir/page", 0).await?;
    let mut last = 0;
    for node in &stage.mesh.nodes {
        for path in ["/dir/page", "/dir/*", "http://demo.example/dir/page"] {
            let version = stage.origin.change();
            let receipt = purge(node.admin, path, &[]).await?;
            ensure!(receipt.applied.len() == stage.mesh.nodes.len(), "{receipt:?}");
            ensure!(receipt.pending.is_empty() && receipt.log_index > last, "{receipt:?}");
            last = receipt.log_index;
            let who = || format!("{path} was purged through {}", node.spec.name);
            stage.is_served("/dir/page", version).await.with_context(who)?;
        }
    }
    let version = stage.origin.version();
    let node = stage.anyone()?;
    purge(node.admin, "/dir", &[]).await?;
    stage.origin.change();
    stage.is_served("/dir/page", version).await.context("a purge of something else")?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_overtakes_what_is_on_its_way_from_the_origin() -> Result<()> {
    let stage = Stage::serving(&five(), 3).await?;
    let requests = [("/head", "?held=head"), ("/body", "?bytes=320000&held=body")];
    let overtaken = requests.map(|(path, query)| overtaken(&stage, path, query));
    let overtaken = join_all(overtaken).await;
    stage.origin.release();
    for requests in overtaken {
        requests?.ended(&stage).await?;
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_viewers_change_fills_neither_the_log_nor_the_list_of_purges() -> Result<()> {
    const MANY: u64 = 64;
    let stage = Stage::serving(&cast(&["mid-eu-1", "edge-eu-1"]), 1).await?;
    let (operator, door) = (stage.mesh.node(&name("mid-eu-1")).admin, stage.doors()[0]);
    let ours = purge(operator, "/page", &[]).await?;
    let post = async |number: u64| {
        let target = format!("/items/{number}");
        let body = Bytes::from_static(b"new");
        let call = Call { method: Method::POST, host: HOST, target: &target, headers: &[], body };
        client::send(door, call, DEADLINE).await
    };
    for answer in join_all((0..MANY).map(post)).await {
        let status = answer?.status;
        ensure!(status.is_success(), "{status}");
    }
    // Responses do not wait for the log.
    let grown = eventually("the changes are in the log", async || {
        let grown = stage.status(stage.anyone()?).await?.log.head_index - ours.log_index;
        ensure!(grown > 0, "no entry yet");
        Ok(grown)
    });
    let grown = grown.await?;
    ensure!(grown < MANY, "{MANY} changes took {grown} entries");
    let listed = client::send(operator, Call::get("localhost", "/v1/invalidations"), DEADLINE);
    let listed = String::from_utf8(listed.await?.body.to_vec())?;
    ensure!(listed.contains(&ours.id) && !listed.contains("/items/"), "{listed}");
    stage.end().await
}

/// Requests for one object, some from before its purge and some from after.
struct Overtaken {
    path: &'static str,
    target: String,
    version: u64,
    before: JoinHandle<Vec<Result<Answer>>>,
    after: JoinHandle<Vec<Result<Answer>>>,
}

/// Asks for old content everywhere, purges it while the origin holds it back, and asks again.
async fn overtaken(stage: &Stage, path: &'static str, query: &str) -> Result<Overtaken> {
    let target = format!("{path}{query}");
    let before = everywhere(stage, &target);
    asked(stage, path, 1).await?;
    let version = stage.origin.change();
    purge(stage.anyone()?.admin, &target, &[]).await?;
    let after = everywhere(stage, &target);
    asked(stage, path, 2).await.context("a request joined what was purged")?;
    Ok(Overtaken { path, target, version, before, after })
}

impl Overtaken {
    async fn ended(self, stage: &Stage) -> Result<()> {
        let Overtaken { path, target, version, before, after } = self;
        for answer in after.await? {
            let answer = answer?;
            ensure!(is_new(&answer, path, version), "asked after: {}", sketch(&answer));
        }
        // Those who asked before the purge see their answer break off, or get the new version.
        for answer in before.await?.into_iter().flatten() {
            ensure!(is_new(&answer, path, version), "asked before: {}", sketch(&answer));
        }
        for answer in everywhere(stage, &target).await? {
            let answer = answer?;
            ensure!(is_new(&answer, path, version), "kept: {}", sketch(&answer));
        }
        Ok(())
    }
}

fn everywhere(stage: &Stage, target: &str) -> JoinHandle<Vec<Result<Answer>>> {
    let doors = stage.doors();
    let requests: Vec<_> = doors.iter().map(|door| whole(*door, target.to_owned())).collect();
    tokio::spawn(join_all(requests))
}

async fn asked(stage: &Stage, path: &str, times: u64) -> Result<()> {
    eventually("the origin is asked", async || {
        let requests = stage.origin.requests(path);
        ensure!(requests >= times, "{requests} requests for {path}");
        Ok(())
    })
    .await
}

async fn whole(door: SocketAddr, target: String) -> Result<Answer> {
    get(door, &target).await
}

/// Whether it is all of one version, and that one `version` or later.
fn is_new(answer: &Answer, path: &str, version: u64) -> bool {
    let is = |version| answer.body == Origin::body(path, version, answer.body.len());
    answer.status.is_success() && !answer.body.is_empty() && (version..version + 3).any(is)
}

fn sketch(answer: &Answer) -> String {
    let start = String::from_utf8_lossy(&answer.body[..answer.body.len().min(40)]);
    let trail = field(answer, "cache-status");
    format!("{} with {} bytes, {start:?}, {trail}", answer.status, answer.body.len())
}

/// What waits for a slow viewer when its purge is fenced never arrives, be it large or small.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_viewer_gets_no_rest_of_what_was_purged() -> Result<()> {
    let stage = Stage::serving(&cast(&["mid-eu-1", "edge-eu-1"]), 1).await?;
    let door = stage.doors()[0];
    let large = "/large?bytes=400000";
    let targets = [large, "/small?bytes=60000"];
    let mut streams = Vec::new();
    for target in targets {
        get(door, target).await?;
        streams.push(held_shut(door, target).await?);
    }
    let mut connection = unread(door, large).await?;
    for target in targets {
        purge(stage.anyone()?.admin, target, &[]).await?;
    }
    for answer in streams {
        let rest = timeout(DEADLINE, answer.into_body().collect()).await?;
        ensure!(rest.is_err(), "all of it arrived over HTTP/2");
    }
    let mut rest = Vec::new();
    let end = timeout(DEADLINE, connection.read_to_end(&mut rest)).await?;
    ensure!(end.is_err() && rest.len() < 200_000, "{end:?} after {} bytes", rest.len());
    stage.end().await
}

/// An answer over HTTP/2 whose viewer has room for its first bytes only.
async fn held_shut(door: SocketAddr, target: &str) -> Result<http::Response<Incoming>> {
    let stream = TokioIo::new(TcpStream::connect(door).await?);
    let mut builder = http2::Builder::new(TokioExecutor::new());
    let (mut sender, connection) =
        builder.initial_stream_window_size(1_000).handshake(stream).await?;
    tokio::spawn(connection);
    let request = http::Request::get(format!("http://{HOST}{target}"));
    Ok(sender.send_request(request.body(Empty::<Bytes>::new())?).await?)
}

/// A connection whose answer has begun, and which takes in no more than it must.
async fn unread(door: SocketAddr, target: &str) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.set_recv_buffer_size(4_096)?;
    let mut stream = socket.connect(door).await?;
    let request = format!("GET {target} HTTP/1.1\r\nHost: {HOST}\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.read_exact(&mut [0; 1]).await?;
    Ok(stream)
}
