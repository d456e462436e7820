//! Notes what only access logs tell of a request and its response.

use http::header::REFERER;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::LogFormat;
use model::fields::Common;
use policy::rules::jwt;
use ports::account::TOLD;
use ports::{Account, Said};
use serve::Headers;

use crate::Edge;
use crate::request::ViewerRequest;

/// The header fields of a response that logs tell.
const OF_THE_RESPONSE: [Common; 3] = [
    Common::named("content-type"),
    Common::named("content-length"),
    Common::named("content-range"),
];

/// Notes them for a new request, if there is a log for it.
pub(crate) fn begin(edge: &Edge, request: &ViewerRequest) -> Option<Box<Said>> {
    let stream = request.behavior().real_time_log_config.as_ref();
    let stream = stream.and_then(|name| edge.world.ledger.state().real_time_log(name).cloned());
    if stream.is_none() && !request.site().is_logged() {
        return None;
    }
    let bytes = (request.head_size.bytes + request.sent.target.len()) as u64;
    let bytes = bytes + request.body.bytes().unwrap_or_default();
    let is_json = request.site().logging.as_ref().is_some_and(|it| it.format == LogFormat::Json);
    let viewer = request.viewer.filter(|_| is_json || stream.is_some());
    let country = viewer.and_then(|viewer| edge.ports.countries.of(viewer.address()));
    let [cookie, _, user_agent, forwarded_for, accept, accept_encoding] = &TOLD;
    let has_cookies = request.site().logging.as_ref().is_some_and(|it| it.include_cookies);
    let told = |name: &HeaderName, is_wanted: bool| {
        (is_wanted || stream.is_some()).then(|| request.headers.get(name).cloned()).flatten()
    };
    let fields = [
        told(cookie, has_cookies),
        referer(request),
        told(user_agent, true),
        told(forwarded_for, true),
        told(accept, false),
        told(accept_encoding, false),
    ];
    let has_all = stream
        .as_ref()
        .is_some_and(|log| log.fields.iter().any(|field| field.as_str().starts_with("cs-header")));
    let headers = if has_all { without_tokens(request) } else { HeaderMap::new() };
    let channel = request.channel;
    Some(Box::new(Said { fields, headers, bytes, channel, country, stream, ..Said::default() }))
}

fn without_tokens(request: &ViewerRequest) -> HeaderMap {
    let mut headers = HeaderMap::clone(&request.headers);
    for name in request.site().rules.iter().filter_map(|rule| rule.jwt.as_ref()?.header.as_ref()) {
        headers.remove(name.as_header());
    }
    headers.remove(REFERER);
    headers.extend(referer(request).map(|value| (REFERER, value)));
    headers
}

/// A page whose URL has a token names it in the requests for its images and scripts, also in those
/// to other sites.
fn referer(request: &ViewerRequest) -> Option<HeaderValue> {
    let sent = request.headers.get(REFERER)?;
    if !sent.as_bytes().contains(&b'?') {
        return Some(sent.clone());
    }
    jwt::without_any_token(request.site(), &String::from_utf8_lossy(sent.as_bytes()))
        .try_into()
        .ok()
}

/// Notes the header of the response, if a log has columns for it.
pub(crate) fn finish(account: &mut Account, status: StatusCode, headers: &Headers) {
    let Some(said) = &mut account.said else { return };
    let logging = account.target.as_ref().and_then(|it| it.distribution.logging.as_ref());
    if said.stream.is_none() && logging.is_some_and(|it| it.format == LogFormat::Combined) {
        return;
    }
    let line = |name: usize, value: usize| name + ": ".len() + value + "\r\n".len();
    let lines: usize = match headers {
        Headers::Map(map) => map.iter().map(|(n, v)| line(n.as_str().len(), v.len())).sum(),
        Headers::Patched(patched) => patched.lines().map(|(n, v)| line(n.len(), v.len())).sum(),
    };
    let reason = status.canonical_reason().unwrap_or_default();
    said.response_head_bytes = ("HTTP/1.1 200 \r\n\r\n".len() + reason.len() + lines) as u64;
    said.response = OF_THE_RESPONSE.map(|name| headers.get(name));
}
