//! The request to a server for forward authentication, with the headers that Traefik, Caddy and
//! nginx's `auth_request` send.

use http::header::{self, HeaderName};
use http::{HeaderMap, HeaderValue};
use model::rule::Target;
use model::{Authority, RequestHeaders, percent};

use super::Request;
use crate::proxies::{spelled, tell_arrival};

/// The headers for the server. It gets no body, and must not answer for the viewer's copy.
pub fn headers(request: &Request<'_>) -> HeaderMap {
    let is_left_out = |name: &HeaderName| {
        ["content-", "if-", "x-original-", "sec-websocket-"]
            .iter()
            .any(|it| name.as_str().starts_with(it))
            || [header::RANGE, header::TRAILER, header::ACCEPT_ENCODING].contains(name)
    };
    let kept = request.headers.iter().filter(|(name, _)| !is_left_out(name));
    let mut headers: RequestHeaders =
        kept.map(|(name, value)| (name.clone(), value.clone())).collect();
    super::headers::remove_forged(request.distribution, &mut headers);
    super::challenge::remove_pass(&mut headers);
    tell_arrival(spelled(request.viewer), (request.scheme, None), &mut headers);
    let mut headers = headers.into_map();
    for (name, value) in [
        ("x-forwarded-method", request.method.to_string()),
        ("x-forwarded-uri", request.path.to_string()),
        ("x-original-method", request.method.to_string()),
        ("x-original-url", url(request)),
        ("x-real-ip", request.viewer.to_string()),
    ] {
        headers.insert(name, HeaderValue::try_from(value).expect("a parsed request is printable"));
    }
    headers
}

/// The value of `X-Forwarded-Host`.
pub fn forwarded_host(request: &Request<'_>) -> Authority {
    let port = request.port.filter(|port| *port != request.scheme.default_port());
    Authority { host: request.host.clone(), port }
}

/// Where the viewer signs in, and from where it comes back.
pub fn sign_in(request: &Request<'_>, page: &Target) -> String {
    let separator = if page.as_str().contains('?') { '&' } else { '?' };
    format!("{page}{separator}rd={}", percent::component(url(request)))
}

fn url(request: &Request<'_>) -> String {
    request.origin() + request.path.as_str()
}
