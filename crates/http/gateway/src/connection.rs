//! One viewer's connection, from its first byte to its last.
//!
//! Without TLS, HTTP/1 and HTTP/2 with prior knowledge (RFC 9113 §3.3) share the port; the first
//! bytes tell which one a viewer uses. With TLS, the handshake decides.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::{Buf, BytesMut};
use futures_util::FutureExt;
use http_core::tls::HTTP_2;
use ports::Handshake;
use tokio::io::AsyncReadExt;
use tokio::time::{self, Instant};

use crate::caller::Caller;
use crate::http2::PREFACE;
use crate::places::Place;
use crate::socket::Socket;
use crate::terms::Terms;
use crate::tls::handshake::{self, Security};
use crate::tls::{client_certificate, settings};
use crate::{http1, http2, proxy_header};

/// Bytes to read at first to detect the protocol; they may already contain the first request.
const FIRST_BYTES: usize = 8 * 1024;

/// An accepted connection, with its place among those allowed.
pub(crate) struct Guest<S> {
    pub(crate) stream: S,
    pub(crate) viewer: SocketAddr,
    pub(crate) place: Place,
}

/// Why a connection ended before its first request.
#[derive(Debug, thiserror::Error)]
enum Unopened {
    #[error("it took too long")]
    Late,
    #[error("the node is stopping")]
    Stopping,
    #[error("the viewer that the proxy names has too many connections")]
    Crowded,
    #[error(transparent)]
    Proxy(#[from] proxy_header::Malformed),
    #[error(transparent)]
    Tls(#[from] handshake::Failure),
    #[error(transparent)]
    Socket(#[from] io::Error),
}

/// Serves a connection without TLS until it ends or is closed.
pub(crate) async fn serve<S: Socket>(terms: Arc<Terms>, mut guest: Guest<S>) {
    let accepted = Instant::now();
    let mut input = BytesMut::with_capacity(FIRST_BYTES);
    if let Err(error) = guest.name_viewer(&terms, &mut input, accepted).await {
        return tracing::debug!(viewer = %guest.viewer, %error, "connection closed");
    }
    let Guest { mut stream, viewer, place } = guest;
    let greeting = greet(&mut stream, &mut input);
    let greeting = time::timeout_at(accepted + terms.limits.head, greeting);
    let Some(greeted) = terms.shutdown.all.run_until_cancelled(greeting).await else { return };
    let caller = Caller::new(viewer, None, None, place.seat());
    match greeted.unwrap_or(Speaks::Http1) {
        Speaks::Http1 => {
            http1::connection::serve(&terms, stream, caller, &place, input, accepted).await;
        }
        Speaks::Http2 => {
            Box::pin(http2::serve(&terms, stream, caller, &place, input, accepted)).await
        }
    }
}

/// The same with TLS. It has a function of its own, so that connections without TLS need no memory
/// for it.
pub(crate) async fn serve_secured<S: Socket>(
    terms: Arc<Terms>,
    security: Arc<Security>,
    mut guest: Guest<S>,
) {
    let accepted = Instant::now();
    let mut input = BytesMut::new();
    if let Err(error) = guest.name_viewer(&terms, &mut input, accepted).await {
        return tracing::debug!(viewer = %guest.viewer, %error, "connection closed");
    }
    let Guest { stream, viewer, place } = guest;
    // Each phase is boxed, so that an idle connection has no room for the others.
    let handshake = Box::pin(async {
        let secured = in_time(&terms, accepted, security.secure(stream, input, &*terms.visit));
        let (stream, host) = secured.await?;
        let session = stream.get_ref().1;
        let has_http2 = session.alpn_protocol() == Some(HTTP_2);
        let handshake = Handshake { host, certificate: client_certificate::chain(session) };
        let caller = Caller::new(viewer, Some(handshake), settings::names(session), place.seat());
        let input = BytesMut::new();
        Ok::<_, Unopened>(match has_http2 {
            true => http2::serve(&terms, stream, caller, &place, input, accepted).boxed(),
            false => {
                http1::connection::serve(&terms, stream, caller, &place, input, accepted).boxed()
            }
        })
    });
    let requests = match handshake.await {
        Ok(requests) => requests,
        Err(error) => return tracing::debug!(%viewer, %error, "no TLS connection"),
    };
    requests.await;
}

/// Runs a step that must end before the first request is due.
async fn in_time<T, E: Into<Unopened>>(
    terms: &Terms,
    accepted: Instant,
    step: impl Future<Output = Result<T, E>>,
) -> Result<T, Unopened> {
    let step = time::timeout_at(accepted + terms.limits.head, step);
    let outcome = terms.shutdown.all.run_until_cancelled(step).await.ok_or(Unopened::Stopping)?;
    outcome.map_err(|_| Unopened::Late)?.map_err(Into::into)
}

impl<S: Socket> Guest<S> {
    /// Finds the viewer's address. A balancer in front of us states it in a PROXY header; then the
    /// connection counts for that viewer.
    async fn name_viewer(
        &mut self,
        terms: &Terms,
        input: &mut BytesMut,
        accepted: Instant,
    ) -> Result<(), Unopened> {
        self.viewer = SocketAddr::new(self.viewer.ip().to_canonical(), self.viewer.port());
        if !terms.expects_proxy_header(self.viewer.ip()) {
            return Ok(());
        }
        let stated = in_time(terms, accepted, proxied(&mut self.stream, input)).await;
        if let Err(Unopened::Proxy(_) | Unopened::Late) = stated {
            terms.complain_about_proxy(self.viewer);
        }
        let Some(viewer) = stated? else { return Ok(()) };
        self.viewer = SocketAddr::new(viewer.ip().to_canonical(), viewer.port());
        match self.place.pass_to(terms.subscriber(self.viewer.ip())) {
            true => Ok(()),
            false => Err(Unopened::Crowded),
        }
    }
}

/// Reads the PROXY header, and leaves what follows it in `input`.
async fn proxied(
    stream: &mut impl Socket,
    input: &mut BytesMut,
) -> Result<Option<SocketAddr>, Unopened> {
    loop {
        if let Some(header) = proxy_header::parse(input)? {
            input.advance(header.bytes);
            return Ok(header.viewer);
        }
        if stream.read_buf(input).await? == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
    }
}

/// The protocol of a viewer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Speaks {
    Http1,
    Http2,
}

/// Reads into `input` until the viewer's protocol is known.
async fn greet(stream: &mut impl Socket, input: &mut BytesMut) -> Speaks {
    loop {
        if let Some(speaks) = recognised(input) {
            return speaks;
        }
        match stream.read_buf(input).await {
            Ok(0) | Err(_) => return Speaks::Http1,
            Ok(_) => {}
        }
    }
}

fn recognised(input: &[u8]) -> Option<Speaks> {
    match input.len() {
        _ if input.starts_with(PREFACE) => Some(Speaks::Http2),
        _ if PREFACE.starts_with(input) => None,
        _ => Some(Speaks::Http1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_bytes_tell_the_protocol() {
        for (input, expect) in [
            (&b""[..], None),
            (b"P", None),
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r", None),
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", Some(Speaks::Http2)),
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0", Some(Speaks::Http2)),
            (b"PRI * HTTP/2.0\r\n\r\nGET", Some(Speaks::Http1)),
            (b"POST", Some(Speaks::Http1)),
            (b"G", Some(Speaks::Http1)),
        ] {
            assert_eq!(recognised(input), expect, "{}", input.escape_ascii());
        }
    }
}
