//! Random requests, and random resources whose responses must not be stored.

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt};

use super::message::{Headers, Request, Response};
use super::origin::Resource;
use super::{Case, Situation, http_date};
use crate::conformance::viewer::Version;

const MIB: usize = 1 << 20;
const EARLIER: &str = "Sat, 01 Jan 2000 00:00:00 GMT";
const MODIFIED: &str = "Wed, 01 Jan 2020 00:00:00 GMT";
const LATER: &str = "Fri, 01 Jan 2021 00:00:00 GMT";

const OTHER_METHODS: &[&str] = &["POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND", "QUERY"];
/// In canonical form, which is what origins get.
const PATHS: &[&str] = &["/", "/a", "/a/b.js", "/a//b/", "/a%2Fb", "/caf%C3%A9", "/a;v=1/@b:c,d"];
const PARAMETERS: &[&str] = &[
    "a=1",
    "a=2",
    "b",
    "c=",
    "=d",
    "",
    "q=a+b%20c",
    "e=%2f%7E%41",
    "f[]=1",
    "g=/../?",
    "h=%zz",
    "i={|}",
    "j='k'",
    "utm_source=x",
];
/// Not allowed in a URI, and sent by some clients. Our client for HTTP/2 refuses to.
const RAW_PARAMETERS: &[&str] = &["k=\"l\"", "m=größe"];
const COOKIES: &[&str] = &["session=abc", "theme=\"dark\"", "a=", "b=c=d", "_ga=GA1.2.3", "_gid=4"];

/// Names, each with the values that it may have.
type Choices = &'static [(&'static str, &'static [&'static str])];

const REQUEST_HEADERS: Choices = &[
    ("Accept", &["*/*", "text/html, */*;q=0.8", "text/event-stream"]),
    ("Accept-Encoding", &["gzip, deflate, br, zstd", "identity", "BR;q=0.5,gzip"]),
    ("Accept-Language", &["de-CH, en;q=0.50"]),
    ("User-Agent", &["Mozilla/5.0 (X11; Linux x86_64)", "git/2.39"]),
    ("Authorization", &["Bearer abc", "Basic YTpi"]),
    ("Cache-Control", &["no-cache", "max-age=0", "no-store", "no-transform"]),
    ("Pragma", &["no-cache"]),
    ("Origin", &["https://app.example", "null"]),
    ("Referer", &["https://app.example/page?a=1"]),
    ("Sec-Fetch-Dest", &["document", "empty", "iframe", "image", "script", "font", "video"]),
    ("Sec-Fetch-Site", &["same-origin", "cross-site"]),
    ("Sec-CH-UA", &["\"Chromium\";v=\"140\""]),
    ("Priority", &["u=0, i"]),
    ("Upgrade-Insecure-Requests", &["1"]),
    ("DNT", &["1"]),
    ("X-Request-Id", &["7f3a"]),
    ("Traceparent", &["00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"]),
    ("X-Forwarded-Host", &["other.example"]),
    ("X-Original-URL", &["/other"]),
    ("Forwarded", &["for=192.0.2.1;host=other.example"]),
    ("X-HTTP-Method-Override", &["DELETE"]),
    ("X-WP-Nonce", &["0a1b2c"]),
    ("X-Api-Key", &["key"]),
    ("Last-Event-ID", &["42"]),
    ("Mcp-Session-Id", &["d41d8c"]),
    ("HX-Request", &["true"]),
    ("Git-Protocol", &["version=2"]),
    ("Content-Type", &["application/json", "multipart/form-data; boundary=a"]),
];

