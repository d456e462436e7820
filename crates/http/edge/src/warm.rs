//! Fills the caches ahead of viewers: requests a URL as a viewer would, and reads the response to
//! its end.

use std::net::Ipv6Addr;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT_ENCODING, CACHE_CONTROL};
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::Viewer;
use policy::Scheme;
use ports::{Body, Channel, Chunk};
use serve::{Request, Response};
use wire::exchange::Failure;

use crate::Edge;
use crate::exchange::{handle_as, open_account};
use crate::refusal::Refusal;
use crate::request::Kind;

/// The result for one URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Warmed {
    /// The status of the response.
    pub status: StatusCode,
    /// Bytes of the body that arrived.
    pub bytes: u64,
    /// Whether this edge had the response already.
    pub was_cached: bool,
    /// Whether it has it now.
    pub is_cached: bool,
    /// Whether the whole body arrived.
    pub is_whole: bool,
    /// Whether the origin only got too many requests at once.
    pub is_early: bool,
}

/// Requests `target` of `host`, as a viewer of this edge.
pub fn warm<'a>(
    edge: &'a Arc<Edge>,
    scheme: Scheme,
    host: &'a str,
    target: &'a str,
) -> BoxFuture<'a, Warmed> {
    Box::pin(async move {
        let send = |method, directive| {
            let mut request = request(method, (scheme, host, target), directive);
            request.headers.metadata.is_background = true;
            handle_as(edge, open_account(&edge.world, &request), request, Kind::Own)
        };
        let mut response = send(Method::GET, None).await;
        let is_softened = |member: &str| member.contains("; hit") && member.contains("=softened");
        let trails = response.headers.unpacked().get_all("cache-status");
        if trails.iter().flat_map(|it| it.to_str()).any(|it| it.split(',').any(is_softened)) {
            // A soft-purged copy of a higher tier is not stored here.
            read(response).await;
            response = send(Method::GET, Some("min-fresh=0")).await;
        }
        let (status, headers) = (response.status, response.headers.unpacked());
        let says = |name: &str, word: &str| {
            let said = headers.get(name).and_then(|value| value.to_str().ok());
            said.is_some_and(|said| said.contains(word))
        };
        let was_cached = says("x-cache", "Hit");
        let overloaded = Refusal::Failed(Failure::Overloaded).detail();
        let is_early = says("cache-status", overloaded)
            || says("cache-status", Refusal::Failed(Failure::OverBudget).detail());
        let (bytes, is_whole) = read(response).await;
        let again = send(Method::HEAD, Some("only-if-cached")).await;
        let is_cached = again.status == status;
        read(again).await;
        Warmed { status, bytes, was_cached, is_cached, is_whole, is_early }
    })
}

/// A request as a browser on this machine sends it.
pub(crate) fn request(
    method: Method,
    (scheme, host, target): (Scheme, &str, &str),
    directive: Option<&'static str>,
) -> Request {
    let mut headers = HeaderMap::new();
    headers.insert(ACCEPT_ENCODING, caching::slot::OF_BROWSERS);
    if let Some(directive) = directive {
        headers.insert(CACHE_CONTROL, HeaderValue::from_static(directive));
    }
    Request {
        version: Version::HTTP_11,
        method,
        scheme,
        channel: Channel::default(),
        handshake: None,
        host: host.to_owned(),
        target: target.to_owned(),
        headers: headers.into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at(Ipv6Addr::LOCALHOST.into()),
        interim: None,
    }
}

/// Reads a response to its end; returns the bytes of its body, and whether it was complete.
pub(crate) async fn read(response: Response) -> (u64, bool) {
    let Response { body, delivery, .. } = response;
    let mut body = delivery.along(body).into_stream();
    let mut bytes = 0;
    while let Some(piece) = body.next().await {
        match piece {
            Ok(Chunk::Data(data)) => bytes += data.len() as u64,
            Ok(Chunk::Trailers(_)) => {}
            Err(_) => return (bytes, false),
        }
    }
    (bytes, true)
}
