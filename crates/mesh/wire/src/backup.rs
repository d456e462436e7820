//! The query by which a backup gets the private keys from an edge.

use std::time::Duration;

use bytes::Bytes;
use model::LogPosition;
use model::limits::FRAME_BYTES_MAX;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// All secrets of the vault, encrypted for the caller of the backup. An edge accepts it only from
/// regionals and shields. The response is `None` unless it serves HTTPS and allows the export.
#[derive(Serialize, Deserialize)]
pub struct ExportKeys {
    /// A recipient of age.
    pub recipient: String,
    /// The version of the vault in the backup.
    pub vault: LogPosition,
}
query!("backup.keys", ExportKeys => Option<Result<Bytes, ExportError>>, Limits {
    request_bytes: 16 * 1024,
    response_bytes: FRAME_BYTES_MAX - 1024,
    timeout: Duration::from_secs(20),
});

/// Why an edge that may export keys did not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ExportError {
    /// It has another version of the vault.
    #[error("the private keys have changed in the meantime: try again")]
    Changed,
    /// It cannot open them, or not encrypt them.
    #[error("{0}")]
    Failed(String),
}
