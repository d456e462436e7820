//! Limits of resizing and converting images.

use std::time::Duration;

/// Entries in each list of a site's `images`.
pub const LIST_MAX: usize = 64;
/// The largest width or height that a site can list.
pub const SIZE_MAX: u32 = 8_192;
/// Pixels of an original: 200 MB as RGBA.
pub const PIXELS_MAX: u64 = 50_000_000;
/// Bytes of an original or a result.
pub const FILE_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// Bytes of the originals that wait for a worker on one node.
pub const QUEUE_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// What a small original counts for there, which limits their number.
pub const JOB_BYTES_MIN: u64 = 512 * 1024;
/// Bytes of all originals that one node holds. It exceeds the queue, so that a full one does not
/// stop revalidations.
pub const INPUT_BYTES_MAX: u64 = 384 * 1024 * 1024;
/// How long an image waits for a worker.
pub const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
/// The CPU time of a worker.
pub const WORKER_CPU_SECONDS: u64 = 10;
/// How long a worker may run. With [`QUEUE_TIMEOUT`], this is less than peers wait by default.
pub const WORKER_TIMEOUT: Duration = Duration::from_secs(15);
/// The memory of a worker.
pub const WORKER_MEMORY_BYTES: u64 = 1024 * 1024 * 1024;
