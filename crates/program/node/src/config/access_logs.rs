//! `[logs]` in a node's file: where access logs are written, and the size of the history.

use std::path::{Path, PathBuf};

use model::Bounded;
use serde::Deserialize;
use utoipa::ToSchema;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct LogsTable {
    /// Directory for the files, or `-` for standard output. Default: `DATA_DIR/logs`.
    #[schema(value_type = Option<String>)]
    directory: Option<PathBuf>,
    /// Size of all files. Beyond it, the oldest are deleted.
    #[schema(default = 1024)]
    // The least has room for the file that is being written, and its compressed copy.
    size_mib: Option<Bounded<100, 1_048_576>>,
    /// Largest size of the traffic history and the request log, in `DATA_DIR/history`.
    #[schema(default = 3072)]
    history_mib: Option<Bounded<16, 1_048_576>>,
}

impl LogsTable {
    pub(super) fn history(&self, data_dir: &Path) -> anyhow::Result<telemetry::HistoryOptions> {
        let mebibytes: u64 =
            self.history_mib.map_or(Ok(3072), |it| it.checked("logs.history_mib"))?;
        Ok(telemetry::HistoryOptions {
            directory: data_dir.join("history"),
            bytes_max: mebibytes << 20,
        })
    }

    /// Checks the table. `-` is the standard output; the default is a directory in `data_dir`.
    pub(super) fn directory(self, data_dir: &Path) -> anyhow::Result<Option<telemetry::Directory>> {
        let mebibytes: u64 = self.size_mib.map_or(Ok(1024), |it| it.checked("logs.size_mib"))?;
        let path = self.directory.unwrap_or_else(|| data_dir.join("logs"));
        let bytes_max = mebibytes * 1024 * 1024;
        Ok((path != Path::new("-")).then_some(telemetry::Directory { path, bytes_max }))
    }
}
