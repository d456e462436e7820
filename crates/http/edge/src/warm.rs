//! Fills the caches ahead of viewers: requests a URL as a viewer would, and reads the response to
//! its end. The operator needs no signature, since no body leaves this node.

use std::net::Ipv6Addr;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_TYPE, LOCATION, RANGE};
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::playlist::{PLAYLIST_BYTES_MAX, Playlist};
use model::{Url, Viewer};
use ports::{Body, Channel, Chunk, Scheme};
use serve::{Request, Response};
use wire::exchange::Failure;
use wire::origins::Warmed;

use crate::Edge;
use crate::exchange::{handle_as, open_account};
use crate::refusal::Refusal;
use crate::request::Kind;

/// Requests `url` as a viewer of this edge, with further `headers`.
pub fn warm<'a>(
    edge: &'a Arc<Edge>,
    url: &'a Url,
    headers: &'a HeaderMap,
) -> BoxFuture<'a, Warmed> {
    Box::pin(async move {
        let send = |method, directive: Option<&'static str>| {
            let mut request = request(method, url, headers);
            if let Some(directive) = directive {
                request.headers.insert(CACHE_CONTROL, HeaderValue::from_static(directive));
            }
            send(edge, request)
        };
        let mut response = send(Method::GET, None).await;
        let is_softened = |member: &str| member.contains("; hit") && member.contains("=softened");
        let trails = response.headers.unpacked().get_all("cache-status");
        if trails.iter().flat_map(|it| it.to_str()).any(|it| it.split(',').any(is_softened)) {
            // A soft-purged copy of a higher tier is not stored here.
            read(response).await;
            response = send(Method::GET, Some("min-fresh=0")).await;
        }
        let status = response.status;
        let fields = response.headers.unpacked();
        let says = |name: &str, word: &str| {
            let said = fields.get(name).and_then(|value| value.to_str().ok());
            said.is_some_and(|said| said.contains(word))
        };
        let was_cached = says("x-cache", "Hit");
        let try_again = [Failure::Overloaded, Failure::OverBudget]
            .into_iter()
            .any(|failure| says("cache-status", Refusal::Failed(failure).detail()));
        let location = fields.get(LOCATION).filter(|_| is_playlist(url, fields));
        let location = location.map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
        let is_playlist = status == StatusCode::OK && is_playlist(url, fields);
        let (bytes, is_whole) = read(response).await;
        // A playlist's copy may be stale within a second, and still stands in for its origin.
        let directive = if is_playlist { "only-if-cached, max-stale" } else { "only-if-cached" };
        let again = send(Method::HEAD, Some(directive)).await;
        let is_cached = again.status == status;
        read(again).await;
        let playlist = if is_playlist { playlist(edge, url, headers).await } else { None };
        let problem = match () {
            () if !is_whole => "the response broke off".to_owned(),
            () if status >= StatusCode::BAD_REQUEST => format!("status {}", status.as_u16()),
            () if let Some(location) = location => {
                // Its query may have a signature.
                format!("it redirects: warm {}", location.split('?').next().unwrap_or_default())
            }
            () if is_playlist && playlist.is_none() => {
                format!("not an HLS playlist of at most {} MiB", PLAYLIST_BYTES_MAX >> 20)
            }
            () if !is_cached => "the response may not be stored".to_owned(),
            () => String::new(),
        };
        Warmed { status: status.as_u16(), bytes, was_cached, problem, try_again, playlist }
    })
}

/// Its account is dropped, since it is no viewer's request.
async fn send(edge: &Arc<Edge>, mut request: Request) -> Response {
    request.headers.metadata.is_background = true;
    request.headers.remove(RANGE);
    let mut response =
        handle_as(edge, open_account(&edge.world, &request), request, Kind::Own).await;
    response.delivery.discard_account();
    response
}

/// RFC 8216 §4.
fn is_playlist(url: &Url, response: &HeaderMap) -> bool {
    let media_type = response.get(CONTENT_TYPE).and_then(|it| it.to_str().ok()).unwrap_or_default();
    url.path.without_query().to_ascii_lowercase().ends_with(".m3u8")
        || media_type.to_ascii_lowercase().contains("mpegurl")
}

/// Requests a playlist without compression, as many players do.
async fn playlist(edge: &Arc<Edge>, url: &Url, headers: &HeaderMap) -> Option<Playlist> {
    let mut request = request(Method::GET, url, headers);
    request.headers.remove(ACCEPT_ENCODING);
    let Response { body, delivery, .. } = send(edge, request).await;
    let mut body = delivery.along(body).into_stream();
    let mut text = Vec::new();
    while let Some(chunk) = body.next().await {
        if let Chunk::Data(data) = chunk.ok()? {
            text.extend_from_slice(&data);
        }
        (text.len() <= PLAYLIST_BYTES_MAX).then_some(())?;
    }
    Playlist::parse(&String::from_utf8_lossy(&text))
}

/// A request as a browser on this machine sends it, with further `headers`.
pub(crate) fn request(method: Method, url: &Url, headers: &HeaderMap) -> Request {
    let mut headers = headers.clone();
    headers.entry(ACCEPT_ENCODING).or_insert(caching::slot::OF_BROWSERS);
    Request {
        version: Version::HTTP_11,
        method,
        scheme: scheme(url),
        channel: Channel::default(),
        handshake: None,
        host: url.authority.to_string(),
        target: url.target.clone(),
        headers: headers.into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at(Ipv6Addr::LOCALHOST.into()),
        interim: None,
    }
}

pub(crate) fn scheme(url: &Url) -> Scheme {
    if url.is_https == Some(false) { Scheme::Http } else { Scheme::Https }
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
