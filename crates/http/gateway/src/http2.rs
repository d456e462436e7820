//! A viewer's HTTP/2 connection: h2 implements the protocol, and one task drives the connection and
//! all of its streams ([`exchange`]), so that their responses leave in one write ([`batched`]).
//!
//! h2 refuses attacks, within the limits set here: floods of CONTINUATION frames, large header
//! lists, rapid resets in both directions, field names in upper case, fields about a connection. We
//! use h2 without hyper's server, because that cannot send interim responses, which a proxy must
//! forward (RFC 9110 §15.2).

mod alarm;
pub(crate) mod aliases;
mod batched;
mod body;
mod connection;
mod deferral;
mod exchange;
mod exchanges;
pub(crate) mod frames;
pub(crate) mod header_blocks;
mod hpack;
mod inbound;
mod intake;
mod outflow;
mod pulse;
mod watched;

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt;
use h2::server::{Builder, Handshake};
use model::limits::streams::{
    OUTFLOW_BYTES_MAX, VIEWER_CONNECTION_WINDOW, VIEWER_RESETS_MAX, VIEWER_STREAMS_MAX,
    VIEWER_WINDOW,
};
use model::limits::{HEADER_BYTES_MAX, HEADER_FIELDS_MAX, URL_BYTES_MAX};
use tokio::time::{self, Instant};

use crate::caller::Caller;
use crate::http2::connection::Connection;
use crate::http2::pulse::Pulse;
use crate::http2::watched::Watched;
use crate::places::Place;
use crate::socket::Socket;
use crate::terms::Terms;

/// Bytes that HTTP/2 adds for each field when it measures a header list (RFC 9113 §6.5.2).
const FIELD_OVERHEAD: usize = 32;
/// Bytes of the pseudo-fields, except for the path.
const PSEUDO_FIELDS: usize = 1024;

/// Serves a connection that was accepted at `accepted`; `input` has the bytes read so far.
pub(crate) fn serve<'a, S: Socket>(
    terms: &'a Terms,
    stream: S,
    caller: Caller,
    place: &'a Place,
    input: BytesMut,
    accepted: Instant,
) -> impl Future<Output = ()> {
    let pulse = Pulse::begin(terms.limits.stall);
    let (stream, flusher) = batched::split(stream);
    let mut handshake = handshake(Watched::new(stream, input, Arc::clone(&pulse)));
    // Boxed, since the future of the connection would keep room for it.
    let opening = Box::pin(async move {
        // A viewer may wait for our SETTINGS before it sends its preface.
        let handshake = poll_fn(|cx| match handshake.poll_unpin(cx) {
            Poll::Pending => match flusher.poll_flush(cx) {
                Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
                Poll::Ready(Ok(())) | Poll::Pending => Poll::Pending,
            },
            Poll::Ready(streams) => Poll::Ready(streams.map_err(io::Error::other)),
        });
        match time::timeout_at(accepted + terms.limits.head, handshake).await {
            Ok(Ok(streams)) => {
                let connection = Connection::new(terms, (caller, place), (streams, flusher), pulse);
                return Some(Box::new(connection));
            }
            Ok(Err(error)) => tracing::debug!(viewer = %caller, %error, "connection broke"),
            Err(_) => tracing::debug!(viewer = %caller, "the HTTP/2 handshake took too long"),
        }
        None
    });
    async move {
        let Some(mut connection) = opening.await else { return };
        connection.run().await;
    }
}

/// Starts HTTP/2 with our limits.
fn handshake<S: Socket>(socket: Watched<S>) -> Handshake<Watched<S>, Bytes> {
    let list_bytes =
        URL_BYTES_MAX + HEADER_BYTES_MAX + PSEUDO_FIELDS + FIELD_OVERHEAD * HEADER_FIELDS_MAX;
    Builder::new()
        .initial_window_size(VIEWER_WINDOW)
        .initial_connection_window_size(VIEWER_CONNECTION_WINDOW)
        .max_concurrent_streams(VIEWER_STREAMS_MAX)
        .data_frame_budget(intake::FRAME_BUDGET_BYTES)
        .enable_connect_protocol()
        .max_pending_accept_reset_streams(VIEWER_RESETS_MAX)
        .max_local_error_reset_streams(Some(VIEWER_RESETS_MAX))
        .max_header_list_size(u32::try_from(list_bytes).unwrap_or(u32::MAX))
        // `outflow` is the limit.
        .max_send_buffer_size(2 * OUTFLOW_BYTES_MAX as usize)
        .handshake(socket)
}

/// The first bytes of an HTTP/2 connection (RFC 9113 §3.4).
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
