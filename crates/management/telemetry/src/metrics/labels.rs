//! The labels of metrics and their values.
//!
//! The number of series is limited: labels never have a name, host or URL that viewers choose.
//! Operators choose the names of distributions and origins, of which only
//! [`model::limits::origins::ORIGINS_WATCHED_MAX`] have series of their own.

use follow::{Receipt, SubmitError};
use http::StatusCode;
use model::Level;
use prometheus_client::encoding::EncodeLabelSet;

/// The class of a status: its first digit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Class(usize);

impl Class {
    /// All classes of final responses, in order.
    pub(super) const ALL: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];

    /// The class of `status`. A 101, which opens a WebSocket, counts as a success.
    pub(super) fn of(status: StatusCode) -> Class {
        Class(usize::from(status.as_u16() / 100).saturating_sub(2).min(Class::ALL.len() - 1))
    }

    /// Its place in [`Class::ALL`].
    pub(super) fn place(self) -> usize {
        self.0
    }
}

/// The outcome of a purge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It reached the level that was waited for.
    Reached,
    /// It is in the log, but had not reached the level when the time ran out.
    Short,
    Refused,
    Unknown,
}

impl Outcome {
    pub(super) const ALL: [Outcome; 4] =
        [Outcome::Reached, Outcome::Short, Outcome::Refused, Outcome::Unknown];

    pub(super) fn of(wanted: Level, answer: &Result<Receipt, SubmitError>) -> Outcome {
        match answer {
            Ok(receipt) if receipt.progressed.level >= wanted => Outcome::Reached,
            Ok(_) => Outcome::Short,
            Err(SubmitError::Refused(_) | SubmitError::Unacceptable(_)) => Outcome::Refused,
            Err(SubmitError::Unknown { .. }) => Outcome::Unknown,
        }
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Outcome::Reached => "reached",
            Outcome::Short => "short",
            Outcome::Refused => "refused",
            Outcome::Unknown => "unknown",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct CopiesLabels {
    pub(super) medium: &'static str,
    pub(super) ownership: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct ReasonLabels {
    pub(super) reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct WideningLabels {
    pub(super) to: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct TierLabels {
    pub(super) tier: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct VerdictLabels {
    pub(super) tier: &'static str,
    pub(super) verdict: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct ClassLabels {
    pub(super) tier: &'static str,
    pub(super) class: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct OutcomeLabels {
    pub(super) level: String,
    pub(super) outcome: &'static str,
}
