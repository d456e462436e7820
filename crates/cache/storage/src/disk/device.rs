//! Where a cache lies: a file whose space is reserved when it is opened.

use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice, IoSliceMut};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use bytes::Bytes;
use model::limits::BLOCK_BYTES;
use rustix::fs::{FlockOperation, flock};
use rustix::io::{Errno, ReadWriteFlags, preadv2, pwritev, retry_on_intr};

use crate::disk::blocks::{Block, BlockPool};
use crate::disk::reservation;

/// The name of the file in the directory that the operator gives.
const NAME: &str = "objects";

/// Bytes that can be read and written at any place.
pub trait Device: Send + Sync + 'static {
    /// Its size.
    fn bytes(&self) -> u64;
    /// Fills `buffers` with the bytes from `at` on.
    fn fill(&self, at: u64, buffers: &mut [IoSliceMut<'_>], wait: Wait) -> io::Result<()>;
    /// Writes all of `content` to `at`.
    fn write(&self, at: u64, content: &[u8]) -> io::Result<()>;
    /// The same for content in `pieces`.
    fn write_pieces(&self, at: u64, pieces: &[Bytes]) -> io::Result<()> {
        self.write(at, &pieces.concat())
    }
    /// Waits until all that was written has reached the device.
    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    /// Reads `bytes` from `at`.
    fn read(&self, at: u64, bytes: usize) -> io::Result<Vec<u8>> {
        let mut content = vec![0; bytes];
        self.fill(at, &mut [IoSliceMut::new(&mut content)], Wait::ForDisk)?;
        Ok(content)
    }

    /// The same into blocks, as bodies have in memory: a viewer who stalls keeps only some of them.
    fn read_blocks(&self, at: u64, bytes: usize, wait: Wait) -> io::Result<Vec<Bytes>> {
        let pool = self.pool();
        let block = |from| pool.take(BLOCK_BYTES.min(bytes - from));
        let mut blocks: Vec<_> = (0..bytes).step_by(BLOCK_BYTES).map(block).collect();
        let mut buffers: Vec<_> =
            blocks.iter_mut().map(|block| IoSliceMut::new(block.bytes_mut())).collect();
        self.fill(at, &mut buffers, wait)?;
        Ok(blocks.into_iter().map(Block::freeze).collect())
    }

    /// Where those blocks come from.
    fn pool(&self) -> BlockPool {
        BlockPool::default()
    }
}

/// What a read may wait for.
#[derive(Clone, Copy)]
pub enum Wait {
    /// It may block.
    ForDisk,
    /// It fails unless the system has the bytes in memory.
    Never,
}

/// A file that only one process uses.
#[derive(Debug)]
pub(crate) struct CacheFile {
    file: File,
    bytes: u64,
    pool: BlockPool,
    pub(super) is_copy_on_write: bool,
}

impl CacheFile {
    /// Opens the file in `directory`, and reserves `bytes` for it, so that it never takes space
    /// that others count on, nor runs out of it later.
    pub(crate) fn open(directory: &Path, bytes: u64) -> io::Result<CacheFile> {
        std::fs::create_dir_all(directory)?;
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(directory.join(NAME))?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Err(Errno::WOULDBLOCK) => return Err(io::Error::other("another process uses it")),
            locked => locked?,
        }
        reservation::reserve(&file, bytes)?;
        Ok(CacheFile {
            is_copy_on_write: reservation::is_copy_on_write(&file),
            file,
            bytes,
            pool: BlockPool::default(),
        })
    }
}

impl Device for CacheFile {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn fill(&self, mut at: u64, mut buffers: &mut [IoSliceMut<'_>], wait: Wait) -> io::Result<()> {
        let flags = match wait {
            Wait::ForDisk => ReadWriteFlags::empty(),
            Wait::Never => ReadWriteFlags::NOWAIT,
        };
        while buffers.iter().any(|buffer| !buffer.is_empty()) {
            let bytes = retry_on_intr(|| preadv2(&self.file, buffers, at, flags))?;
            if bytes == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            IoSliceMut::advance_slices(&mut buffers, bytes);
            at += bytes as u64;
        }
        Ok(())
    }

    fn write(&self, at: u64, content: &[u8]) -> io::Result<()> {
        self.file.write_all_at(content, at)
    }

    fn write_pieces(&self, mut at: u64, pieces: &[Bytes]) -> io::Result<()> {
        let mut slices =
            Vec::from_iter(pieces.iter().filter(|it| !it.is_empty()).map(|it| IoSlice::new(it)));
        let mut rest = &mut slices[..];
        while !rest.is_empty() {
            let bytes = retry_on_intr(|| pwritev(&self.file, rest, at))?;
            if bytes == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            IoSlice::advance_slices(&mut rest, bytes);
            at += bytes as u64;
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn pool(&self) -> BlockPool {
        self.pool.clone()
    }
}
