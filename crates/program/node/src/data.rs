//! The files that a node keeps: its data directory, its part of the log, and the audit trail.

pub mod directory;
pub mod member_file;
pub(crate) mod address_file;
pub mod shelf;
mod floor;
pub mod migration;
pub mod lost_log;
pub(crate) mod credentials;
pub(crate) mod mesh_files;
pub(crate) mod audit_file;
pub(crate) mod incidents_file;

use std::sync::LazyLock;

/// The threads that use the files beside the log, so that a disk that hangs leaves management alone.
pub(crate) static THREADS: LazyLock<offload::Pool> =
    LazyLock::new(|| offload::Pool::new("data", 32).keeping_one());
