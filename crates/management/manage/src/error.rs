//! Why an operation failed.

use std::time::Duration;

use control::{CommandId, Denial, Refusal, TokenError};
use follow::SubmitError;
use model::distribution::Misfit;
use model::{Invalid, LogPosition, NodeName};

/// Why an operation failed. Only after [`Error::OutcomeUnknown`] may something have changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request has a mistake; the text names the key and what was expected.
    #[error("{0}")]
    Invalid(String),
    /// The caller's token is not accepted.
    #[error("{0}")]
    Token(TokenError),
    /// This node cannot know whether a token was revoked.
    #[error(
        "this node has no lease, so it accepts no token of the mesh: ask another node, or use this \
         node's admin.token_file"
    )]
    NoLease,
    /// The caller may not do this.
    #[error("{0}")]
    Forbidden(#[from] Denial),
    /// Something of this name exists already.
    #[error("{0}")]
    Exists(String),
    /// The history does not have the version.
    #[error("{0}")]
    NoSuchVersion(String),
    /// No edge has the rehearsal.
    #[error("{0}")]
    NoSuchRehearsal(String),
    /// No node hands out private keys that a backup needs.
    #[error("{0}")]
    KeysUnavailable(String),
    /// The leader or the voters do not answer for DNS providers.
    #[error("{0}")]
    DnsUnavailable(&'static str),
    /// The command cannot enter the log.
    #[error("{0}")]
    Unacceptable(String),
    /// The log refused the command, or would.
    #[error("{0}")]
    Refused(Refusal),
    /// No answer came from the leader.
    #[error(
        "unknown: {reason}. The command may or may not take effect; \
         repeat it with idempotency key {key} to be sure"
    )]
    OutcomeUnknown {
        /// The idempotency key with which a retry is safe.
        key: String,
        /// What happened.
        reason: String,
    },
    /// No distribution matches a purge.
    #[error("{0}")]
    NoDistribution(String),
    /// A purge must name one of these distributions.
    #[error("distribution: expected {0}")]
    AmbiguousDistribution(String),
    /// The node is not in the roster.
    #[error("no node is called {0}")]
    NoSuchNode(NodeName),
    /// The node to remove seems alive.
    #[error("{0} is alive: stop it first, or add ?force=true")]
    NodeAlive(NodeName),
    /// This node does not know the command.
    #[error(
        "this node's log has no purge {0}: it was never committed, has not arrived here yet, or \
         is too old"
    )]
    NoSuchPurge(CommandId),
    /// The progress of a purge is unknown.
    #[error(
        "the purge is in the log at {0}, but the leader did not answer within {ms} ms: ask again \
         for its progress",
        ms = .1.as_millis()
    )]
    NoLeader(LogPosition, Duration),
    /// The node's settings have a mistake, or the installed program does not run.
    #[error("{0}")]
    CheckFailed(String),
}

impl Error {
    /// `key` is the command's idempotency key, if the caller chose one.
    pub(crate) fn of(error: SubmitError, key: Option<String>) -> Error {
        match error {
            SubmitError::Refused(refusal) => Error::Refused(refusal),
            SubmitError::Unacceptable(reason) => Error::Unacceptable(reason),
            SubmitError::Unknown { id, reason } => {
                Error::OutcomeUnknown { key: key.unwrap_or_else(|| id.to_string()), reason }
            }
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        Error::Refused(refusal)
    }
}

impl From<Invalid> for Error {
    fn from(invalid: Invalid) -> Error {
        Error::Invalid(invalid.to_string())
    }
}

impl From<Misfit> for Error {
    fn from(misfit: Misfit) -> Error {
        Error::Invalid(misfit.to_string())
    }
}

/// Checks that the number given for `key` is from 1 to `max`.
pub(crate) fn check_range(key: &str, given: u64, max: u64) -> Result<(), Error> {
    match (1..=max).contains(&given) {
        true => Ok(()),
        false => Err(Error::Invalid(format!("{key}: {given} given, expected 1 to {max}"))),
    }
}
