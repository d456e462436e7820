//! The viewer's HTTP/2: a connection with prior knowledge for each step.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::task::Poll;

use anyhow::Result;
use bytes::Bytes;
use futures_util::FutureExt;
use h2::client::Builder;
use http::{HeaderMap, Request, Uri};
use tokio::net::TcpStream;
use tokio_util::task::AbortOnDropHandle;

use super::Reply;
use super::asked::Asked;
use crate::conformance::case::End;
use crate::conformance::template::text_of;

/// Bytes that a node may send ahead of us, as browsers allow.
const WINDOW_BYTES: u32 = 4 * 1024 * 1024;

/// Sends a request and reads what comes.
pub(crate) async fn exchange(door: SocketAddr, asked: Asked) -> Result<Reply> {
    let mut settings = Builder::new();
    settings.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    let stream = TcpStream::connect(door).await?;
    let (sender, connection) = settings.handshake::<_, Bytes>(stream).await?;
    let _driver = AbortOnDropHandle::new(tokio::spawn(connection));
    let Asked { method, host, target, fields, body } = asked;
    let uri = Uri::builder().scheme("http").authority(host).path_and_query(target).build()?;
    let mut request = Request::builder().method(method.as_str()).uri(uri);
    for (name, value) in fields {
        request = request.header(name, value);
    }
    let mut sender = sender.ready().await?;
    let (mut answer, mut sending) = sender.send_request(request.body(())?, body.is_none())?;
    if let Some(body) = body {
        // A node that refuses need not read it.
        let _ = sending.send_data(body, true);
    }
    let mut reply = Reply::none();
    let answer = poll_fn(|cx| {
        while let Poll::Ready(Some(Ok(interim))) = answer.poll_informational(cx) {
            reply.add(interim.status().as_u16(), lines(interim.headers()));
        }
        answer.poll_unpin(cx)
    });
    let Ok(answer) = answer.await else { return Ok(reply) };
    reply.add(answer.status().as_u16(), lines(answer.headers()));
    let mut body = answer.into_body();
    while let Some(data) = body.data().await {
        let Ok(data) = data else { return Ok(reply) };
        body.flow_control().release_capacity(data.len())?;
        reply.body.bytes.extend_from_slice(&data);
    }
    let Ok(trailers) = body.trailers().await else { return Ok(reply) };
    reply.body.trailers = trailers.iter().flat_map(lines).collect();
    reply.end = End::Whole;
    Ok(reply)
}

fn lines(headers: &HeaderMap) -> Vec<(String, String)> {
    headers.iter().map(|(name, value)| (name.to_string(), text_of(value.as_bytes()))).collect()
}
