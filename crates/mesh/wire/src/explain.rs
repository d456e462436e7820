//! Queries for what the steps of a request do.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue};
use model::behavior::PathPattern;
use model::explanation::{Decision, ForwardedRequest, MatchedRule, NotCached, Step};
use model::limits::URL_BYTES_MAX;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

pub(crate) const LIMITS: Limits = Limits {
    request_bytes: 16 * URL_BYTES_MAX,
    response_bytes: 1024 * 1024,
    // The site's function may have to be compiled first.
    timeout: Duration::from_secs(3),
};

/// Has a node run the steps of a request without sending it. There is no explanation if the URL is
/// of no distribution.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExplainRequest {
    /// The method.
    pub method: String,
    /// The URL.
    pub url: String,
    /// Its headers.
    pub headers: HeaderLines,
    /// The viewer's address.
    pub address: Option<IpAddr>,
}
query!("explain.request", ExplainRequest => Option<Explanation>, LIMITS);

/// The name and value of each header of an operator's request.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HeaderLines(pub Vec<(String, Bytes)>);

impl HeaderLines {
    /// The lines of `headers`.
    pub fn of(headers: &HeaderMap) -> HeaderLines {
        let line = |(name, value): (&HeaderName, &HeaderValue)| {
            (name.to_string(), Bytes::copy_from_slice(value.as_bytes()))
        };
        HeaderLines(headers.iter().map(line).collect())
    }

    /// `None` if one of them is not valid.
    pub fn to_map(&self) -> Option<HeaderMap> {
        let header = |(name, value): &(String, Bytes)| {
            Some((name.parse::<HeaderName>().ok()?, HeaderValue::from_bytes(value).ok()?))
        };
        self.0.iter().map(header).collect()
    }
}

/// What a node would do with a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The distribution.
    pub distribution: String,
    /// The pattern of the behavior, if it is not the default.
    pub pattern: Option<PathPattern>,
    /// The directory by which advice groups the request.
    pub directory: String,
    /// The parts of the cache key.
    pub key: Vec<String>,
    /// The prefix by which the viewer's address is blocked.
    pub blocked_by: Option<String>,
    /// The rules that it meets.
    pub rules: Vec<MatchedRule>,
    /// The URL that is served, if a rule rewrites it.
    pub rewritten_url: Option<String>,
    /// What each step does.
    pub steps: Vec<Step>,
    /// The result of the steps.
    pub decision: Decision,
    /// The status of the response, if the node makes that itself.
    pub status: Option<u16>,
    /// What the origin gets.
    pub origin_request: Option<ForwardedRequest>,
    /// Why the response is not cached, as far as the node knows.
    pub not_cached: Option<NotCached>,
}

/// Has an edge request a URL as a viewer, and record its steps.
#[derive(Serialize, Deserialize)]
pub struct TraceSteps {
    /// The URL.
    pub url: String,
    /// Headers besides a browser's.
    pub headers: HeaderLines,
    /// The id of the trace.
    pub trace: u128,
}
query!("explain.trace.2", TraceSteps => TracedSteps, LIMITS.with_timeout(Duration::from_secs(80)));

/// What an edge did with a traced request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TracedSteps {
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// What each step did.
    pub steps: Vec<Step>,
    /// Why the response was not cached.
    pub not_cached: Option<NotCached>,
}
