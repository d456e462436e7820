//! Purges: through any node, honoured by all, in flight or not. An acknowledged purge is the one
//! promise that nothing may break, so these tests race it against slow answers of the origin.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures_util::future::join_all;
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use local::Origin;
use local::client::Answer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::Site;
use crate::cluster::stage::{DEADLINE, eventually, field, get_from};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_through_any_node_is_honoured_by_every_node() -> Result<()> {
    let site = Site::create("any-node").await?;
    site.is_served("/dir/page", 0).await?;
    let mut last = 0;
    for node in &site.stage.mesh.nodes {
        for path in ["/dir/page", "/dir/*", "http://any-node.example/dir/page"] {
            let version = site.origin.change();
            let receipt = site.purge(node.admin, path, &[]).await?;
            ensure!(receipt.applied.len() == site.stage.mesh.nodes.len(), "{receipt:?}");
            ensure!(receipt.pending.is_empty() && receipt.log_index > last, "{receipt:?}");
            last = receipt.log_index;
            let who = || format!("{path} was purged through {}", node.spec.name);
            site.is_served("/dir/page", version).await.with_context(who)?;
        }
    }
    let version = site.origin.version();
    let node = site.stage.anyone()?;
    site.purge(node.admin, "/dir", &[]).await?;
    site.origin.change();
    site.is_served("/dir/page", version).await.context("a purge of something else")?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_overtakes_what_is_on_its_way_from_the_origin() -> Result<()> {
    let site = Site::create("overtaken").await?;
    let requests = [("/head", "?held=head"), ("/body", "?bytes=320000&held=body")];
    let overtaken = requests.map(|(path, query)| overtaken(&site, path, query));
    let overtaken = join_all(overtaken).await;
    site.origin.release();
    for requests in overtaken {
        requests?.ended(&site).await?;
    }
    Ok(())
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
async fn overtaken(site: &Site, path: &'static str, query: &str) -> Result<Overtaken> {
    let target = format!("{path}{query}");
    let before = everywhere(site, &target);
    asked(site, path, 1).await?;
    let version = site.origin.change();
    site.purge(site.stage.anyone()?.admin, &target, &[]).await?;
    let after = everywhere(site, &target);
    asked(site, path, 2).await.context("a request joined what was purged")?;
    Ok(Overtaken { path, target, version, before, after })
}

impl Overtaken {
    async fn ended(self, site: &Site) -> Result<()> {
        let Overtaken { path, target, version, before, after } = self;
        for answer in after.await? {
            let answer = answer?;
            ensure!(is_new(&answer, path, version), "asked after: {}", sketch(&answer));
        }
        // Those who asked before the purge see their answer break off, or get the new version.
        for answer in before.await?.into_iter().flatten() {
            ensure!(is_new(&answer, path, version), "asked before: {}", sketch(&answer));
        }
        for answer in everywhere(site, &target).await? {
            let answer = answer?;
            ensure!(is_new(&answer, path, version), "kept: {}", sketch(&answer));
        }
        Ok(())
    }
}

fn everywhere(site: &Site, target: &str) -> JoinHandle<Vec<Result<Answer>>> {
    let doors = site.stage.doors();
    let host = site.host.clone();
    let target = target.to_owned();
    tokio::spawn(
        async move { join_all(doors.iter().map(|door| get_from(*door, &host, &target))).await },
    )
}

async fn asked(site: &Site, path: &str, times: u64) -> Result<()> {
    eventually("the origin is asked", async || {
        let requests = site.origin.requests(path);
        ensure!(requests >= times, "{requests} requests for {path}");
        Ok(())
    })
    .await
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
    let site = Site::create("slow-viewer").await?;
    let door = site.stage.doors()[0];
    let large = "/large?bytes=400000";
    let targets = [large, "/small?bytes=60000"];
    let mut streams = Vec::new();
    for target in targets {
        site.get(door, target).await?;
        streams.push(held_shut(door, &site.host, target).await?);
    }
    let mut connection = unread(door, &site.host, large).await?;
    for target in targets {
        site.purge(site.stage.anyone()?.admin, target, &[]).await?;
    }
    for answer in streams {
        let rest = timeout(DEADLINE, answer.into_body().collect()).await?;
        ensure!(rest.is_err(), "all of it arrived over HTTP/2");
    }
    let mut rest = Vec::new();
    let end = timeout(DEADLINE, connection.read_to_end(&mut rest)).await?;
    ensure!(end.is_err() && rest.len() < 200_000, "{end:?} after {} bytes", rest.len());
    Ok(())
}

/// An answer over HTTP/2 whose viewer has room for its first bytes only.
async fn held_shut(door: SocketAddr, host: &str, target: &str) -> Result<http::Response<Incoming>> {
    let stream = TokioIo::new(TcpStream::connect(door).await?);
    let mut builder = http2::Builder::new(TokioExecutor::new());
    let (mut sender, connection) =
        builder.initial_stream_window_size(1_000).handshake(stream).await?;
    tokio::spawn(connection);
    let request = http::Request::get(format!("http://{host}{target}"));
    Ok(sender.send_request(request.body(Empty::<Bytes>::new())?).await?)
}

/// A connection whose answer has begun, and which takes in no more than it must.
async fn unread(door: SocketAddr, host: &str, target: &str) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.set_recv_buffer_size(4_096)?;
    let mut stream = socket.connect(door).await?;
    let request = format!("GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.read_exact(&mut [0; 1]).await?;
    Ok(stream)
}