const STATUSES: &[u16] = &[
    201, 202, 204, 299, 301, 302, 303, 307, 308, 400, 401, 403, 404, 405, 409, 410, 413, 418, 422,
    429, 500, 501, 502, 503, 504,
];
/// Each of these forbids storing a response.
const UNCACHEABLE: &[&[(&str, &str)]] = &[
    &[("Cache-Control", "no-store")],
    &[("Cache-Control", "private")],
    &[("Cache-Control", "private, max-age=600")],
    &[("Cache-Control", "no-cache"), ("Cache-Control", "no-store,must-revalidate")],
    &[("Cache-Control", "public, max-age=600"), ("Set-Cookie", "session=new; HttpOnly")],
    &[("Set-Cookie", "session=new")],
    &[("Cache-Control", "max-age=600"), ("Vary", "*")],
];
const RESPONSE_HEADERS: Choices = &[
    ("Content-Type", &["text/html; charset=utf-8", "application/json", "video/mp4"]),
    ("Content-Encoding", &["gzip"]),
    ("Content-Disposition", &["attachment; filename=\"a b.txt\""]),
    ("Content-Security-Policy", &["default-src 'self'"]),
    ("Set-Cookie", &["a=1; Expires=Fri, 01 Jan 2100 00:00:00 GMT", "b=2; Path=/"]),
    ("Set-Cookie", &["c=; Max-Age=0"]),
    ("Vary", &["Cookie", "Accept-Encoding, Origin", "Referer", "X-Api-Key, Sec-Fetch-Site"]),
    ("Location", &["/next?a=1", "https://other.example/"]),
    ("Link", &["</a.css>; rel=preload"]),
    ("Link", &["</b.js>; rel=preload"]),
    ("WWW-Authenticate", &["Basic realm=\"a, b\""]),
    ("Access-Control-Allow-Origin", &["*"]),
    ("Retry-After", &["1"]),
    ("Expires", &["0", EARLIER]),
    ("Pragma", &["no-cache"]),
    ("Server", &["origin/1.0"]),
];

/// A request to `host`, and its resource.
pub(super) fn case(rng: &mut StdRng, situation: Situation, version: Version, host: String) -> Case {
    let resource = resource(rng);
    let method = match rng.random_range(0..10) {
        0..6 => "GET",
        6 => "HEAD",
        _ => pick(rng, OTHER_METHODS),
    };
    let mut headers = headers(rng, REQUEST_HEADERS);
    if rng.random_bool(0.4) {
        let count = rng.random_range(1..4);
        let cookies: Vec<&str> = COOKIES.sample(rng, count).copied().collect();
        headers.add("Cookie", cookies.join("; "));
    }
    add_conditions(rng, &mut headers);
    if rng.random_bool(0.35) {
        add_range(rng, &mut headers, resource.response.body.len());
    }
    let has_body = method != "HEAD" && rng.random_bool(if method == "GET" { 0.1 } else { 0.8 });
    let body = if has_body { body(rng) } else { Bytes::new() };
    if !body.is_empty() && rng.random_bool(0.4) {
        headers.add("Transfer-Encoding", "chunked");
    } else if !body.is_empty() || ["POST", "PUT"].contains(&method) {
        headers.add("Content-Length", body.len());
    }
    headers.0.shuffle(rng);
    let request =
        Request { method: method.into(), host, target: target(rng, version), headers, body };
    Case { situation, version, request, resource }
}

/// A `GET` for the same URL, with nothing but the same credentials.
pub(super) fn plain_get(request: &Request) -> Request {
    let mut headers = request.headers.clone();
    headers.0.retain(|(name, _)| name == "Authorization" || name == "Cookie");
    Request { method: "GET".into(), headers, body: Bytes::new(), ..request.clone() }
}

fn target(rng: &mut StdRng, version: Version) -> String {
    let path = pick(rng, PATHS);
    let raw = if version == Version::Http2 { &[] } else { RAW_PARAMETERS };
    let choices = [PARAMETERS, raw].concat();
    let query: Vec<&str> = (0..rng.random_range(0..4)).map(|_| pick(rng, &choices)).collect();
    if query.is_empty() { path.to_owned() } else { format!("{path}?{}", query.join("&")) }
}

