//! Limits of resizing and converting images.

use std::time::Duration;

/// Entries in each list of a site's `images`.
pub const LIST_MAX: usize = 64;
/// The largest width or height that a site can list.
pub const SIZE_MAX: u32 = 8_192;
/// Pixels of an original, if there is memory for it.
pub const PIXELS_MAX: u64 = 128_000_000;
/// Bytes of an original or a result.
pub const FILE_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// Bytes of the originals that one node holds for its workers, if it has the memory.
pub const QUEUE_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Images of one site that wait on one node, for memory or for a worker.
pub const WAITING_MAX: usize = 512;
/// How long an image waits for memory and a worker.
pub const QUEUE_TIMEOUT: Duration = Duration::from_secs(18);
/// The CPU time of a worker.
pub const WORKER_CPU_SECONDS: u64 = 10;
/// How long a worker may run. With [`QUEUE_TIMEOUT`], this is less than peers wait by default.
pub const WORKER_TIMEOUT: Duration = Duration::from_secs(12);
/// The memory of a worker, if the node has that much.
pub const WORKER_MEMORY_BYTES: u64 = 1024 * 1024 * 1024;
/// The shortest lifetime of a result at `/_next/image`, as in Next.js 16.
pub const NEXTJS_LIFETIME: Duration = Duration::from_secs(4 * 60 * 60);
