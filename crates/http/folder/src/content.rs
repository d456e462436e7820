//! The version of a file, and its bytes as long as they are those of that version.
//!
//! The `ETag` is a hash of the content. So equal files are one version on every node and after every
//! deploy, and different ones never are, whatever their sizes and dates.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;

/// Bytes of one read.
const CHUNK_BYTES: u64 = 256 << 10;
/// A file that takes longer to read is identified by its [`Stamp`], so that its viewer does not time
/// out. Up to [`ALWAYS_HASHED_BYTES`], all nodes must agree, however busy they are.
const HASHING_MAX: Duration = Duration::from_secs(10);
const ALWAYS_HASHED_BYTES: u64 = 256 << 20;
/// File times have the resolution of a timer tick, in which a file may change twice.
const TIMER_TICK: Duration = Duration::from_millis(10);
/// Files whose hash is remembered, with about 150 bytes each.
const REMEMBERED_MAX: usize = 50_000;

type Remembered = HashMap<Stamp, Arc<OnceLock<Option<blake3::Hash>>>>;
static HASHES: LazyLock<Mutex<Remembered>> = LazyLock::new(Mutex::default);

/// What changes whenever a file does, and with `chmod` or a new hard link too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Stamp {
    device: u64,
    inode: u64,
    /// The ctime: reproducible builds give every version the same mtime.
    changed: SystemTime,
    modified: Option<SystemTime>,
    length: u64,
}

/// One version of an open file.
pub(crate) struct Content {
    file: File,
    /// The latest with which the file had these bytes.
    stamp: Stamp,
    length: u64,
    hash: Option<blake3::Hash>,
}

impl Stamp {
    pub(crate) fn of(file: &File) -> io::Result<Stamp> {
        let stat = file.metadata()?;
        let since_epoch = Duration::new(stat.ctime().max(0) as u64, stat.ctime_nsec() as u32);
        Ok(Stamp {
            device: stat.dev(),
            inode: stat.ino(),
            changed: SystemTime::UNIX_EPOCH + since_epoch,
            modified: stat.modified().ok(),
            length: stat.len(),
        })
    }
}

impl Content {
    /// Blocks, at the first time for as long as it takes to read the file.
    pub(crate) fn of(file: File) -> io::Result<Content> {
        let stamp = Stamp::of(&file)?;
        Ok(Content { hash: hash(&file, stamp), length: stamp.length, stamp, file })
    }

    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    pub(crate) fn changed(&self) -> SystemTime {
        self.stamp.changed
    }

    /// A strong one, which also changes with `variant`.
    pub(crate) fn etag(&self, variant: &str) -> String {
        let version = self.hash.map_or_else(|| format!("{:?}", self.stamp), |it| it.to_string());
        format!("\"{}\"", &blake3::hash((version + variant).as_bytes()).to_hex()[..32])
    }

    /// Some of the bytes from `start` to `end`. Blocks, and fails if the file has been overwritten.
    pub(crate) fn read(&mut self, start: u64, end: u64) -> io::Result<Bytes> {
        let mut chunk = vec![0; CHUNK_BYTES.min(end - start) as usize];
        self.file.read_exact_at(&mut chunk, start)?;
        let now = Stamp::of(&self.file)?;
        if now != self.stamp && !self.has_same_bytes(now) {
            return Err(io::Error::other("the file has changed"));
        }
        self.stamp = now;
        Ok(chunk.into())
    }

    fn has_same_bytes(&self, now: Stamp) -> bool {
        if now.length != self.length {
            // A log grows all the time, and is only compared at first.
            let has_grown_before = (self.length + 1..now.length).contains(&self.stamp.length);
            let has_same_start =
                || self.hash.is_none_or(|it| read_hash(&self.file, self.length) == Some(it));
            return has_grown_before || has_same_start();
        }
        match self.hash.and_then(|own| Some((own, hash(&self.file, now)?))) {
            Some((own, present)) => own == present,
            None => now.modified == self.stamp.modified,
        }
    }
}

/// Requests for one file wait for one computation.
#[expect(clippy::disallowed_methods, reason = "it runs on a thread that may block")]
fn hash(file: &File, stamp: Stamp) -> Option<blake3::Hash> {
    let compute = || {
        let age = stamp.changed.elapsed().unwrap_or(TIMER_TICK);
        std::thread::sleep(TIMER_TICK.saturating_sub(age));
        read_hash(file, stamp.length)
    };
    // Such a file is read as fast as it is opened.
    if stamp.length <= 16 << 10 {
        return read_hash(file, stamp.length);
    }
    let mut all = HASHES.lock().unwrap_or_else(PoisonError::into_inner);
    if all.len() >= REMEMBERED_MAX {
        // The larger half would take longest to read again.
        let mut lengths = Vec::from_iter(all.keys().map(|it| it.length));
        let median = *lengths.select_nth_unstable(REMEMBERED_MAX / 2).1;
        all.retain(|it, _| it.length > median);
    }
    let remembered = all.entry(stamp).or_default().clone();
    drop(all);
    *remembered.get_or_init(compute)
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
