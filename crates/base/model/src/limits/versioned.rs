//! Limits of versioned files, and of the deltas between them.

/// Path patterns in `versioned_files`.
pub const VERSIONED_PATTERNS_MAX: usize = 32;
/// How long a file is served by default after the origin has lost it: a week.
pub const KEEP_SECONDS: u32 = 7 * 24 * 60 * 60;
/// The longest that can be set: a year.
pub const KEEP_SECONDS_MAX: u32 = 365 * 24 * 60 * 60;
/// Decoded bytes of a dictionary, or of a file that is sent as a delta.
pub const DICTIONARY_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Files that one node hashes or makes deltas of at once, or that wait for it: a large release.
pub const DELTA_JOBS_MAX: u64 = 1_024;
/// Bytes of the cached bodies that those hold.
pub const DELTA_INPUT_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Other members of a pool that are asked for a versioned file that one lacks.
pub const POOL_SEARCH_MAX: usize = 7;
