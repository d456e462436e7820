//! An origin that has one resource for each host, evaluates conditions and ranges itself, and
//! records the requests that it gets.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Result;

use super::message::{Headers, Request, Response};
use crate::conformance::template::bytes_of;
use crate::scripted_origin::{Received, Reply, ScriptedOrigin, Then};

/// What is at a URL.
#[derive(Clone, Debug)]
pub(super) struct Resource {
    /// The response to a request without conditions and `Range`, without its framing.
    pub(super) response: Response,
    pub(super) is_chunked: bool,
    pub(super) supports_ranges: bool,
}

impl Resource {
    /// The same, but with a status that tells a cache something about the URL.
    pub(super) fn without_server_error(&self) -> Resource {
        let mut resource = self.clone();
        if resource.response.status >= 500 {
            resource.response.status = 200;
        }
        resource
    }

    /// The response to `request`, with its framing. That to a `HEAD` still has the body.
    pub(super) fn respond(&self, request: &Request) -> Response {
        let mut response = self.response.clone();
        if response.status == 200 && ["GET", "HEAD"].contains(&&*request.method) {
            if let Some(status) = failed_condition(&request.headers, &response.headers) {
                without_content(&mut response, status);
            } else if let Some(ranges) = self.ranges(request) {
                cut(&mut response, &ranges);
            }
        }
        match response.status {
            204 | 304 => {}
            _ if self.is_chunked => response.headers.add("Transfer-Encoding", "chunked"),
            _ => response.headers.add("Content-Length", response.body.len()),
        }
        response
    }

    /// The satisfiable ranges of a request whose `Range` applies (RFC 9110 §14.2).
    fn ranges(&self, request: &Request) -> Option<Vec<Range<usize>>> {
        let ranges = request.headers.first("range")?.strip_prefix("bytes=")?;
        let Response { headers, body, .. } = &self.response;
        let is_current = request.headers.first("if-range").is_none_or(|validator| {
            let is_ours = |name| headers.first(name) == Some(validator);
            !validator.starts_with("W/") && (is_ours("etag") || is_ours("last-modified"))
        });
        let range = |range: &str| match range.trim().split_once('-')? {
            ("", suffix) => Some(body.len().saturating_sub(suffix.parse().ok()?)..body.len()),
            (first, "") => Some(first.parse().ok()?..body.len()),
            (first, last) => {
                Some(first.parse().ok()?..body.len().min(last.parse::<usize>().ok()? + 1))
            }
        };
        let ranges = ranges.split(',').filter_map(range).filter(|range| !range.is_empty());
        let applies = self.supports_ranges && request.method == "GET" && !body.is_empty();
        (applies && is_current).then(|| ranges.collect())
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Resource { response, is_chunked, supports_ranges } = self;
        write!(f, "{response}, chunked: {is_chunked}, ranges: {supports_ranges}")
    }
}

/// RFC 9110 §13.2.2.
fn failed_condition(request: &Headers, ours: &Headers) -> Option<u16> {
    let etag = ours.first("etag");
    let lists = |name, is_ours: &dyn Fn(&str) -> bool| {
        Some(request.first(name)?.split(", ").any(|tag| tag == "*" || is_ours(tag)))
    };
    let strongly = |tag: &str| Some(tag) == etag && !tag.starts_with("W/");
    let weakly = |tag: &str| {
        etag.is_some_and(|etag| etag.trim_start_matches("W/") == tag.trim_start_matches("W/"))
    };
    let is_unmodified_since = |name| {
        let date = |text: Option<&str>| httpdate::parse_http_date(text?).ok();
        Some(date(ours.first("last-modified"))? <= date(request.first(name))?)
    };
    if lists("if-match", &strongly).or(is_unmodified_since("if-unmodified-since")) == Some(false) {
        return Some(412);
    }
    let is_known = lists("if-none-match", &weakly).or(is_unmodified_since("if-modified-since"));
    (is_known == Some(true)).then_some(304)
}

