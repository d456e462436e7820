//! Parse: reads a viewer's request into canonical form, before its distribution is known.

use caching::Expectation;
use http::header::{HOST, MAX_FORWARDS};
use http::{HeaderMap, HeaderValue, Method};
use model::{Host, Path, Viewer};
use policy::Scheme;
use ports::{Body, BodyStream, Channel, Interim};
use serve::Request;
use serve::refusal::Refusal;

/// A viewer's request in canonical form.
pub(crate) struct Parsed {
    /// The method.
    pub(crate) method: Method,
    /// Whether it came over HTTP or HTTPS.
    pub(crate) scheme: Scheme,
    /// The host for which its TLS connection was made, if any.
    pub(crate) secured_for: Option<Host>,
    /// The viewer who sent it.
    pub(crate) viewer: Viewer,
    /// The host that it names.
    pub(crate) host: Host,
    /// Path and query.
    pub(crate) path: Path,
    /// The connection that it came over.
    pub(crate) channel: Channel,
    /// The URL as sent, since that is what signers sign.
    pub(crate) url: SentUrl,
    /// The number of header fields as sent, and their size in bytes.
    pub(crate) sent: (usize, usize),
    /// Whether its `Connection` has removed a header that proxies add.
    pub(crate) hides_forwarding: bool,
    /// What the viewer's `Expect` field asks for.
    pub(crate) expectation: Expectation,
    /// End-to-end header fields.
    pub(crate) headers: HeaderMap,
    /// The body.
    pub(crate) body: Body,
    /// What the viewer sends through the WebSocket that it asks for, if it does.
    pub(crate) websocket: Option<BodyStream>,
    /// Sends interim responses to the viewer.
    pub(crate) interim: Option<Interim>,
}

/// The URL of a request as the viewer sent it.
#[derive(Clone, Default)]
pub(crate) struct SentUrl {
    /// The `Host` field or authority, with its port.
    pub(crate) host: String,
    /// Path and query.
    pub(crate) target: String,
}

/// Parses `request`, or returns why it is invalid.
pub(crate) fn request(request: Request) -> Result<Parsed, Refusal> {
    let Request { method, scheme, channel, secured_for, host, target, .. } = request;
    let Request { mut headers, body, websocket, viewer, interim, .. } = request;
    if method == Method::CONNECT || method == Method::TRACE {
        return Err(Refusal::Method);
    }
    let url = SentUrl { host, target };
    let host = Host::parse(&url.host).map_err(|_| Refusal::Host)?;
    let is_about_us = method == Method::OPTIONS && url.target == "*";
    let target = if is_about_us { "/" } else { &url.target };
    let path = Path::parse(target).map_err(|_| Refusal::Target)?;
    let bytes = headers.iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
    let sent = (headers.len(), bytes);
    let listed = caching::strip_hop_by_hop(&mut headers);
    let hides_forwarding = listed.iter().any(policy::purge::is_forwarding_header);
    headers.remove(HOST);
    if is_about_us {
        // RFC 9110 §9.3.7: `*` asks about the server itself, which for viewers is this node.
        headers.insert(MAX_FORWARDS, HeaderValue::from(0));
    }
    let expectation = caching::meet_expectation(&mut headers);
    Ok(Parsed {
        method,
        scheme,
        secured_for,
        viewer,
        host,
        path,
        channel,
        url,
        sent,
        hides_forwarding,
        expectation,
        headers,
        body,
        websocket,
        interim,
    })
}
