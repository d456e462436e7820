//! The responses of rules. None may be stored.

use std::time::Duration;

use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, LOCATION, RETRY_AFTER};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::rule::Respond;

use super::Refusal;

const RULE_RESPONSE: &str = "rule-response";

/// A response that a rule or the origin's budget makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RuleAnswer {
    /// The status.
    pub(crate) status: StatusCode,
    /// For `Cache-Status` and logs.
    pub(crate) detail: &'static str,
    /// The headers, which no policy may change.
    pub(crate) headers: HeaderMap,
    /// The body.
    pub(crate) body: Bytes,
}

impl RuleAnswer {
    /// A response with one sentence.
    pub(crate) fn new(status: StatusCode, detail: &'static str, reason: &str) -> RuleAnswer {
        let body = format!("{} {reason}\n", status.as_u16()).into();
        RuleAnswer { status, detail, headers: HeaderMap::new(), body }
            .with(CONTENT_TYPE, "text/plain; charset=utf-8")
            .with(CACHE_CONTROL, "no-store")
    }

    /// A redirect to the URL `to`.
    pub(crate) fn redirect(status: StatusCode, detail: &'static str, to: &str) -> RuleAnswer {
        RuleAnswer::new(status, detail, "see the Location header").with(LOCATION, to)
    }

    /// The error of a row in a redirect list.
    pub(crate) fn listed(status: StatusCode) -> RuleAnswer {
        RuleAnswer::new(status, RULE_RESPONSE, status.canonical_reason().unwrap_or_default())
    }

    /// The response that a rule describes.
    pub(crate) fn written(given: &Respond) -> RuleAnswer {
        let status = StatusCode::from_u16(given.status).expect("sites are checked");
        let answer = RuleAnswer { body: given.body.clone().into(), ..RuleAnswer::listed(status) };
        match &given.content_type {
            Some(content_type) => answer.with(CONTENT_TYPE, content_type.as_str()),
            None => answer,
        }
    }

    /// Whether it is what the site wants for this URL, and so nobody's fault.
    pub(super) fn is_intended(&self) -> bool {
        self.status.is_redirection() || self.detail == RULE_RESPONSE
    }

    /// A 429 that holds for the time `wait`.
    pub(crate) fn too_many(detail: &'static str, wait: Duration) -> RuleAnswer {
        let seconds = wait.as_nanos().div_ceil(1_000_000_000).max(1).to_string();
        let reason = format!("too many requests: try again in {seconds} s");
        RuleAnswer::new(StatusCode::TOO_MANY_REQUESTS, detail, &reason).with(RETRY_AFTER, &seconds)
    }

    /// The same with a header, whose `value` is printable.
    pub(crate) fn with(mut self, name: HeaderName, value: &str) -> RuleAnswer {
        self.headers
            .insert(name, HeaderValue::from_bytes(value.as_bytes()).expect("it is printable"));
        self
    }
}

impl From<RuleAnswer> for Refusal {
    fn from(answer: RuleAnswer) -> Refusal {
        Refusal::Rule(Box::new(answer))
    }
}

impl Refusal {
    /// The headers of a rule's response, which no policy may change.
    pub(crate) fn rule_headers(&self) -> Option<HeaderMap> {
        match self {
            Refusal::Rule(answer) => Some(answer.headers.clone()),
            Refusal::Blocked | Refusal::BlockedByRule => {
                Some(HeaderMap::from_iter([(CACHE_CONTROL, HeaderValue::from_static("no-store"))]))
            }
            _ => None,
        }
    }
}
