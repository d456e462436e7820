//! The version of a file, and its bytes as long as they are those of that version.
//!
//! The `ETag` is a hash of the content. So equal files are one version on every node and after every
//! deploy, and different ones never are, whatever their sizes and dates.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::{Mutex, MutexGuard};

use crate::access::Access;
use crate::stamp::Stamp;

/// Bytes of one read.
pub(crate) const CHUNK_BYTES: u64 = 256 << 10;
/// A file that takes longer to read is identified by its [`Stamp`], so that its viewer does not time
/// out. Up to [`ALWAYS_HASHED_BYTES`], all nodes must agree, however busy they are.
const HASHING_MAX: Duration = Duration::from_secs(10);
const ALWAYS_HASHED_BYTES: u64 = 256 << 20;
/// Files whose hash is remembered, with about 150 bytes each.
const REMEMBERED_MAX: usize = 50_000;

type Remembered = HashMap<Stamp, Arc<OnceLock<Option<blake3::Hash>>>>;
static HASHES: LazyLock<Mutex<Remembered>> = LazyLock::new(Mutex::default);

/// One version of an open file.
pub(crate) struct Content {
    file: File,
    /// The latest with which the file had these bytes.
    stamp: Stamp,
    length: u64,
    hash: Option<blake3::Hash>,
    /// Otherwise, it may be a part of a file that is still being written.
    pub(crate) is_complete: bool,
}

impl Content {
    /// That of a `file` which had `stamp` when it was opened. At the first time, it blocks for as long
    /// as it takes to read the file.
    pub(crate) fn of(
        file: File,
        stamp: Stamp,
        now: SystemTime,
        access: Access,
    ) -> io::Result<Content> {
        let known = lock_hashes().get(&stamp).and_then(|it| it.get().copied());
        let mut is_complete = stamp.is_complete_at(now);
        let hash = match known {
            Some(hash) => hash,
            None => {
                access.permit_blocking()?;
                let hash = hash(&file, stamp, is_complete);
                is_complete &= Stamp::of(&file.metadata()?) == stamp;
                hash
            }
        };
        Ok(Content { file, stamp, length: stamp.length, hash, is_complete })
    }

    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    pub(crate) fn changed(&self) -> SystemTime {
        self.stamp.changed
    }

    /// A strong one, which also changes with `variant`.
    pub(crate) fn etag(&self, variant: &str) -> String {
        let version = match self.hash {
            Some(hash) => [&hash.to_hex(), variant].concat(),
            None => format!("{:?}{variant}", self.stamp),
        };
        ["\"", &blake3::hash(version.as_bytes()).to_hex()[..32], "\""].concat()
    }

    /// Some of the bytes from `start` to `end`. Blocks, and fails if the file has been overwritten.
    pub(crate) fn read(&mut self, start: u64, end: u64) -> io::Result<Vec<u8>> {
        let mut chunk = vec![0; CHUNK_BYTES.min(end - start) as usize];
        self.file.read_exact_at(&mut chunk, start)?;
        let now = Stamp::of(&self.file.metadata()?);
        if now != self.stamp && !self.has_same_bytes(now) {
            return Err(io::Error::other("the file has changed"));
        }
        self.stamp = now;
        Ok(chunk)
    }

    fn has_same_bytes(&self, now: Stamp) -> bool {
        if now.length != self.length {
            // A log grows all the time, and is only compared at first.
            let has_grown_before = (self.length + 1..now.length).contains(&self.stamp.length);
            let has_same_start =
                || self.hash.is_none_or(|it| read_hash(&self.file, self.length) == Some(it));
            return has_grown_before || has_same_start();
        }
        match self.hash.and_then(|own| Some((own, hash(&self.file, now, false)?))) {
            Some((own, present)) => own == present,
            None => now.modified == self.stamp.modified,
        }
    }
}

/// Requests for one file wait for one computation.
fn hash(file: &File, stamp: Stamp, is_complete: bool) -> Option<blake3::Hash> {
    let compute = || {
        stamp.wait_for_tick();
        read_hash(file, stamp.length)
    };
    // Reading such a file again is faster than waiting for the tick.
    if stamp.length <= 16 << 10 && !is_complete {
        return read_hash(file, stamp.length);
    }
    let mut all = lock_hashes();
    if all.len() >= REMEMBERED_MAX {
        // The larger half would take longest to read again.
        let mut lengths = Vec::from_iter(all.keys().map(|it| it.length));
        let median = *lengths.select_nth_unstable(REMEMBERED_MAX / 2).1;
        all.retain(|it, _| it.length > median);
    }
    let remembered = all.entry(stamp).or_default().clone();
    drop(all);
    let hash = *remembered.get_or_init(compute);
    // An error of the disk may be gone at the next request.
    if hash.is_none() && stamp.length <= ALWAYS_HASHED_BYTES {
        lock_hashes().remove(&stamp);
    }
    hash
}

fn lock_hashes() -> MutexGuard<'static, Remembered> {
    HASHES.lock()
}

/// That of the first `length` bytes; `None` if they cannot be read, or not in time.
#[expect(clippy::disallowed_methods, reason = "it measures only for itself")]
fn read_hash(file: &File, length: u64) -> Option<blake3::Hash> {
    let began = Instant::now();
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; CHUNK_BYTES.min(length) as usize];
    for start in (0..length).step_by(CHUNK_BYTES as usize) {
        let chunk = &mut buffer[..CHUNK_BYTES.min(length - start) as usize];
        file.read_exact_at(chunk, start).ok()?;
        hasher.update(chunk);
        // The first second shows how long all of it would take.
        let elapsed = began.elapsed().as_secs_f64();
        let is_too_slow =
            elapsed > 1.0 && elapsed * length as f64 > HASHING_MAX.as_secs_f64() * start as f64;
        if is_too_slow && length > ALWAYS_HASHED_BYTES {
            return None;
        }
    }
    Some(hasher.finalize())
}