fn add_conditions(rng: &mut StdRng, headers: &mut Headers) {
    let tags: &[&str] = &["\"v1\"", "W/\"v1\"", "\"v0\"", "\"v0\", \"v1\"", "*"];
    let dates: &[&str] = &[EARLIER, MODIFIED, LATER];
    for (name, share, values) in [
        ("If-None-Match", 0.2, tags),
        ("If-Modified-Since", 0.15, dates),
        ("If-Match", 0.07, tags),
        ("If-Unmodified-Since", 0.07, dates),
    ] {
        if rng.random_bool(share) {
            headers.add(name, pick(rng, values));
        }
    }
}

fn add_range(rng: &mut StdRng, headers: &mut Headers, length: usize) {
    let (first, count) = (rng.random_range(0..=length), rng.random_range(1..=length + 1));
    let range = match rng.random_range(0..7) {
        0 => "0-".to_owned(),
        1 => format!("{first}-"),
        2 => format!("-{count}"),
        3 => format!("{}-", length + count),
        4 => format!("0-0, {}-", first + 500),
        _ => format!("{first}-{}", first + count),
    };
    headers.add("Range", format!("bytes={range}"));
    if rng.random_bool(0.25) {
        headers.add("If-Range", pick(rng, &["\"v1\"", "\"v0\"", MODIFIED, EARLIER]));
    }
}

fn resource(rng: &mut StdRng) -> Resource {
    let status = if rng.random_bool(0.6) { 200 } else { pick(rng, STATUSES) };
    let mut headers = headers(rng, RESPONSE_HEADERS);
    pick(rng, UNCACHEABLE).iter().for_each(|(name, value)| headers.add(name, value));
    headers.add("Date", http_date());
    let supports_ranges = rng.random_bool(0.8);
    for (name, share, value) in [
        ("ETag", 0.7, pick(rng, &["\"v1\"", "\"v1\"", "W/\"v1\""])),
        ("Last-Modified", 0.5, MODIFIED),
        ("Accept-Ranges", if supports_ranges { 0.8 } else { 0.2 }, "bytes"),
    ] {
        if rng.random_bool(share) {
            headers.add(name, value);
        }
    }
    headers.0.shuffle(rng);
    let body = if status == 204 { Bytes::new() } else { body(rng) };
    let response = Response { status, headers, body };
    Resource { response, is_chunked: rng.random_bool(0.3), supports_ranges }
}

/// Some of `choices`, and some headers that nobody knows, which may be repeated.
fn headers(rng: &mut StdRng, choices: Choices) -> Headers {
    let mut headers = Headers::default();
    let share = pick(rng, &[0.05, 0.2, 0.5]);
    for (name, values) in choices {
        if rng.random_bool(share) {
            headers.add(name, pick(rng, values));
        }
    }
    for _ in 0..rng.random_range(0..3) {
        let name = format!("{}{:x}", pick(rng, &["X-App-", "app_", "A."]), rng.random::<u16>());
        for _ in 0..pick(rng, &[1, 1, 2, 3]) {
            headers.add(&name, value(rng));
        }
    }
    headers
}

/// Anything that RFC 9110 §5.5 allows.
fn value(rng: &mut StdRng) -> String {
    let length = pick(rng, &[0, 1, 8, 8, 40, 1_000]);
    let character = |_| match rng.random_range(0..20) {
        0 => pick(rng, &[' ', '\t', ',', '"']),
        1 => rng.random_range('\u{80}'..='\u{ff}'),
        _ => rng.random_range('!'..='~'),
    };
    (0..length).map(character).collect::<String>().trim_matches([' ', '\t']).to_owned()
}

/// Mostly small; sometimes larger than a slice.
fn body(rng: &mut StdRng) -> Bytes {
    let length = match rng.random_range(0..40) {
        0..3 => 0,
        3..5 => rng.random_range(MIB..3 * MIB),
        5..12 => rng.random_range(2_000..200_000),
        _ => rng.random_range(1..2_000),
    };
    let mut bytes = vec![0; length];
    rng.fill_bytes(&mut bytes);
    bytes.into()
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).expect("no list of choices is empty")
}
