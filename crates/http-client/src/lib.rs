//! A small HTTP/1.1 client for commands and tests: one request, one connection, a deadline, the
//! whole body in memory.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The largest body that a command reads, in bytes.
const BODY_BYTES_MAX: usize = 256 * 1024 * 1024;

/// No request was sent: the connection was refused, or the name did not resolve.
#[derive(Debug)]
pub struct NotConnected;

impl fmt::Display for NotConnected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("not connected")
    }
}

/// An answer.
pub struct Answer {
    /// Its status.
    pub status: StatusCode,
    /// Its fields.
    pub headers: HeaderMap,
    /// Its body.
    pub body: Bytes,
}

/// A request.
pub struct Call<'a> {
    /// The method.
    pub method: Method,
    /// The `Host` field.
    pub host: &'a str,
    /// Path and query.
    pub target: &'a str,
    /// Header fields besides `Host`.
    pub headers: &'a [(&'a str, &'a str)],
    /// The body.
    pub body: Bytes,
}

impl<'a> Call<'a> {
    /// A GET request without further fields.
    pub fn get(host: &'a str, target: &'a str) -> Call<'a> {
        Call { method: Method::GET, host, target, headers: &[], body: Bytes::new() }
    }
}

/// Sends `call` to `address` and reads the whole answer, within `deadline`.
pub async fn send(
    address: SocketAddr,
    call: Call<'_>,
    deadline: Duration,
) -> anyhow::Result<Answer> {
    let connect = async { TcpStream::connect(address).await.context(NotConnected) };
    send_over(connect, call, deadline).await
}

/// The same over the connection that `connect` opens.
pub async fn send_over<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    connect: impl Future<Output = anyhow::Result<S>>,
    call: Call<'_>,
    deadline: Duration,
) -> anyhow::Result<Answer> {
    let exchange = async {
        let stream = connect.await?;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        let mut request = http::Request::builder()
            .method(call.method)
            .uri(call.target)
            .header("host", call.host)
            .header("connection", "close");
        for (name, value) in call.headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::new(call.body))?;
        let driver = tokio::spawn(connection);
        let response = sender.send_request(request).await?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, BODY_BYTES_MAX).collect().await;
        driver.abort();
        let body = body.map_err(|error| anyhow::anyhow!(error))?.to_bytes();
        Ok(Answer { status: head.status, headers: head.headers, body })
    };
    match timeout(deadline, exchange).await {
        Ok(answer) => answer,
        Err(_) => bail!("no answer within {} s", deadline.as_secs()),
    }
}

/// The explanation in a problem document (RFC 9457), or the body if it is something else.
pub fn problem(answer: &Answer) -> String {
    let document: Option<serde_json::Value> = serde_json::from_slice(&answer.body).ok();
    let said = |key: &str| document.as_ref()?.get(key)?.as_str().map(str::to_owned);
    match said("detail").or_else(|| said("title")) {
        Some(sentence) => sentence,
        None => {
            let text = String::from_utf8_lossy(&answer.body);
            format!("{} {}", answer.status.as_u16(), text.trim())
        }
    }
}
