//! What the server for viewers and the client for origins share: the strict syntax of HTTP/1,
//! bodies that are checked against their length, the WebSocket handshake, and TLS and TCP settings.

pub mod flaw;
pub mod scan;
pub mod start_line;
pub mod fields;
pub mod framing;
pub mod chunked;
pub mod response;
pub mod body;
pub mod h2_body;
pub mod websocket;
pub mod tls;
pub mod clock;
mod congestion;

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::AsyncWrite;

pub use congestion::TcpCongestion;

/// Writes `slices`. A vectored write of a single one would take the kernel longer.
pub fn poll_write_slices(
    stream: Pin<&mut impl AsyncWrite>,
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    match slices {
        [only] => stream.poll_write(cx, only),
        _ => stream.poll_write_vectored(cx, slices),
    }
}