fn without_content(response: &mut Response, status: u16) {
    response.status = status;
    response.body.clear();
    response.headers.0.retain(|(name, _)| !name.starts_with("Content-"));
}

fn cut(response: &mut Response, ranges: &[Range<usize>]) {
    let whole = response.body.clone();
    let position =
        |range: &Range<usize>| format!("bytes {}-{}/{}", range.start, range.end - 1, whole.len());
    response.status = 206;
    match ranges {
        [] => {
            without_content(response, 416);
            response.headers.add("Content-Range", format!("bytes */{}", whole.len()));
        }
        [range] => {
            response.headers.add("Content-Range", position(range));
            response.body = whole.slice(range.clone());
        }
        _ => {
            let mut body = Vec::new();
            for range in ranges {
                body.extend(
                    format!("--part\r\nContent-Range: {}\r\n\r\n", position(range)).bytes(),
                );
                body.extend([&whole[range.clone()], b"\r\n"].concat());
            }
            response.body = [&body[..], b"--part--\r\n"].concat().into();
            response.headers.remove("content-type");
            response.headers.add("Content-Type", "multipart/byteranges; boundary=part");
        }
    }
}

/// For each host its resource, and the requests for it.
type Hosts = Arc<Mutex<BTreeMap<String, (Resource, Vec<Request>)>>>;

/// The server. It stops when it is dropped.
pub(super) struct Origin {
    pub(super) address: SocketAddr,
    hosts: Hosts,
    /// Requests for a host that had no resource: those that came after the viewer had its response.
    stray: Arc<Mutex<Vec<Request>>>,
    _server: ScriptedOrigin,
}

impl Origin {
    pub(super) async fn start() -> Result<Origin> {
        let hosts = Hosts::default();
        let stray = Arc::<Mutex<Vec<Request>>>::default();
        let script = {
            let hosts = hosts.clone();
            let stray = stray.clone();
            move |received| {
                let bytes = respond(received, &hosts, &stray);
                let then = if bytes.is_some() { Then::Keep } else { Then::Close };
                Reply { delay: Duration::ZERO, bytes: bytes.unwrap_or_default(), then }
            }
        };
        let server = ScriptedOrigin::start(script).await?;
        Ok(Origin { address: server.address, hosts, stray, _server: server })
    }

    /// From now on `host` has `resource`.
    pub(super) fn serve(&self, host: &str, resource: &Resource) {
        self.hosts
            .lock()
            .expect("not poisoned")
            .insert(host.to_owned(), (resource.clone(), Vec::new()));
    }

    /// Removes the resource of `host`, and returns the requests for it.
    pub(super) fn take_requests(&self, host: &str) -> Vec<Request> {
        self.hosts
            .lock()
            .expect("not poisoned")
            .remove(host)
            .map(|(_, requests)| requests)
            .unwrap_or_default()
    }

    /// The requests that no viewer waited for.
    pub(super) fn stray_requests(&self) -> Vec<Request> {
        self.stray.lock().expect("not poisoned").clone()
    }
}

/// The response; none if the request broke off, or its host has no resource.
fn respond(received: Received, hosts: &Hosts, stray: &Mutex<Vec<Request>>) -> Option<Vec<u8>> {
    let Received { head, body } = received;
    if !body.is_whole {
        return None;
    }
    let method = head.method().to_owned();
    let host = head.field("host").unwrap_or_default();
    let target = String::from_utf8_lossy(&bytes_of(head.target())).into_owned();
    let mut headers = Headers(head.fields);
    headers.remove("host");
    let request = Request { method, host, target, headers, body: body.bytes.into() };
    let mut hosts = hosts.lock().expect("not poisoned");
    let Some((resource, requests)) = hosts.get_mut(&request.host) else {
        stray.lock().expect("not poisoned").push(request);
        return None;
    };
    let Response { status, headers, body } = resource.respond(&request);
    let mut bytes = format!("HTTP/1.1 {status} Status\r\n").into_bytes();
    bytes.extend(headers.encode_with((request.method != "HEAD").then_some(&body)));
    requests.push(request);
    Some(bytes)
}
