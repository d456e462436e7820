//! Tests over loopback, with raw sockets where the exact bytes matter. None waits longer than
//! [`LONG`].

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, Method, StatusCode};
use ports::{Body, BodyError, Chunk};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use self::support::*;

mod differential;
mod exchanges;
mod fallbacks;
mod fetches;
mod origins;
mod origins_http2;
mod pinned;
mod secured;
mod streams;
mod support;

/// A stage has timeouts of a second. That is too short for a test with much to compute: it blocks
/// the only thread, and a timeout expires although the origin has answered.
fn with_long_timeouts(mut stage: Stage) -> Stage {
    stage.origin.connection_timeout_seconds = 20;
    stage.origin.response_timeout_seconds = 20;
    stage
}

/// Sends the same response to every request on a connection.
async fn repeat(mut stream: TcpStream, answer: &'static str) {
    while read_until(&mut stream, "\r\n\r\n").await.ends_with("\r\n\r\n") {
        if stream.write_all(answer.as_bytes()).await.is_err() {
            return;
        }
    }
}
