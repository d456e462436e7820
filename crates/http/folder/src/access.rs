//! Look-ups that the kernel answers from its caches. They cannot hang, so they need no thread.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

use rustix::fs::{AtFlags, CWD, Mode, OFlags, ResolveFlags, StatxFlags};

use crate::stamp::FileId;

/// The magic numbers of ext4, XFS, Btrfs and tmpfs, whose `fstat` only reads memory. Others may ask a
/// server or a program.
const LOCAL_FILE_SYSTEMS: [u32; 4] = [0xef53, 0x5846_5342, 0x9123_683e, 0x0102_1994];

/// Whether a look-up may wait for the file system.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Blocking,
    /// It fails instead, and the files that it opens cannot be read.
    Cached,
}

impl Access {
    /// To be called before anything that may block.
    pub(crate) fn permit_blocking(self) -> io::Result<()> {
        match self {
            Access::Blocking => Ok(()),
            Access::Cached => Err(ErrorKind::WouldBlock.into()),
        }
    }

    /// Opens `name` beneath `directory`, unless there is a link on the way. For a cached look-up,
    /// the directory must be [local](is_local).
    pub(crate) fn open(self, directory: &File, name: &Path) -> rustix::io::Result<File> {
        let (flags, resolve) = match self {
            Access::Blocking => {
                (OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY, ResolveFlags::empty())
            }
            Access::Cached => (OFlags::PATH, ResolveFlags::CACHED | ResolveFlags::NO_XDEV),
        };
        let resolve = resolve | ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
        rustix::fs::openat2(directory, name, flags | OFlags::CLOEXEC, Mode::empty(), resolve)
            .map(File::from)
    }
}

/// Whether `directory` is on one of the [`LOCAL_FILE_SYSTEMS`]. Blocks.
pub(crate) fn is_local(directory: &File) -> bool {
    rustix::fs::fstatfs(directory).is_ok_and(|it| LOCAL_FILE_SYSTEMS.contains(&(it.f_type as u32)))
}

/// What `path` leads to, on any file system, if the kernel's caches tell.
pub(crate) fn cached_id(path: &Path) -> io::Result<FileId> {
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    let file = rustix::fs::openat2(CWD, path, flags, Mode::empty(), ResolveFlags::CACHED)?;
    let flags = AtFlags::EMPTY_PATH | AtFlags::STATX_DONT_SYNC;
    let stat = rustix::fs::statx(file, c"", flags, StatxFlags::INO)?;
    let device = rustix::fs::makedev(stat.stx_dev_major, stat.stx_dev_minor);
    Ok(FileId { device, inode: stat.stx_ino })
}
