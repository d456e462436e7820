//! Sends `serve`'s requests to origins, and streams the responses back.
//!
//! A request is composed and signed here, and then sent over HTTP/1.1 ([`http1`]) or HTTP/2
//! ([`http2`]), as the origin's settings say, or opens a WebSocket ([`websocket`]). Both hold one slot
//! of the origin's pool until the last byte of the response, and repeat a request only if that
//! cannot do harm.
//!
//! Nothing is cached or rewritten. A body that ends early is an error.

mod ways;
mod names;
mod destination;
mod tls;
mod trust;
mod stream;
mod connection;
mod pool;
mod affinity;
mod message;
mod replay;
mod wait;
mod http1;
mod http2;
mod websocket;

#[cfg(test)]
mod tests;

use std::error::Error;
use std::future::ready;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::BoxFuture;
use http::header::HOST;
use model::limits::origins::{RESPONSE_FIELDS_MAX, RESPONSE_HEADER_BYTES_MAX};
use model::limits::{VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use model::origin::OriginHttpVersion;
use model::{Host, Origin};
use policy::sigv4::{S3Request, sign_s3};
use ports::{Interim, OriginAnswer, OriginError, OriginRequest, Origins, boxed};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use wire::origins::Fallback;

use crate::affinity::Affinity;
use crate::destination::Purpose;
use crate::message::{Request, X_FORWARDED_HOST};
use crate::pool::{Lane, Pool, User, fallback};
use crate::replay::Replay;
use crate::wait::Timeouts;
use crate::ways::Ways;

pub use stream::Relayed;
pub use tls::secure_operator;
pub use ways::{BucketKeys, Reach, Relay};

/// The origin servers, over pooled connections. Clones share the pool.
#[derive(Clone)]
pub struct Outbound {
    pool: Arc<Pool>,
    _sweeper: Arc<AbortOnDropHandle<()>>,
}

impl Outbound {
    /// An empty pool without settings of its own; must be called inside a tokio runtime.
    pub fn new() -> Outbound {
        Outbound::within(Reach::default(), VIEWER_FETCHES_MAX + VIEWER_STREAMS_OPEN_MAX)
    }

    /// The same with the settings in `reach`. The viewers of one address have at most
    /// `by_viewer_max` requests in progress at an origin, beside long polls and event streams.
    pub fn within(reach: Reach, by_viewer_max: usize) -> Outbound {
        let pool = Arc::new(Pool::new(Ways::new(reach), by_viewer_max));
        let sweeper = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&pool).sweep()));
        Outbound { pool, _sweeper: Arc::new(sweeper) }
    }

    /// A TCP connection from this node to `origin`, for another node.
    ///
    /// # Errors
    /// Why there is none.
    pub async fn connect(&self, origin: &Origin, tls: bool) -> Result<TcpStream, OriginError> {
        let lane = self.pool.lane(origin, tls, Purpose::Fetches);
        let timeout = origin.connection_timeout();
        Ok(fallback::direct(&lane, Instant::now() + timeout, timeout).await?.1)
    }

    /// The same, or a connection through this node's fallback.
    ///
    /// # Errors
    /// Why there is neither.
    pub async fn connect_with_fallback(
        &self,
        origin: &Origin,
        tls: bool,
    ) -> Result<Box<dyn Relayed>, OriginError> {
        let lane = self.pool.lane(origin, tls, Purpose::Fetches);
        let timeout = origin.connection_timeout();
        Ok(Box::new(fallback::connect(&lane, Instant::now() + timeout, timeout).await?.1))
    }

    /// Whether this node can connect to `origin` by itself.
    pub async fn probe(&self, origin: &Origin, tls: bool) -> bool {
        fallback::probe(&self.pool.lane(origin, tls, Purpose::Fetches)).await.is_some()
    }

    /// The time of a TCP handshake from this node; `None` if there is none.
    pub async fn rtt(&self, origin: &Origin, tls: bool) -> Option<Duration> {
        fallback::rtt(&self.pool.lane(origin, tls, Purpose::Fetches)).await
    }

    /// The origins that this node reaches through another one, since it cannot connect.
    pub fn fallbacks(&self) -> Vec<Fallback> {
        self.pool.fallbacks()
    }

    /// Lets no further requests use the open connections to the origins with this `domain_name`.
    pub fn retire_connections(&self, domain_name: &str) {
        self.pool.retire_connections(domain_name);
    }

    /// Closes those of them that are idle by now.
    pub fn close_retired(&self, domain_name: &str) {
        self.pool.close_retired(domain_name);
    }

    /// Does what needs no waiting, and returns the rest.
    fn begin(
        &self,
        origin: &Origin,
        request: OriginRequest,
    ) -> Result<BoxFuture<'static, Result<OriginAnswer, OriginError>>, OriginError> {
        let OriginRequest {
            method,
            tls,
            host,
            forwarded_host,
            target,
            headers,
            body,
            websocket,
            interim,
            party,
            site,
            connection,
        } = request;
        let purpose = match (&websocket, &headers.base().metadata.redirect_target) {
            (Some(_), _) => Purpose::WebSockets,
            (None, Some(_)) => Purpose::Redirects,
            (None, None) => Purpose::Fetches,
        };
        let lane = self.pool.lane(origin, tls, purpose);
        let tls_name = if tls { origin.tls_name(&host.host) } else { host.host.clone() };
        let is_write = !method.is_safe();
        let (body, replay) = Replay::of(&method, body);
        let mut request = Request { method, host, forwarded_host, target, headers, body };
        authorize(&mut request, origin, &lane)?;
        let timeouts = Timeouts::of(origin, request.headers.base());
        let affinity = Affinity::of(connection, request.headers.base());
        let user = User { party, site };
        let fetch = Fetch { lane, timeouts, tls_name, user, affinity, replay, is_write, interim };
        Ok(match (websocket, fetch.lane.to.version) {
            (Some(sent), _) => Box::pin(websocket::open(fetch, request, sent)),
            (None, OriginHttpVersion::Http1) => {
                let sender = http1::Sender::new(request, &fetch.lane.address)?;
                boxed(|| http1::fetch(fetch, sender))
            }
            (None, OriginHttpVersion::Http2) => boxed(|| http2::fetch(fetch, request)),
        })
    }
}

