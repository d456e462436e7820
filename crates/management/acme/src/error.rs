//! Why an order does not go on, and what that means for the next attempt.

use std::time::Duration;

use control::acme::{Kind, Proof};
use follow::SubmitError;
use instant_acme::{Error, Problem};
use model::NodeName;
use model::limits::orders::{ORDER_RETRY_MAX, ORDER_TIME};

use crate::busy::Busy;
use crate::hook::HookError;
use crate::problem::said;

/// Why an order does not go on.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OrderError {
    /// The authority answered with a problem.
    #[error("the CA refuses: {}", said(.0))]
    Refused(Problem),
    /// It wants the request again later.
    #[error(transparent)]
    Busy(Busy),
    /// It found no proof that the host is ours.
    #[error("the CA could not validate the challenge over {}: {}", over(*.0), said(.1))]
    Unproven(Proof, Problem),
    /// The order is over, and nobody says why.
    #[error("the CA has ended the order")]
    Ended,
    /// The order's private key cannot be read any more, or does not fit.
    #[error("the order cannot be continued: {0}")]
    Spoilt(String),
    /// None of the authority's challenges can be answered.
    #[error(
        "a wildcard needs the DNS challenge: give its site a DNS provider, or set https.dns_hook"
    )]
    NoProof,
    /// The program that changes the DNS failed.
    #[error(transparent)]
    Hook(#[from] HookError),
    /// The site's DNS provider did not get the record.
    #[error("the DNS provider has not answered the challenge: {0}")]
    DnsProvider(String),
    /// A node cannot answer the challenge yet.
    #[error("{0} has not applied the challenge yet")]
    Behind(NodeName),
    /// Nobody could say whether all edges answer the challenge.
    #[error("no leader says whether all edges know the challenge")]
    NoLeader,
    /// A secret cannot be sealed or opened now.
    #[error("{0}")]
    Vault(String),
    /// The log did not take a command.
    #[error(transparent)]
    Log(#[from] SubmitError),
    /// Its certificate would replace one that browsers trust.
    #[error(
        "the new CA is not publicly trusted, so the present certificate stays: `shoal renew certificate` replaces it anyway"
    )]
    Untrusted,
    /// The order took too long.
    #[error("the order timed out at the CA after {} min", ORDER_TIME.as_secs() / 60)]
    Slow,
    /// The authority cannot be reached, or sends something else than ACME.
    #[error("the CA cannot be reached: {0}")]
    Unreachable(String),
}

impl From<Error> for OrderError {
    fn from(error: Error) -> OrderError {
        match error {
            Error::Api(problem) => {
                Busy::of_bad_nonce(&problem).map_or(OrderError::Refused(problem), OrderError::Busy)
            }
            Error::Other(other) => match other.downcast() {
                Ok(busy) => OrderError::Busy(*busy),
                Err(other) => OrderError::Unreachable(causes(&*other)),
            },
            other => OrderError::Unreachable(causes(&other)),
        }
    }
}

impl OrderError {
    /// How the attempt failed, and how long the authority wants us to wait.
    pub(crate) fn verdict(&self) -> (Kind, Option<Duration>) {
        match self {
            OrderError::Busy(busy) => (Kind::Unready, busy.retry_after),
            OrderError::Refused(_) | OrderError::Ended | OrderError::Untrusted => {
                (Kind::Refused, None)
            }
            OrderError::Unproven(..) => (Kind::Unproven, None),
            OrderError::Spoilt(_) | OrderError::Slow => (Kind::Lost, None),
            OrderError::NoProof
            | OrderError::Hook(_)
            | OrderError::DnsProvider(_)
            | OrderError::Behind(_)
            | OrderError::NoLeader
            | OrderError::Vault(_)
            | OrderError::Log(_)
            | OrderError::Unreachable(_) => (Kind::Unready, None),
        }
    }

    /// The pause before the next request: `usual`, unless the CA wants a longer one.
    pub(crate) fn pause(&self, usual: Duration) -> Duration {
        self.verdict().1.unwrap_or_default().clamp(usual, ORDER_RETRY_MAX)
    }
}

fn over(proof: Proof) -> &'static str {
    match proof {
        Proof::Http => "HTTP on port 80",
        Proof::Tls => "TLS on port 443",
        Proof::Dns => "DNS",
    }
}

/// An error with what caused it.
fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let said = cause.to_string();
        if !text.contains(&said) {
            text = format!("{text}: {said}");
        }
        next = cause.source();
    }
    text
}
