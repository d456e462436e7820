//! Sends `serve`'s requests to origins, and streams the responses back.
//!
//! A request is composed and signed here, and then sent over HTTP/1.1 ([`http1`]) or HTTP/2
//! ([`http2`]), as the origin's settings say, or opens a WebSocket ([`tunnel`]). Both hold one slot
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
mod pool;
mod affinity;
mod message;
mod replay;
mod wait;
mod strict;
mod http1;
mod http2;
mod tunnel;

#[cfg(test)]
mod tests;

use std::error::Error;
use std::future::ready;
use std::sync::Arc;
use std::time::SystemTime;

use futures_util::future::BoxFuture;
use model::limits::origins::{RESPONSE_FIELDS_MAX, RESPONSE_HEADER_BYTES_MAX};
use model::limits::{VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use model::origin::OriginHttpVersion;
use model::{Host, Origin, Party};
use policy::sigv4::{S3Request, sign_s3};
use ports::{Interim, OriginAnswer, OriginError, OriginRequest, Origins};
use tokio_util::task::AbortOnDropHandle;

use crate::affinity::Affinity;
use crate::destination::Purpose;
use crate::message::{Message, Upload, Verbatim, X_FORWARDED_HOST, compose};
use crate::pool::{Lane, Pool};
use crate::replay::Replay;
use crate::wait::Timeouts;
use crate::ways::Ways;

pub use tls::secure_operator;
pub use ways::Reach;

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
        let sent = request.websocket.take();
        let purpose = if sent.is_some() { Purpose::WebSockets } else { Purpose::Fetches };
        let lane = self.pool.lane(origin, request.tls, purpose);
        let fetch = match Fetch::of(origin, lane, request) {
            Ok(fetch) => fetch,
            Err(error) => return Box::pin(ready(Err(error))),
        };
        match (sent, fetch.lane.to.version) {
            (Some(sent), _) => Box::pin(tunnel::open(fetch, sent)),
            (None, OriginHttpVersion::Http1) => Box::pin(http1::fetch(fetch)),
            (None, OriginHttpVersion::Http2) => Box::pin(http2::fetch(fetch)),
        }
    }
}

/// A request that is ready to be sent.
struct Fetch {
    lane: Arc<Lane>,
    timeouts: Timeouts,
    /// The name that the TLS handshake asks for.
    tls_name: Host,
    party: Party,
    affinity: Affinity,
    message: Message,
    upload: Upload,
    replay: Option<Replay>,
    interim: Option<Interim>,
}

impl Fetch {
    fn of(
        origin: &Origin,
        lane: Arc<Lane>,
        mut request: OriginRequest,
    ) -> Result<Fetch, OriginError> {
        let tls_name = origin.sni.as_ref().unwrap_or(&request.host.host).clone();
        let (party, viewer) = (request.party, request.connection);
        let (interim, upload) = (request.interim.take(), Upload::default());
        let (body, replay) = Replay::of(&request.method, request.body);
        let mut message = compose(&lane.address, OriginRequest { body, ..request }, &upload)?;
        if origin.access.is_some() {
            authorize(&mut message, origin, &lane)?;
        }
        let timeouts = Timeouts::of(origin, message.headers());
        let affinity = Affinity::of(viewer, message.headers());
        Ok(Fetch { lane, timeouts, tls_name, party, affinity, message, upload, replay, interim })
    }
}

/// Signs `message` for an origin that answers nobody else.
fn authorize(message: &mut Message, origin: &Origin, lane: &Lane) -> Result<(), OriginError> {
    let refuse = |why: &str| OriginError::Unreachable(format!("{}: {why}", lane.address));
    let Some(access) = &origin.access else { return Ok(()) };
    let key = lane.ways.credentials.current();
    let key = key.map_err(|error| refuse(&format!("requests to it must be signed: {error}")))?;
    let is_ours = |name: &http::HeaderName| {
        origin.custom_headers.iter().any(|custom| custom.name.as_header() == name)
    };
    let (method, uri) = (message.method().clone(), message.uri().clone());
    let has_body = !http_body::Body::is_end_stream(message.body());
    let target = uri.path_and_query().map_or("/", |target| target.as_str());
    let (headers, plus) = (message.headers_mut(), origin.plus());
    // Some services check the signature against this host instead of `Host`.
    headers.remove(X_FORWARDED_HOST);
    let request = S3Request { method: &method, target, plus, headers, has_body };
    #[expect(clippy::disallowed_methods, reason = "the service compares the date with its clock")]
    let now = SystemTime::now();
    let signed = sign_s3(request, &key, &access.region, now, is_ours);
    let target = signed.map_err(|_| refuse("the node's AWS key is not valid in a header"))?;
    let target = target.parse().map_err(|_| refuse("the target cannot be signed"))?;
    *message.uri_mut() = target;
    message.extensions_mut().remove::<Verbatim>();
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
