//! The request to a server for forward authentication, with the headers that Traefik, Caddy and
//! nginx's `auth_request` send.

use std::borrow::Cow;

use http::header::{self, HeaderName};
use http::{HeaderMap, HeaderValue};
use model::rule::Target;
use model::{Authority, RequestHeaders, percent};

use super::Request;
use crate::cookies;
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
    // It may be an identity header for the origin, but for the server it is the credentials.
    if let Some(credentials) = request.headers.get(header::AUTHORIZATION) {
        headers.insert(header::AUTHORIZATION, credentials.clone());
    }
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

/// `headers` with the cookies that a server has just set. It may accept the old ones only once.
pub fn with_cookies<'a>(
    headers: &'a RequestHeaders,
    set_cookies: &[HeaderValue],
) -> Cow<'a, RequestHeaders> {
    let mut headers = Cow::Borrowed(headers);
    for line in set_cookies.iter().filter_map(|it| it.to_str().ok()) {
        let pair = line.split(';').next().unwrap_or_default();
        let Some((name, _)) = pair.split_once('=') else { continue };
        cookies::remove(headers.to_mut(), name.trim());
        let others = headers.get_all(header::COOKIE).iter().map(HeaderValue::as_bytes);
        let all = Vec::from_iter(others.chain([pair.as_bytes()])).join(&b"; "[..]);
        cookies::replace(headers.to_mut(), &all);
    }
    headers
}

/// Keeps caches after us from sharing a response that gets one of the server's cookies.
pub fn make_private(response: &mut HeaderMap) {
    let lines = response.get_all(header::CACHE_CONTROL).iter().filter_map(|it| it.to_str().ok());
    let directives = lines.flat_map(|line| line.split(',')).map(str::trim);
    let is_for_browsers = |directive: &&str| {
        let name = directive.split('=').next().unwrap_or_default().to_ascii_lowercase();
        ["max-age", "no-store", "must-revalidate", "immutable", "no-transform"]
            .contains(&name.as_str())
            || directive.eq_ignore_ascii_case("no-cache")
    };
    let kept: Vec<_> = ["private"].into_iter().chain(directives.filter(is_for_browsers)).collect();
    let value =
        HeaderValue::try_from(kept.join(", ").into_bytes()).expect("it was a header's value");
    response.insert(header::CACHE_CONTROL, value);
    response.remove("cdn-cache-control");
    response.remove("surrogate-control");
}

/// The value of `X-Forwarded-Host`.
pub fn forwarded_host(request: &Request<'_>) -> Authority {
    let port = request.port.filter(|port| *port != request.scheme.default_port());
    Authority { host: request.host.clone(), port }
}

/// Where the viewer signs in, and from where it comes back.
pub fn sign_in(request: &Request<'_>, page: &Target) -> String {
    let separator = if page.as_str().contains('?') { '&' } else { '?' };
    let url = super::jwt::without_tokens(request.distribution, &url(request));
    format!("{page}{separator}rd={}", percent::component(url))
}

fn url(request: &Request<'_>) -> String {
    request.origin() + request.path.as_str()
}
