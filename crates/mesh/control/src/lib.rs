//! The replicated state of a mesh: one ordered log of commands, and the `State` that every node
//! builds from it with `apply`.
//!
//! Cloning a `State` is cheap, because its maps share structure: readers hold one version while the
//! only writer makes the next. `apply` is deterministic: the same log gives the same state on every
//! node and in every build.

mod document;
mod maps;
pub mod command;
pub mod epochs;
pub mod quota;
pub mod changes;
mod pending;
pub mod receipt;
pub mod lease;
pub mod processes;
pub mod stale_if_error;
pub mod invites;
mod refusal;
pub mod times;
pub mod vault;
pub mod acme;
pub mod dns;
pub mod addresses;
pub mod functions;
pub mod history;
pub mod owners;
pub mod audit;
pub mod invalidation_batches;
pub mod rollouts;
pub mod shields;
pub mod state;
mod stored;
pub mod orders;
pub mod tentative;

pub use changes::Changed;
pub use command::{
    Actor, Batch, Change, Command, CommandId, Condition, Envelope, Fingerprint, Outcome, Record,
    Refusal, Restore, Site,
};
pub use document::Unreadable;
pub use document::any::VersionedDocument;
pub use document::json::{document_from_json, document_to_json, from_json};
pub use document::outline::{Outline, Outlines};
pub use epochs::{Epochs, Names, PurgeStatus, Purged};
pub use invites::{Digest, Invitation, Invited};
pub use lease::{Holder, Holders, Known, Lease, Office, Token};
pub use pending::Pending;
pub use processes::Processes;
pub use quota::{Flush, FlushReason, PurgeQuota};
pub use receipt::{Progress, Timeline};
pub use state::{
    AddedPurge, Admission, AuditFilter, CacheShares, Denial, Held, State, TokenError,
    check_together, require_mesh, require_right,
};
pub use tentative::Tentative;
pub use times::Times;
pub use vault::{Drawn, Duty, NewVault, Trust, Vault};
