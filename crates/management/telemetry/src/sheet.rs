//! The access log of one distribution: a file for each hour, or more if they grow large.
//!
//! A file is open only while lines are written, once a second, so that a thousand distributions
//! need neither a thousand descriptors nor their buffers.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use model::Logging;

use crate::format;

/// URLs may have tokens, so other accounts read no log.
pub(crate) const MODE: u32 = 0o640;

/// Bytes of a file before the next one begins.
const BYTES_MAX: u64 = 64 * 1024 * 1024;

/// A file, and the lines that are not in it yet.
pub(crate) struct Sheet {
    logging: Logging,
    /// The file. Without one, lines go to the standard output.
    path: Option<PathBuf>,
    hour: u64,
    bytes: u64,
    lines: Vec<u8>,
    count: u64,
}

impl Sheet {
    /// A file whose first line is about a request that ended then.
    pub(crate) fn new(logging: Logging, path: Option<PathBuf>, ended: Duration) -> Sheet {
        Sheet { logging, path, hour: hour(ended), bytes: 0, lines: Vec::new(), count: 0 }
    }

    /// Whether a line about a request that ended then belongs into the next file. Lines that come
    /// late do not go back to an earlier one.
    pub(crate) fn is_over(&self, ended: Duration) -> bool {
        hour(ended) > self.hour || self.bytes >= BYTES_MAX
    }

    /// Whether the log is kept like this.
    pub(crate) fn is_kept(&self, logging: &Logging) -> bool {
        self.logging == *logging
    }

    /// Adds `text` with `count` lines.
    pub(crate) fn add(&mut self, text: &[u8], count: u64) {
        self.lines.extend_from_slice(text);
        self.count += count;
    }

    /// Writes the lines. If that fails they are lost, and their number is returned.
    pub(crate) fn flush(&mut self) -> Result<(), (u64, io::Error)> {
        let (lines, count) = (std::mem::take(&mut self.lines), std::mem::take(&mut self.count));
        let written = match &self.path {
            _ if lines.is_empty() => Ok(()),
            Some(path) => append(path, &format::head(self.logging.format), &lines)
                .map(|bytes| self.bytes = bytes),
            None => io::stdout().lock().write_all(&lines),
        };
        written.map_err(|error| (count, error))
    }

    /// The file, which is complete once its lines are written.
    pub(crate) fn close(self) -> Option<PathBuf> {
        self.path
    }
}

/// Adds `lines` to a file, which begins with `head`, and returns its length.
fn append(path: &Path, head: &[u8], lines: &[u8]) -> io::Result<u64> {
    let mut file = open(path)?;
    let before = file.metadata()?.len();
    let head = if before == 0 { head } else { &[] };
    if let Err(error) = file.write_all(head).and_then(|()| file.write_all(lines)) {
        // Half a line would be read as a whole one.
        file.set_len(before)?;
        return Err(error);
    }
    Ok(before + (head.len() + lines.len()) as u64)
}

fn open(path: &Path) -> io::Result<File> {
    let open = || File::options().create(true).append(true).mode(MODE).open(path);
    match (open(), path.parent()) {
        (Err(error), Some(parent)) if error.kind() == io::ErrorKind::NotFound => {
            fs::create_dir_all(parent)?;
            open()
        }
        (opened, _) => opened,
    }
}

pub(crate) fn hour(time: Duration) -> u64 {
    time.as_secs() / 3_600
}
