//! What operators give, and what they are told of a disk.

use std::path::PathBuf;
use std::time::Duration;

/// A disk, as the operator gives it.
#[derive(Clone, Debug)]
pub struct DiskOptions {
    /// A directory for the cache alone.
    pub directory: PathBuf,
    /// Bytes that the cache reserves.
    pub bytes: u64,
}

/// What a disk does at the moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It finds out what it has; that much is served already.
    Loading,
    /// It is read and written.
    Ready,
    /// The cache goes on without it, for this reason.
    Resting(String),
}

/// The state and the counters of a disk.
#[derive(Clone, Debug)]
pub struct DiskStatus {
    /// Its directory.
    pub directory: PathBuf,
    /// What it does.
    pub condition: Condition,
    /// Bytes that the cache reserves.
    pub bytes: u64,
    /// Number of entries.
    pub entries: u64,
    /// Entries read since the start.
    pub reads: u64,
    /// Bytes written since the start.
    pub written_bytes: u64,
    /// How long ago that was.
    pub uptime: Duration,
    /// Entries that were not written since the start, because too many waited or it was resting.
    pub dropped: u64,
}

/// What was found in one part of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verified {
    /// Records that are as they were written.
    pub intact: u64,
    /// Records that are not; nobody gets them.
    pub damaged: u64,
    /// The number of parts.
    pub segments: u64,
}
