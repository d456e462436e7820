//! Requests over HTTP/1.1, written and read in the request's own future.
//!
//! An idle connection may have been closed unnoticed. So an idempotent request that got no response
//! on one is repeated once, on a new connection (RFC 9112 §9.3.1).

mod sender;
mod download;

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::StatusCode;
use http_core::flaw::Flaw;
use http_core::response::{Head, Kind};
use http_core::scan::Scan;
use model::Host;
use model::origin::is_event_stream;
use ports::{BodyError, Interim, OriginAnswer, OriginError};

use super::affinity::Owner;
use super::replay::Replay;
use super::wait::{Deadline, Timeouts, Wait};
use super::{Fetch, after_repetition, chain, large_head};
use crate::connection::Connection;
use crate::pool::{Lane, Lease, Link, dial};

pub(super) use sender::Sender;

pub(super) async fn fetch(fetch: Fetch, mut sender: Sender) -> Result<OriginAnswer, OriginError> {
    let Fetch { lane, timeouts, tls_name, user, affinity, mut replay, is_write, interim } = fetch;
    let slot = lane.slot(user, timeouts.connection).await?;
    let mut idle = lane.reuse(&tls_name, affinity);
    let mut has_written = false;
    let (mut link, head, wait) = loop {
        let fail = move |error| after_repetition(error, has_written);
        let mut link = match idle.take() {
            Some(link) => link,
            None => {
                replay = None;
                Box::pin(connect(&lane, &tls_name, timeouts)).await.map_err(fail)?
            }
        };
        let wait = timeouts.begin();
        match exchange(&mut link, &mut sender, interim.as_ref(), &wait).await {
            Ok(head) => break (link, head, wait),
            Err(failure) => {
                let replay = replay.take().filter(|_| matches!(failure, Failure::Closed(_)));
                let body = replay.and_then(Replay::body);
                sender.rewind(body.ok_or_else(|| fail(failure.explain(&lane, &wait)))?);
                has_written = is_write;
            }
        }
    };
    link.owner = affinity.owner_after(link.owner, &head.headers);
    let keep = match sender.is_persistent && head.is_persistent() {
        true => timeouts.keepalive_after(&head.headers),
        false => Duration::ZERO,
    };
    let is_stream = is_event_stream(&head.headers);
    let lease = slot.for_body(is_stream)?.lease(link, keep);
    answer(lease, sender, head, timeouts.for_body(wait, is_stream))
}

/// Opens a connection whose TLS handshake asks for `host`.
pub(super) async fn connect(
    lane: &Lane,
    host: &Host,
    timeouts: Timeouts,
) -> Result<Box<Link>, OriginError> {
    let (stream, validity) = dial::open(lane, host, timeouts.connection).await?;
    Ok(Box::new(Link {
        host: lane.to.tls.then(|| host.clone()),
        owner: Owner::Shared,
        validity,
        connection: Connection::new(stream),
        deadline: Deadline::default(),
    }))
}

/// Why a connection gave no response.
pub(super) enum Failure {
    /// The connection ended before a complete head arrived.
    Closed(io::Error),
    /// The response is not valid HTTP, or its head is too large.
    Flawed(Flaw),
    /// The request's own body failed.
    Upload(BodyError),
    /// No response arrived in time.
    Late,
}

impl Failure {
    pub(super) fn explain(self, lane: &Lane, wait: &Wait) -> OriginError {
        let address = &lane.address;
        match self {
            Failure::Closed(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                OriginError::Unreachable(format!("{address}: {error}"))
            }
            Failure::Closed(error) => OriginError::Unusable(format!(
                "{address} closed the connection before answering: {}",
                chain(&error)
            )),
            Failure::Flawed(Flaw::LargeHead) => large_head(address),
            Failure::Flawed(flaw) => OriginError::Unusable(format!(
                "{address} answered with something that is not HTTP: {flaw}"
            )),
            Failure::Upload(error) => {
                OriginError::Unsent(format!("{address} did not get all of it: {error}"))
            }
            Failure::Late => OriginError::TimedOut(format!("{address} {}", wait.complaint())),
        }
    }
}

/// Sends a request until the final head of its response arrives. That must be in time, which starts
/// again while the request's body moves.
pub(super) fn exchange(
    link: &mut Link,
    sender: &mut Sender,
    interim: Option<&Interim>,
    wait: &Wait,
) -> impl Future<Output = Result<Head, Failure>> {
    let Link { connection, deadline, .. } = link;
    let mut scan = Scan::response();
    let mut has_begun = false;
    deadline.restart();
    poll_fn(move |cx| {
        if !std::mem::replace(&mut has_begun, true) {
            let _ = sender.poll_send(&connection.socket, cx).map_err(Failure::Upload)?;
        }
        // From then on reading goes first, so that a fast upload cannot hide an early response.
        if let Poll::Ready(head) = poll_head(connection, &mut scan, interim, cx) {
            return Poll::Ready(head);
        }
        let _ = sender.poll_send(&connection.socket, cx).map_err(Failure::Upload)?;
        loop {
            ready!(deadline.poll_expired(wait, cx));
            if !sender.has_moved() || wait.is_over() {
                return Poll::Ready(Err(Failure::Late));
            }
            deadline.restart();
        }
    })
}

/// Reads the final head, and reports those before it to `interim`.
fn poll_head(
    connection: &mut Connection,
    scan: &mut Scan,
    interim: Option<&Interim>,
    cx: &mut Context<'_>,
) -> Poll<Result<Head, Failure>> {
    while ready!(connection.poll_read(cx)).map_err(Failure::Closed)? > 0 {
        while let Some(head) = Head::take(scan, &mut connection.input).map_err(Failure::Flawed)? {
            match (head.kind(), interim) {
                (Kind::Final, _) => return Poll::Ready(Ok(head)),
                (Kind::Interim, Some(interim)) => interim(head.status, head.headers),
                (Kind::Interim, None) => {}
            }
        }
    }
    Poll::Ready(Err(Failure::Closed(io::ErrorKind::UnexpectedEof.into())))
}

/// The response that begins with `head`.
pub(super) fn answer(
    lease: Lease,
    sender: Sender,
    head: Head,
    wait: Wait,
) -> Result<OriginAnswer, OriginError> {
    if head.status == StatusCode::SWITCHING_PROTOCOLS {
        let why = format!("{} switched protocols unasked", lease.address());
        return Err(OriginError::Unusable(why));
    }
    let decoder = head.decoder(&sender.method);
    let body = download::begin(lease, sender, decoder, wait);
    Ok(OriginAnswer { status: head.status, headers: head.headers, body })
}
