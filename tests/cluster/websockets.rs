//! A WebSocket through a mesh of three tiers: it connects the edge's viewer with the origin, and
//! ends with the edge.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use local::Spec;
use rustix::process::Signal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::cluster::stage::{DEADLINE, HOST, Stage, name};

/// The handshake of RFC 6455 §1.3, whose confirmation is known.
const HANDSHAKE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\n\
    Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
const CONFIRMATION: &str = "\r\nsec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n";
/// A good deal less than the half minute after which a node would cut what runs.
const LIMIT: Duration = Duration::from_secs(15);

/// Reads up to `end`.
async fn heard(stream: &mut TcpStream, end: &str) -> Result<String> {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end.as_bytes()) {
        let byte = timeout(DEADLINE, stream.read_u8()).await?;
        bytes.push(byte.with_context(|| String::from_utf8_lossy(&bytes).into_owned())?);
    }
    Ok(String::from_utf8(bytes)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_websocket_reaches_the_origin_and_ends_with_its_edge() -> Result<()> {
    let tiers = ["shield", "regional", "edge"].map(|tier| Spec::new(tier, "eu", tier));
    let mut stage = Stage::serving(&tiers, 1).await?;
    let mut viewer = TcpStream::connect(stage.doors()[0]).await?;
    let request = format!("GET /chat HTTP/1.1\r\nHost: {HOST}\r\n{HANDSHAKE}");
    viewer.write_all(request.as_bytes()).await?;
    let head = heard(&mut viewer, "\r\n\r\n").await?;
    ensure!(head.starts_with("HTTP/1.1 101 ") && head.contains(CONFIRMATION), "{head}");
    // The first two fragments of a message, as the origin echoes them.
    for said in ["\x01\x03one", "\x00\x12GET / HTTP/1.1\r\n\r\n"] {
        viewer.write_all(said.as_bytes()).await?;
        ensure!(heard(&mut viewer, said).await? == said);
    }
    ensure!(stage.origin.requests("/chat") == 1 && stage.origin.requests("/") == 0);

    stage.mesh.node(&name("edge")).signal(Signal::TERM)?;
    let mut last = Vec::new();
    timeout(LIMIT, viewer.read_to_end(&mut last)).await.context("it stays open")??;
    ensure!(last == [0x88, 2, 0x03, 0xE9], "no close frame with 1001: {last:?}");
    let ended = stage.mesh.node_mut(&name("edge")).ended();
    ensure!(timeout(LIMIT, ended).await.context("the edge does not end")??);
    stage.end().await
}
