//! Why the cache has no response, and what a log says about that.

use std::time::Duration;

use http::StatusCode;
use ports::Account;
use ports::account::Fault;
use wire::exchange::Failure;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CacheError {
    /// The origin has failed, or a tier above.
    Failed(Failure),
    /// The request has `only-if-cached` (RFC 9111 §5.2.1.7).
    OnlyIfCached,
    /// The response was purged again and again while it was fetched.
    Restarted,
    /// The viewer's address has too many event streams.
    Streams,
    /// A rate limit refuses the request for so long.
    RateLimit(Duration),
}

impl CacheError {
    /// The same for the tier below.
    pub(crate) fn failure(self) -> Failure {
        match self {
            CacheError::Failed(failure) => failure,
            CacheError::OnlyIfCached => Failure::NotCached,
            CacheError::Restarted => Failure::Overloaded,
            // Only viewers meet these limits.
            CacheError::Streams | CacheError::RateLimit(_) => Failure::Misdirected,
        }
    }

    /// Notes it in the `account` of a peer's request.
    pub(crate) fn record(self, account: &mut Account) {
        let cause = if self == CacheError::Restarted { Failure::Overtaken } else { self.failure() };
        account.status = status(cause);
        account.detail = Some(detail(cause));
        account.fault = Some(fault(cause));
    }
}

pub fn status(failure: Failure) -> StatusCode {
    match failure {
        Failure::Unreachable | Failure::LargeHead | Failure::Redirect => StatusCode::BAD_GATEWAY,
        Failure::Image(_) => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        Failure::TimedOut | Failure::NotCached => StatusCode::GATEWAY_TIMEOUT,
        Failure::Misdirected
        | Failure::Overloaded
        | Failure::Overtaken
        | Failure::ServerError
        | Failure::OverBudget
        | Failure::Duplicate
        | Failure::Crowded => StatusCode::SERVICE_UNAVAILABLE,
    }
}

/// One word for the `detail` of `Cache-Status` and for logs.
pub fn detail(failure: Failure) -> &'static str {
    match failure {
        Failure::Unreachable => "origin-unreachable",
        Failure::LargeHead => "origin-headers-too-large",
        Failure::Redirect => "redirect-failed",
        Failure::ServerError => "origin-error",
        Failure::TimedOut => "origin-timed-out",
        Failure::Misdirected => "no-origin",
        Failure::Overloaded => "origin-overloaded",
        Failure::Overtaken => "purged-meanwhile",
        Failure::Crowded => "viewer-share",
        Failure::Duplicate => "duplicate",
        Failure::Image(failure) => failure.as_str(),
        Failure::NotCached => "only-if-cached",
        Failure::OverBudget => "origin-budget",
    }
}

pub fn fault(failure: Failure) -> Fault {
    match failure {
        Failure::Crowded | Failure::Duplicate | Failure::NotCached | Failure::Image(_) => {
            Fault::Request
        }
        _ => Fault::Ours,
    }
}
