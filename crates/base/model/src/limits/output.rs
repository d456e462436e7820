//! Limits of what is on its way out over TCP, in our buffers and in those of the system.

/// Bytes of a response that are written in one system call; they are shared, not copied.
pub const OUTPUT_BYTES_MAX: usize = 512 * 1024;
/// Bytes that the kernel may buffer before it sends them to a viewer or an origin: we cannot take
/// them back when a purge covers them. Enough to keep a fast reader busy.
pub const UNSENT_BYTES_MAX: u32 = 128 * 1024;
/// The same while more of the body is to come: until all of it is written, a purge can still take
/// back what the kernel has not sent. A fast reader wakes us less often then.
pub const UNSENT_MIDWAY_BYTES_MAX: u32 = 1024 * 1024;
/// Buffers that are written in one system call.
pub const OUTPUT_PIECES_MAX: usize = 64;
