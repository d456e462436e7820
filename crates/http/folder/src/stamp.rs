//! What the file system says about a file: whether it is there, and when it has last changed.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// For how long a file may still be written after a change. An upload pauses while its packets are
/// sent again.
pub(crate) const WRITE_PAUSE_MAX: Duration = Duration::from_secs(10);
/// File times have the resolution of a timer tick, in which a file may change twice.
const TIMER_TICK: Duration = Duration::from_millis(10);

/// The same for all names of a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FileId {
    pub(crate) device: u64,
    pub(crate) inode: u64,
}

/// What changes whenever a file does, and with `chmod` or a new hard link too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Stamp {
    pub(crate) id: FileId,
    /// The ctime: reproducible builds give every version the same mtime.
    pub(crate) changed: SystemTime,
    pub(crate) modified: Option<SystemTime>,
    pub(crate) length: u64,
}

impl FileId {
    pub(crate) fn of(stat: &Metadata) -> FileId {
        FileId { device: stat.dev(), inode: stat.ino() }
    }
}

impl Stamp {
    pub(crate) fn of(stat: &Metadata) -> Stamp {
        let since_epoch = Duration::new(stat.ctime().max(0) as u64, stat.ctime_nsec() as u32);
        Stamp {
            id: FileId::of(stat),
            changed: SystemTime::UNIX_EPOCH + since_epoch,
            modified: stat.modified().ok(),
            length: stat.len(),
        }
    }

    /// Whether nobody writes the file any more. Every copy begins as an empty file.
    pub(crate) fn is_complete_at(&self, now: SystemTime) -> bool {
        self.length > 0 && now.duration_since(self.changed).is_ok_and(|it| it >= WRITE_PAUSE_MAX)
    }

    /// Whether the file was renamed or got its times after its last write, as by `rsync` or `tar`.
    pub(crate) fn is_put_in_place(&self) -> bool {
        self.modified != Some(self.changed)
    }

    /// Blocks until any further write gives the file another stamp.
    #[expect(clippy::disallowed_methods, reason = "it runs on a thread that may block")]
    pub(crate) fn wait_for_tick(&self) {
        let age = self.changed.elapsed().unwrap_or(TIMER_TICK);
        std::thread::sleep(TIMER_TICK.saturating_sub(age));
    }
}

/// That of what `path` leads to; `None` only if there is no such file.
pub(crate) fn metadata(path: &Path) -> io::Result<Option<Metadata>> {
    match fs::metadata(path) {
        Ok(stat) => Ok(Some(stat)),
        Err(error) if is_missing(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether `error` says that there is no such file, or that no file can have that name.
pub(crate) fn is_missing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::InvalidFilename
    )
}
