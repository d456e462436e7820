//! Sends a request over a version of HTTP, on a new connection.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::message::{Headers, Request, Response};
use crate::conformance::case::End;
use crate::conformance::message::{Body, Head, Reader};
use crate::conformance::shapes::Shape;
use crate::conformance::template::bytes_of;
use crate::conformance::viewer::asked::Asked;
use crate::conformance::viewer::{Version, http2, http3};

/// Sends it to the edge of `shape`.
pub(super) async fn send(shape: &Shape, version: Version, request: &Request) -> Result<Response> {
    let reply = match version {
        Version::Http1 => return send_http1(shape.door(), request).await,
        Version::Http2 => http2::exchange(shape.door(), multiplexed(request)).await?,
        Version::Http3 => http3::exchange(shape, multiplexed(request)).await?,
    };
    response(reply.head, Body { is_whole: reply.end == End::Whole, ..reply.body })
}

/// Sends it over HTTP/1.1.
pub(super) async fn send_http1(address: SocketAddr, request: &Request) -> Result<Response> {
    let Request { method, host, target, headers, body } = request;
    let mut bytes = format!("{method} {target} HTTP/1.1\r\nHost: {host}\r\n").into_bytes();
    bytes.extend(headers.encode_with(Some(body)));
    let mut reader = Reader::new(TcpStream::connect(address).await?);
    reader.stream.write_all(&bytes).await?;
    let head = reader.head().await?.context("the connection closed without a response")?;
    let body = reader.response_body(&head, method).await;
    response(head, body)
}

/// The request as HTTP/2 and 3 have it: no chunks, and a line for each cookie (RFC 9113 §8.2.3).
fn multiplexed(request: &Request) -> Asked {
    let Request { method, host, target, mut headers, body } = request.clone();
    headers.remove("transfer-encoding");
    let mut fields = Vec::new();
    for (name, value) in headers.0 {
        let name = name.to_ascii_lowercase();
        let values = if name == "cookie" { value.split("; ").collect() } else { vec![&*value] };
        fields.extend(values.into_iter().map(|value| (name.clone(), bytes_of(value))));
    }
    Asked { method, host, target, fields, body: (!body.is_empty()).then_some(body) }
}

fn response(head: Head, body: Body) -> Result<Response> {
    let status = head.status().context("the stream was reset without a response")?;
    let response = Response { status, headers: Headers(head.fields), body: body.bytes.into() };
    ensure!(body.is_whole, "the response broke off: {response}");
    Ok(response)
}
