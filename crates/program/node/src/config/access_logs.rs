//! `[logs]` in a node's file: where access logs are written, and the size of the history.

use std::path::{Path, PathBuf};

use anyhow::bail;
use serde::Deserialize;
use utoipa::ToSchema;

/// MiB of all files; the least has room for the one that is being written, and its compressed copy.
const MIB_MIN: u64 = 100;
const MIB_MAX: u64 = 1024 * 1024;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct LogsTable {
    /// Directory for the files, or `-` for standard output. Default: `DATA_DIR/logs`.
    #[schema(value_type = Option<String>)]
    directory: Option<PathBuf>,
    /// Size of all files. Beyond it, the oldest are deleted.
    #[schema(default = 1024, minimum = 100, maximum = 1048576)]
    size_mib: Option<u64>,
    /// Largest size of the traffic history and the request log, in `DATA_DIR/history`.
    #[schema(default = 3072, minimum = 16, maximum = 1048576)]
    history_mib: Option<u64>,
}

impl LogsTable {
    pub(super) fn history(&self, data_dir: &Path) -> anyhow::Result<telemetry::HistoryOptions> {
        let mebibytes = self.history_mib.unwrap_or(3072);
        if !(16..=MIB_MAX).contains(&mebibytes) {
            bail!("logs.history_mib: {mebibytes} given, expected 16 to {MIB_MAX}");
        }
        Ok(telemetry::HistoryOptions {
            directory: data_dir.join("history"),
            bytes_max: mebibytes << 20,
        })
    }

    /// Checks the table. `-` is the standard output; the default is a directory in `data_dir`.
    pub(super) fn directory(self, data_dir: &Path) -> anyhow::Result<Option<telemetry::Directory>> {
        let mebibytes = self.size_mib.unwrap_or(1024);
        if !(MIB_MIN..=MIB_MAX).contains(&mebibytes) {
            bail!("logs.size_mib: {mebibytes} given, expected {MIB_MIN} to {MIB_MAX}");
        }
        let path = self.directory.unwrap_or_else(|| data_dir.join("logs"));
        let bytes_max = mebibytes * 1024 * 1024;
        Ok((path != Path::new("-")).then_some(telemetry::Directory { path, bytes_max }))
    }
}