impl Default for Outbound {
    fn default() -> Outbound {
        Outbound::new()
    }
}

impl Origins for Outbound {
    fn fetch(
        &self,
        origin: &Origin,
        mut request: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
        // A folder needs no signature, and an answer that is known at once no connection.
        if let Some(relay) = &self.pool.ways.relay
            && let Some(answer) = relay.revalidate(origin, &mut request)
        {
            return Box::pin(ready(Ok(answer)));
        }
        self.begin(origin, request).unwrap_or_else(|error| Box::pin(ready(Err(error))))
    }
}

/// The error of a repeated request. The origin may have got the first one, so this must not say
/// that nothing was sent: a pool would then send a write to another member.
fn after_repetition(error: OriginError, is_write: bool) -> OriginError {
    match error {
        OriginError::Unreachable(cause) | OriginError::Unconnected(cause) if is_write => {
            OriginError::Unusable(format!("it closed the connection, and then: {cause}"))
        }
        other => other,
    }
}

/// What sending a request takes, beside the request itself.
struct Fetch {
    lane: Arc<Lane>,
    timeouts: Timeouts,
    /// The name that the TLS handshake asks for.
    tls_name: Host,
    user: User,
    affinity: Affinity,
    replay: Option<Replay>,
    is_write: bool,
    interim: Option<Interim>,
}

/// Signs `request` for an origin that answers nobody else.
fn authorize(request: &mut Request, origin: &Origin, lane: &Lane) -> Result<(), OriginError> {
    let refuse = |why: &str| OriginError::NoKey(format!("{}: {why}", lane.address));
    let Some(access) = &origin.access else { return Ok(()) };
    let key = match access.key_digest() {
        Some(digest) => {
            let key = lane.ways.bucket_keys.lock().get(&digest).cloned();
            key.ok_or_else(|| refuse("this node has not got the site's key"))?
        }
        None => lane.ways.credentials.current().map_err(|error| refuse(&error.to_string()))?,
    };
    let is_ours = |name: &http::HeaderName| {
        origin.custom_headers.iter().any(|custom| custom.name.as_header() == name)
    };
    let target = request.escaped_target(&lane.address)?;
    request.headers.edit().insert(HOST, message::host_value(&request.host, &lane.address)?);
    // Some services check the signature against this host instead of `Host`.
    request.headers.remove(&X_FORWARDED_HOST);
    request.forwarded_host = None;
    let unsigned = S3Request {
        method: &request.method,
        target: target.as_str(),
        plus: origin.plus(),
        headers: request.headers.edit(),
        has_body: request.body.bytes() != Some(0),
    };
    #[expect(clippy::disallowed_methods, reason = "the service compares the date with its clock")]
    let now = SystemTime::now();
    let signed = sign_s3(unsigned, &key, &access.region, now, is_ours);
    request.target = signed.map_err(|_| refuse("the key is not valid in a header"))?;
    Ok(())
}

/// The error for a response of the origin at `address` whose head is beyond our limits.
fn large_head(address: &str) -> OriginError {
    let kib = RESPONSE_HEADER_BYTES_MAX / 1024;
    OriginError::LargeHead(format!(
        "{address} sent a response with more than {kib} KiB of headers, or more than \
         {RESPONSE_FIELDS_MAX} header lines"
    ))
}

/// An error with all its sources, since those of libraries rarely say what happened.
fn chain(error: &dyn Error) -> String {
    let mut words = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        words.push_str(": ");
        words.push_str(&cause.to_string());
        source = cause.source();
    }
    words
}
