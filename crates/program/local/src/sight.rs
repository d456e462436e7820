//! One request as a viewer makes it, and a full check of the response.
//!
//! The body is compared with what the origin must have sent for the version that it names. So
//! complete, truncated and wrong responses are told apart.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use http::{HeaderMap, StatusCode, header};
use http_body_util::{BodyExt, Empty};
use hyper_util::rt::TokioIo;
use model::NodeName;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::Origin;

/// How a response ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// It was complete, and is what the origin sent for the version that it names.
    Whole,
    /// It was truncated in a way that the client can notice. The received part is right.
    BrokenOff,
    /// No head was received.
    NoAnswer,
    /// It seemed to be complete, but is wrong.
    Wrong(String),
}

/// One request and its result.
#[derive(Clone, Debug)]
pub struct Sight {
    /// The time before the first byte of the request was written.
    pub sent: Instant,
    /// The time after the last byte of the response was read.
    pub finished: Instant,
    /// The node that was asked.
    pub node: NodeName,
    /// The path without its query.
    pub path: String,
    /// The status, if a head was received.
    pub status: Option<StatusCode>,
    /// The version named in the body, if its first line was received.
    pub version: Option<u64>,
    /// The number of body bytes received.
    pub bytes: usize,
    /// How it ended.
    pub end: End,
}

/// The part of a response that has been received.
#[derive(Default)]
struct Came {
    sent: Option<Instant>,
    status: Option<StatusCode>,
    headers: HeaderMap,
    body: Vec<u8>,
}

/// Requests `target` from the node at `door`, and checks the response.
pub async fn look(
    node: &NodeName,
    door: SocketAddr,
    host: &str,
    target: &str,
    patience: Duration,
) -> Sight {
    let began = Instant::now();
    let mut came = Came::default();
    let ended =
        matches!(timeout(patience, exchange(door, host, target, &mut came)).await, Ok(Ok(())));
    let finished = Instant::now();
    let path = target.split('?').next().unwrap_or(target).to_owned();
    let named = Origin::read(&came.body);
    let version = named.map(|(_, version)| version);
    let end = match came.status {
        None => End::NoAnswer,
        Some(status) if !status.is_success() => match ended {
            true => End::Whole,
            false => End::BrokenOff,
        },
        Some(_) => match (fault(&path, &came, ended), ended) {
            (Some(fault), _) => End::Wrong(fault),
            (None, true) => End::Whole,
            (None, false) => End::BrokenOff,
        },
    };
    let sent = came.sent.unwrap_or(began);
    let (node, status, bytes) = (node.clone(), came.status, came.body.len());
    Sight { sent, finished, node, path, status, version, bytes, end }
}

async fn exchange(door: SocketAddr, host: &str, target: &str, came: &mut Came) -> Result<()> {
    let stream = TcpStream::connect(door).await?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let mut driver = JoinSet::new();
    driver.spawn(connection);
    let request = http::Request::get(target).header(header::HOST, host);
    let request = request.header(header::CONNECTION, "close").body(Empty::<Bytes>::new())?;
    came.sent = Some(Instant::now());
    let (head, mut body) = sender.send_request(request).await?.into_parts();
    (came.status, came.headers) = (Some(head.status), head.headers);
    while let Some(frame) = body.frame().await {
        if let Some(bytes) = frame?.data_ref() {
            came.body.extend_from_slice(bytes);
        }
    }
    Ok(())
}

/// Finds what is wrong with a successful response, if anything is.
fn fault(path: &str, came: &Came, ended: bool) -> Option<String> {
    let Came { body, headers, .. } = came;
    let Some((named, version)) = Origin::read(body) else {
        return ended.then(|| format!("{} bytes that name no version", body.len()));
    };
    if named != path {
        return Some(format!("the content of {named}"));
    }
    let expected = Origin::body(path, version, body.len());
    if let Some(at) = body.iter().zip(&expected).position(|(came, sent)| came != sent) {
        return Some(format!("not all of it is version {version}: byte {at} of {}", body.len()));
    }
    let tag = headers.get(header::ETAG)?.to_str().ok()?;
    let (tagged, bytes) = tag.trim_start_matches("W/").trim_matches('"').split_once('-')?;
    if tagged != version.to_string() {
        return Some(format!("version {version} under the tag {tag}"));
    }
    let short = ended && bytes != body.len().to_string();
    short.then(|| format!("{} of {bytes} bytes, as if they were all", body.len()))
}
