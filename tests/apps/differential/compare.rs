//! All that may differ between a direct exchange and one through Shoal, as `docs/guides/caching.md` lists
//! it. Headers are compared line by line; only the case of names and the order of lines with
//! different names mean nothing.

use std::collections::BTreeSet;

use super::message::{Headers, Request, Response};
use super::origin::Resource;
use super::{Case, Exchange, Situation};
use crate::conformance::template::text_of;

/// The headers that Shoal writes or removes itself on any exchange.
const PROXY_HEADERS: &[&str] = &[
    // Towards the origin.
    "cdn-loop",
    "forwarded",
    "shoal-request-id",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-original-url",
    // Towards the viewer.
    "alt-svc",
    "cache-status",
    "x-cache",
    // Both ways.
    "via",
    "connection",
    "transfer-encoding",
];

/// The edge evaluates these on a first request, and may ask for another range.
const EVALUATED: &[&str] =
    &["if-match", "if-none-match", "if-modified-since", "if-unmodified-since", "if-range", "range"];
/// A first request may lack these, and `Referer` and `Sec-*` unless [`keeps_context`].
const WITHHELD: &[&str] = &[
    "priority",
    "upgrade-insecure-requests",
    "dnt",
    "pragma",
    "x-request-id",
    "x-http-method-override",
];
/// The response to a first request may gain these.
const GAINED: &[&str] = &["age", "date", "accept-ranges"];
/// What a 304 of the edge must have of the origin's 200 (RFC 9110 §15.4.5), and the cookies.
const IN_304: &[&str] = &["cache-control", "date", "etag", "expires", "vary", "set-cookie"];

/// What differs and must not.
pub(super) fn differences(case: &Case, direct: &Exchange, proxied: &Exchange) -> Vec<String> {
    let Case { situation, request, .. } = case;
    let may_fill = ["GET", "HEAD"].contains(&&*request.method) && request.body.is_empty();
    let (sent, seen) = (&direct.at_origin, &proxied.at_origin);
    let (expected, got) = (&direct.at_viewer, &proxied.at_viewer);
    let (at_origin, at_viewer) = if *situation == Situation::FirstRequest
        && may_fill
        && !goes_as_sent(request)
        && !proxied.is_second
    {
        (of_requests(&as_fill(sent, seen), seen), of_first_responses(case, expected, got))
    } else {
        (of_requests(sent, seen), of_responses(expected, got))
    };
    let at_origin = at_origin.iter().map(|what| format!("at the origin, {what}"));
    at_origin.chain(at_viewer.iter().map(|what| format!("at the viewer, {what}"))).collect()
}

/// Whether a first request must be the viewer's own, since the origin may insist on it.
fn goes_as_sent(request: &Request) -> bool {
    let has = |name: &&str| request.headers.has(name);
    let is_head = request.method == "HEAD";
    let own = ["x-wp-nonce", "x-api-key", "last-event-id", "mcp-session-id", "hx-request"];
    has(&"authorization") && (is_head || EVALUATED.iter().any(has))
        || is_head && own.iter().any(has)
}

fn of_requests(expected: &Request, got: &Request) -> Vec<String> {
    let mut headers = got.headers.clone();
    // RFC 9110 §8.6: a method that expects content states that it has none.
    let expects_content = ["POST", "PUT", "PATCH"].contains(&&*expected.method);
    if expects_content && expected.body.is_empty() && !expected.headers.has("content-length") {
        headers.remove("content-length");
    }
    let mut found = of_headers(&expected.headers, &headers);
    if (&expected.method, &expected.target) != (&got.method, &got.target) {
        found.push(format!("the request is {} {}", got.method, got.target));
    }
    // Many servers refuse a chunked request, so it must not become one.
    if got.headers.has("transfer-encoding") && !expected.headers.has("transfer-encoding") {
        found.push("the request is chunked".to_owned());
    }
    found.into_iter().chain(of_bodies(&expected.body, &got.body)).collect()
}

fn of_responses(expected: &Response, got: &Response) -> Vec<String> {
    if expected.status != got.status {
        return vec![format!("the status is {}, not {}", got.status, expected.status)];
    }
    let found = of_headers(&expected.headers, &got.headers);
    found.into_iter().chain(of_bodies(&expected.body, &got.body)).collect()
}

