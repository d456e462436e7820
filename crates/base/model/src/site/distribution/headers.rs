//! Request headers that a distribution ignores: browsers, load balancers and tracing libraries add
//! them to every request, with values that differ between viewers. If they counted, few requests
//! could share a copy.

use http::HeaderName;

use crate::name_pattern::NamePattern;
use crate::wildcard::Wildcard;

/// What is ignored unless a distribution says otherwise. Stored distributions leave the key out if
/// it has this value, so a change needs a new version of the document.
const USUAL: [&str; 28] = [
    // Browsers.
    "referer",
    "sec-*",
    "priority",
    "pragma",
    "dnt",
    "upgrade-insecure-requests",
    "purpose",
    "x-purpose",
    "x-moz",
    "save-data",
    "alt-used",
    "x-client-data",
    "x-playback-session-id",
    "available-dictionary",
    "dictionary-id",
    "cmcd-*",
    // Crawlers.
    "from",
    // Load balancers and other CDNs.
    "x-real-ip",
    "x-client-ip",
    "true-client-ip",
    "cf-*",
    "fastly-*",
    "x-azure-*",
    "x-envoy-*",
    "x-varnish",
    "x-scheme",
    "x-original-forwarded-for",
    "x-request-start",
];

/// Request ids and traces, which end that list.
const IDS: [&str; 13] = [
    "*request-id",
    "*correlation-id",
    "*trace-id",
    "x-amz-cf-id",
    "x-cloud-trace-context",
    "b3",
    "x-b3-*",
    "baggage",
    "sentry-trace",
    "x-datadog-*",
    "newrelic",
    "x-newrelic-*",
    "request-context",
];

/// The headers that are ignored by default.
pub(super) fn usual() -> Vec<NamePattern> {
    let read = |name| NamePattern::parse(name).expect("a test reads all of them");
    USUAL.into_iter().chain(IDS).map(read).collect()
}

/// Whether `patterns` are the default.
pub(super) fn is_usual(patterns: &[NamePattern]) -> bool {
    patterns.iter().map(NamePattern::as_str).eq(USUAL.into_iter().chain(IDS))
}

/// Whether the header `name` carries the id of a request or a trace.
pub fn is_id_header(name: &HeaderName) -> bool {
    IDS.iter().any(|pattern| Wildcard::Star.matches(pattern, name.as_str()))
}
