//! Reads a log on a full disk. sled writes whenever it opens a database, so a copy is opened
//! elsewhere. All calls block.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use bytes::Bytes;

use super::{HOME, config, lock, rewrite};
use crate::error::ConsensusError;
use crate::fault::is_full;
use crate::memory::{Content, MemoryDisk};
use crate::snapshot_file::{JOURNAL_SNAPSHOT, RAFT_SNAPSHOT};

/// The free space without which a log is not opened in place.
const OPEN_BYTES: u64 = 2 * 1024 * 1024;
/// A file system in memory, since the usual temporary directory is often on the same disk.
const SHARED_MEMORY: &str = "/dev/shm";

/// Checks that `bytes` can be written in `directory`.
pub(crate) fn probe(directory: &Path, bytes: u64) -> io::Result<()> {
    let path = directory.join("probe");
    let mut file = File::create(&path)?;
    fs::remove_file(&path)?;
    io::copy(&mut io::repeat(0xA5).take(bytes), &mut file)?;
    file.sync_data()
}

/// A copy of the log in `directory`, if there is one and its disk is full.
pub(crate) fn copy_if_full(directory: &Path) -> Result<Option<MemoryDisk>, ConsensusError> {
    let has_log = directory.join(HOME).exists();
    if !has_log || !probe(directory, OPEN_BYTES).is_err_and(|error| is_full(&error)) {
        return Ok(None);
    }
    let _lock = lock(directory)?;
    let unusable = |source| ConsensusError::Directory { directory: directory.to_owned(), source };
    rewrite::recover(directory).map_err(unusable)?;
    let copy = read(directory, Path::new(SHARED_MEMORY));
    copy.or_else(|_| read(directory, &std::env::temp_dir())).map(Some).map_err(unusable)
}

fn read(directory: &Path, scratch: &Path) -> io::Result<MemoryDisk> {
    // The log has the mesh's secret.
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    let scratch = tempfile::Builder::new().permissions(private).tempdir_in(scratch)?;
    copy_all(&directory.join(HOME), scratch.path())?;
    let db = config(scratch.path()).open()?;
    let mut content = Content::default();
    let trees = [(*db).clone(), db.open_tree("log")?, db.open_tree("journal")?];
    for (name, tree) in ["facts", "log", "journal"].into_iter().zip(trees) {
        let copy = content.trees.entry(name).or_default();
        for pair in &tree {
            let (key, value) = pair?;
            copy.insert(key.to_vec(), Bytes::copy_from_slice(&value));
        }
    }
    for name in [RAFT_SNAPSHOT, JOURNAL_SNAPSHOT] {
        if directory.join(name).exists() {
            content.files.insert(name, fs::read(directory.join(name))?.into());
        }
    }
    Ok(content.into())
}

fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => copy_all(&entry.path(), &to.join(entry.file_name()))?,
            false => drop(fs::copy(entry.path(), to.join(entry.file_name()))?),
        }
    }
    Ok(())
}
