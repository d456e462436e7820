//! Files for certificates and keys, with the right permissions.
//!
//! A command of an operator never replaces a file: before any file of a set is created, all are
//! checked to be missing, so that a refusal leaves no partial set. Only a node replaces its own
//! certificate, in one step. Every error names its file.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::error::TransportError;

/// The users that may read a file.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Readers {
    /// Only the owner, for keys.
    Owner,
    /// Everyone, for certificates.
    All,
}

/// A file to create.
pub(crate) struct NewFile<'a> {
    file: PathBuf,
    content: &'a str,
    readers: Readers,
}

impl<'a> NewFile<'a> {
    pub(crate) fn new(file: PathBuf, content: &'a str, readers: Readers) -> Self {
        NewFile { file, content, readers }
    }

    fn mode(&self) -> u32 {
        match self.readers {
            Readers::Owner => 0o600,
            Readers::All => 0o644,
        }
    }
}

/// Creates all `files`, and their directories.
pub(crate) fn create(files: &[NewFile<'_>]) -> Result<(), TransportError> {
    for new in files {
        if new.file.exists() {
            return Err(TransportError::Exists { file: new.file.clone() });
        }
    }
    for new in files {
        write(new).map_err(|source| match source.kind() {
            io::ErrorKind::AlreadyExists => TransportError::Exists { file: new.file.clone() },
            _ => TransportError::Write { file: new.file.clone(), source },
        })?;
    }
    Ok(())
}

/// Writes a file in place of an earlier one, unless that has the same content. After a crash it has
/// the old content or the new one.
pub(crate) fn replace(new: &NewFile<'_>) -> Result<(), TransportError> {
    if fs::read_to_string(&new.file).is_ok_and(|old| old == new.content) {
        return Ok(());
    }
    let written = || {
        new.file.parent().map_or(Ok(()), fs::create_dir_all)?;
        text::replace(&new.file, new.mode(), &mut |file| file.write_all(new.content.as_bytes()))
    };
    written().map_err(|source| TransportError::Write { file: new.file.clone(), source })
}

/// Reads a file with a secret.
pub(crate) fn read(file: &Path) -> Result<String, TransportError> {
    text::read(file, text::SECRET_BYTES_MAX).map_err(|error| unreadable(file, error))
}

/// Reads certificates or a key.
pub(crate) fn read_pem(file: &Path) -> Result<String, TransportError> {
    text::pem::read(file).map_err(|error| unreadable(file, error))
}

fn unreadable(file: &Path, error: text::Error) -> TransportError {
    TransportError::Read { file: file.into(), source: error.cause.into() }
}

fn write(new: &NewFile<'_>) -> io::Result<()> {
    if let Some(directory) = new.file.parent() {
        fs::create_dir_all(directory)?;
    }
    let mut file =
        OpenOptions::new().write(true).create_new(true).mode(new.mode()).open(&new.file)?;
    file.write_all(new.content.as_bytes())?;
    file.sync_all()
}
