//! The responses of rules. None may be stored.

use std::time::Duration;

use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, LOCATION, RETRY_AFTER};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use super::Refusal;

/// A response that a rule or the origin's budget makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleAnswer {
    /// The status.
    pub status: StatusCode,
    /// For `Cache-Status` and logs.
    pub detail: &'static str,
    /// The headers, which no policy may change.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
}

impl RuleAnswer {
    /// A response with one sentence.
    pub fn new(status: StatusCode, detail: &'static str, reason: &str) -> RuleAnswer {
        let body = format!("{} {reason}\n", status.as_u16()).into();
        RuleAnswer { status, detail, headers: HeaderMap::new(), body }
            .with(CONTENT_TYPE, "text/plain; charset=utf-8")
            .with(CACHE_CONTROL, "no-store")
    }

    /// A redirect to the URL `to`.
    pub fn redirect(status: StatusCode, detail: &'static str, to: &str) -> RuleAnswer {
        RuleAnswer::new(status, detail, "see the Location header").with(LOCATION, to)
    }

    /// A 429 that holds for the time `wait`.
    pub fn too_many(detail: &'static str, wait: Duration) -> RuleAnswer {
        let seconds = wait.as_nanos().div_ceil(1_000_000_000).max(1).to_string();
        let reason = format!("too many requests: try again in {seconds} s");
        RuleAnswer::new(StatusCode::TOO_MANY_REQUESTS, detail, &reason).with(RETRY_AFTER, &seconds)
    }

    /// The same with a header, whose `value` is printable.
    pub fn with(mut self, name: HeaderName, value: &str) -> RuleAnswer {
        self.headers.insert(name, HeaderValue::try_from(value).expect("it is printable"));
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
    pub fn rule_headers(&self) -> Option<HeaderMap> {
        match self {
            Refusal::Rule(answer) => Some(answer.headers.clone()),
            Refusal::Blocked | Refusal::BlockedByRule => {
                Some(HeaderMap::from_iter([(CACHE_CONTROL, HeaderValue::from_static("no-store"))]))
            }
            _ => None,
        }
    }
}