fn of_headers(expected: &Headers, got: &Headers) -> Vec<String> {
    let names = expected.0.iter().chain(&got.0).map(|(name, _)| name.to_ascii_lowercase());
    let mut names: BTreeSet<String> = names.collect();
    names.retain(|name| !PROXY_HEADERS.contains(&&**name));
    // A chunked body may get a length.
    if expected.has("transfer-encoding") {
        names.remove("content-length");
    }
    let difference = |name: &String| {
        let (expected, got) = (expected.all(name), got.all(name));
        (expected != got).then(|| format!("{name} is {got:?}, not {expected:?}"))
    };
    names.iter().filter_map(difference).collect()
}

fn of_bodies(expected: &[u8], got: &[u8]) -> Option<String> {
    (expected != got)
        .then(|| format!("the body differs: {} bytes for {}", got.len(), expected.len()))
}

/// `sent`, with those changes that a first request may have and that `seen` has.
fn as_fill(sent: &Request, seen: &Request) -> Request {
    let mut fill = sent.clone();
    if seen.method == "GET" {
        fill.method = seen.method.clone();
    }
    fill.headers.0.retain(|(name, _)| {
        let name = name.to_ascii_lowercase();
        let is_context = name == "referer" || name.starts_with("sec-");
        let may_lack = EVALUATED.contains(&&*name)
            || WITHHELD.contains(&&*name)
            || is_context && !keeps_context(sent);
        seen.headers.has(&name) || !may_lack
    });
    if let Some(range) = seen.headers.first("range").filter(|_| sent.headers.has("range")) {
        fill.headers.remove("range");
        fill.headers.add("range", range);
    }
    if seen.headers.first("cookie") != sent.headers.first("cookie") {
        fill.headers.remove("cookie");
        if let Some(cookies) = counted_cookies(&sent.headers) {
            fill.headers.add("cookie", cookies);
        }
    }
    fill
}

/// Whether a request has credentials, and is not for an image, script, style, font or media.
fn keeps_context(Request { headers, target, .. }: &Request) -> bool {
    let assets = ["image", "script", "style", "font", "audio", "video"];
    let is_for_asset = match headers.first("sec-fetch-dest") {
        None | Some("empty") => target.split('?').next().is_some_and(|path| path.ends_with(".js")),
        Some(destination) => assets.contains(&destination),
    };
    (headers.has("authorization") || counted_cookies(headers).is_some()) && !is_for_asset
}

/// `Cookie` without those that `ignore_cookies` has by default.
fn counted_cookies(headers: &Headers) -> Option<String> {
    let cookies = headers.first("cookie")?.split("; ");
    let cookies: Vec<&str> = cookies.filter(|cookie| !cookie.starts_with("_g")).collect();
    (!cookies.is_empty()).then(|| cookies.join("; "))
}

/// The edge may have evaluated conditions and `Range` in place of the origin.
fn of_first_responses(case: &Case, direct: &Response, got: &Response) -> Vec<String> {
    let Case { request, resource, .. } = case;
    let (mut expected, mut got) = (direct.clone(), got.clone());
    if request.method == "GET" && direct.status == 200 && [206, 416].contains(&got.status) {
        expected = Resource { supports_ranges: true, ..resource.clone() }.respond(request);
    }
    let is_absent = |name: &&&str| !expected.headers.has(name);
    GAINED.iter().filter(is_absent).for_each(|name| got.headers.remove(name));
    let kept: Option<&[&str]> = match (resource.response.status, expected.status) {
        (200, 304) => Some(IN_304),
        (200, 412) => Some(&["set-cookie"]),
        (200, 416) => Some(&["set-cookie", "content-range"]),
        _ => None,
    };
    for response in [&mut expected, &mut got] {
        if let Some(kept) = kept {
            response.headers.0.retain(|(name, _)| kept.contains(&&*name.to_ascii_lowercase()));
        }
    }
    if request.headers.first("range").is_some_and(|range| range.contains(',')) {
        [&mut expected, &mut got].into_iter().for_each(without_multipart_framing);
    }
    of_responses(&expected, &got)
}

/// Reduces `multipart/byteranges` to the position and content of each part.
fn without_multipart_framing(response: &mut Response) {
    let content_type = response.headers.first("content-type").unwrap_or_default();
    let Some(boundary) = content_type.strip_prefix("multipart/byteranges; boundary=") else {
        return;
    };
    let text = format!("\r\n{}", text_of(&response.body));
    let delimiter = format!("\r\n--{boundary}");
    let parts = text.split(&delimiter).filter_map(|part| {
        let (head, content) = part.split_once("\r\n\r\n")?;
        let head = head.to_ascii_lowercase();
        let position = head.lines().find(|line| line.starts_with("content-range:"))?;
        Some(format!("{position}\n{content}"))
    });
    response.body = parts.collect::<String>().into();
    response.headers.remove("content-type");
    response.headers.remove("content-length");
}
