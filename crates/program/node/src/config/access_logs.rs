//! `[logs]` in a node's file: where access logs are written, and the size of the history.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use model::Bounded;
use serde::Deserialize;
use storage::DiskOptions;
use utoipa::ToSchema;

const LOGS_MIB: u64 = 1_024;
/// Room for the file that is being written, and its compressed copy.
const LOGS_MIB_MIN: u64 = 100;
const HISTORY_MIB: u64 = 3_072;
const HISTORY_MIB_MIN: u64 = 16;
/// By default, each of the two takes at most one of so many parts of the Raft log's volume.
const VOLUME_SHARES: u64 = 8;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct LogsTable {
    /// Directory for the files, or `-` for standard output. Default: `DATA_DIR/logs`.
    #[schema(value_type = Option<String>)]
    directory: Option<PathBuf>,
    /// Size of all files. Beyond it, the oldest are deleted. On the volume of `DATA_DIR`, the default is
    /// at most an eighth of what the disk cache leaves of it.
    #[schema(default = 1024)]
    size_mib: Option<Bounded<100, 1_048_576>>,
    /// Largest size of the traffic history and the request log, in `DATA_DIR/history`. The default is
    /// at most an eighth of what the disk cache leaves of that volume.
    #[schema(default = 3072)]
    history_mib: Option<Bounded<16, 1_048_576>>,
}

impl LogsTable {
    /// Checks the table. `-` is the standard output; the default is a directory in `data_dir`.
    pub(super) fn settings(
        self,
        data_dir: &Path,
        cache: &[DiskOptions],
    ) -> anyhow::Result<(telemetry::HistoryOptions, Option<telemetry::Directory>)> {
        let path = self.directory.unwrap_or_else(|| data_dir.join("logs"));
        let history_mib = self.history_mib.map(|it| it.checked("logs.history_mib")).transpose()?;
        let size_mib = self.size_mib.map(|it| it.checked("logs.size_mib")).transpose()?;
        let share = share_mib(data_dir, cache);
        let history = telemetry::HistoryOptions {
            directory: data_dir.join("history"),
            bytes_max: history_mib.unwrap_or(share.clamp(HISTORY_MIB_MIN, HISTORY_MIB)) << 20,
            is_lowered: history_mib.is_none() && share < HISTORY_MIB,
        };
        let share = if device(&path) == device(data_dir) { share } else { u64::MAX };
        let bytes_max = size_mib.unwrap_or(share.clamp(LOGS_MIB_MIN, LOGS_MIB)) << 20;
        Ok((history, (path != Path::new("-")).then_some(telemetry::Directory { path, bytes_max })))
    }
}

/// One of [`VOLUME_SHARES`] of what the disk cache and root's reserve leave of the volume of `data_dir`.
fn share_mib(data_dir: &Path, cache: &[DiskOptions]) -> u64 {
    let volume = existing(data_dir).find_map(|path| rustix::fs::statvfs(path).ok());
    let Some(volume) = volume.filter(|it| it.f_blocks > 0) else { return u64::MAX };
    let reserved = volume.f_bfree.saturating_sub(volume.f_bavail);
    let beside = cache.iter().filter(|disk| device(&disk.directory) == device(data_dir));
    let bytes = volume.f_blocks.saturating_sub(reserved).saturating_mul(volume.f_frsize);
    // A disk that is larger than its volume is not used.
    let used = beside.map(|disk| disk.bytes).filter(|it| *it < bytes);
    (bytes.saturating_sub(used.sum()) / VOLUME_SHARES) >> 20
}

fn device(path: &Path) -> Option<u64> {
    existing(path).find_map(|path| Some(path.metadata().ok()?.dev()))
}

/// A directory that does not exist yet will be on the volume of the first of these that does.
fn existing(path: &Path) -> impl Iterator<Item = &Path> {
    path.ancestors().chain([Path::new(".")])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_fit_what_the_cache_leaves_of_the_volume() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = home.path().join("new");
        let volume_bytes = (share_mib(&data_dir, &[]) * VOLUME_SHARES) << 20;
        let cache =
            [DiskOptions { directory: data_dir.join("cache"), bytes: volume_bytes - (2 << 30) }];
        let limits = |table| {
            let table: LogsTable = toml::from_str(table).unwrap();
            let (history, logs) = table.settings(&data_dir, &cache).unwrap();
            (history.bytes_max >> 20, history.is_lowered, logs.unwrap().bytes_max >> 20)
        };
        assert_eq!(limits(""), (256, true, 256));
        assert_eq!(limits("history_mib = 4000\nsize_mib = 2000"), (4_000, false, 2_000));
    }
}
