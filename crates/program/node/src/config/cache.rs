//! `[cache]` in a node's file: how much memory the cache has, and its disks.

use std::path::{Path, PathBuf};

use anyhow::bail;
use model::Bounded;
use serde::Deserialize;
use storage::DiskOptions;
use utoipa::ToSchema;

use super::memory_limit::{self, MemoryLimit};
use crate::system::allocator::MemoryPlan;

const MEMORY_MIB_DEFAULT: u64 = 256;
const MIB: u64 = 1024 * 1024;
/// What a node takes beside its cache, before it has connections.
const PROCESS_BYTES: u64 = 64 * MIB;
/// Enough for thumbnails, even if the cache has been given nearly everything.
const IMAGE_BYTES_MIN: u64 = 48 * MIB;
/// The smallest and the largest disk.
const DISK_GIB_MIN: f64 = 0.1;
const DISK_GIB_MAX: f64 = 16_384.0;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CacheTable {
    /// All memory of the cache. Default: 256, or half of a container's memory limit if that is
    /// less.
    memory_mib: Option<Bounded<1, 1_048_576>>,
    /// Whether another node checks a sample of cache hits against purges.
    #[schema(default = true)]
    canary: Option<bool>,
    /// Disks of the cache. Default: memory only.
    #[serde(default)]
    disk: Vec<DiskTable>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DiskTable {
    /// A directory for this cache alone. Default: `DATA_DIR/cache`.
    #[schema(value_type = Option<String>)]
    path: Option<PathBuf>,
    /// Disk space, which is reserved at the start.
    #[schema(minimum = 0.1, maximum = 16384)]
    size_gib: f64,
}

/// The cache of a node.
#[derive(Clone, Debug)]
pub struct CacheSettings {
    /// Bytes of memory for cached objects.
    pub(crate) memory_bytes: u64,
    /// Bytes that it leaves for resizing images.
    pub(crate) image_memory_bytes: u64,
    /// All memory that the node may use: the limit of its cgroup, or the RAM.
    pub(crate) total_bytes: u64,
    /// The statistics of that cgroup.
    pub(crate) cgroup_stat: Option<PathBuf>,
    /// The disks under it.
    pub disks: Vec<DiskOptions>,
    /// Whether other nodes check some of its hits.
    pub(crate) canary: bool,
}

impl CacheSettings {
    /// Memory for the windows of large bodies between nodes, in each direction.
    pub(crate) fn window_bytes(&self) -> u64 {
        self.memory_bytes / 8
    }

    pub(crate) fn memory_plan(&self) -> MemoryPlan {
        MemoryPlan {
            cache_bytes: self.memory_bytes,
            transit_bytes: self.total_bytes / 8,
            held_bytes_max: (self.total_bytes / 5 * 3)
                .max(self.memory_bytes + PROCESS_BYTES / 4 * 3),
            cgroup_stat: self.cgroup_stat.clone(),
        }
    }
}

impl CacheTable {
    /// Checks the table. Flags may state the memory, and the size of a single disk, instead. A disk
    /// without a path is a directory in `data_dir`.
    pub(super) fn settings(
        self,
        memory_mib: Option<u64>,
        disk_gib: Option<f64>,
        data_dir: &Path,
    ) -> anyhow::Result<CacheSettings> {
        let memory_mib = memory_mib.map(Bounded::from).or(self.memory_mib);
        let memory_mib = memory_mib.map(|it| it.checked("cache.memory_mib")).transpose()?;
        let limit = MemoryLimit::of_process();
        let all_bytes = [limit.as_ref().map(|it| it.bytes), memory_limit::of_machine()];
        let all_bytes = all_bytes.into_iter().flatten().min();
        let cgroup_stat = limit.as_ref().map(|it| it.file.with_file_name("memory.stat"));
        let mebibytes = budget_mib(memory_mib, limit)?;
        let given = match disk_gib {
            Some(size_gib) => vec![DiskTable { path: None, size_gib }],
            None => self.disk,
        };
        let mut disks: Vec<DiskOptions> = Vec::new();
        for DiskTable { path, size_gib } in given {
            let path = path.unwrap_or_else(|| data_dir.join("cache"));
            if !(DISK_GIB_MIN..=DISK_GIB_MAX).contains(&size_gib) {
                bail!(
                    "cache.disk: size_gib = {size_gib} given, expected {DISK_GIB_MIN} to {DISK_GIB_MAX}"
                );
            }
            if disks.iter().any(|other| other.directory == path) {
                bail!("cache.disk: {} is given twice", path.display());
            }
            disks.push(DiskOptions {
                directory: path,
                bytes: (size_gib * 1024.0).round() as u64 * MIB,
            });
        }
        Ok(CacheSettings {
            memory_bytes: mebibytes * MIB,
            image_memory_bytes: image_bytes(all_bytes, mebibytes * MIB),
            total_bytes: all_bytes.unwrap_or(4 * mebibytes * MIB),
            cgroup_stat,
            disks,
            canary: self.canary.unwrap_or(true),
        })
    }
}

/// The memory of the cache. By default it leaves half of a small container to connections and to
/// the rest of the node.
fn budget_mib(given: Option<u64>, limit: Option<MemoryLimit>) -> anyhow::Result<u64> {
    let half = limit.as_ref().map_or(u64::MAX, |limit| (limit.bytes / MIB / 2).max(1));
    let Some(given) = given else { return Ok(MEMORY_MIB_DEFAULT.min(half)) };
    if let Some(MemoryLimit { bytes, file }) = limit.filter(|limit| given * MIB > limit.bytes) {
        bail!(
            "cache.memory_mib: {given} given, but the memory limit of this container or service is \
             {} MiB ({}), so the kernel would kill the node: raise the limit, or lower \
             --memory-mib or cache.memory_mib, to {half} for example",
            bytes / MIB,
            file.display()
        );
    }
    Ok(given)
}

/// What is left of `all_bytes` for images. An eighth stays free for connections and the kernel.
fn image_bytes(all_bytes: Option<u64>, cache_bytes: u64) -> u64 {
    let all = all_bytes.unwrap_or(cache_bytes * 4);
    (all - all / 8).saturating_sub(cache_bytes + PROCESS_BYTES).max(IMAGE_BYTES_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_get_what_the_cache_leaves() {
        let left = |all, cache| image_bytes(Some(all * MIB), cache * MIB) / MIB;
        assert_eq!([left(512, 256), left(1_024, 256), left(1_024, 1_000)], [128, 576, 48]);
    }

    fn budget(given: Option<u64>, limit_mib: Option<u64>) -> anyhow::Result<u64> {
        let limit = |mib| MemoryLimit { bytes: mib * MIB, file: "memory.max".into() };
        budget_mib(given, limit_mib.map(limit))
    }

    #[test]
    fn default_budget_is_at_most_half_of_the_limit() {
        for (limit, expected) in [(None, 256), (Some(4096), 256), (Some(200), 100), (Some(1), 1)] {
            assert_eq!(budget(None, limit).unwrap(), expected, "{limit:?}");
        }
    }

    #[test]
    fn budget_above_the_limit_is_refused() {
        assert_eq!(budget(Some(200), Some(200)).unwrap(), 200);
        let refused = budget(Some(201), Some(200)).unwrap_err().to_string();
        assert!(refused.contains("201 given") && refused.contains("200 MiB (memory.max)"));
    }
}
