//! Why a command has no receipt.

use control::{CommandId, Refusal};

/// Why there is no receipt.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// Refused when it was applied: nothing changed.
    #[error("{0}")]
    Refused(Refusal),
    /// Refused before it reached the log: nothing changed.
    #[error("{0}")]
    Unacceptable(String),
    /// It is unknown whether the command took effect. With the same id it is safe to send again.
    #[error(
        "unknown: {reason}. The command may or may not take effect; \
         repeat it with idempotency key {id} to be sure"
    )]
    Unknown {
        /// The id to send it with again.
        id: CommandId,
        /// What happened.
        reason: String,
    },
}
