//! Fails a test whose node has panicked. A panic mostly ends one task, so the test may well get
//! the answers that it expects.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};

use tokio::process::Child;

/// The first line of a node's `log` that reports a panic.
pub fn first_panic(log: &str) -> Option<&str> {
    log.lines().find(|line| line.contains("panicked at "))
}

/// Panics when it is dropped, if a node's log reports a panic.
pub struct PanicCheck {
    path: PathBuf,
    /// Open, since the directory may be removed first.
    log: File,
}

/// A node's process with such a check.
pub struct CheckedChild {
    child: Child,
    _check: PanicCheck,
}

impl PanicCheck {
    /// A check of the log at `path`, which must exist.
    pub fn of(path: &Path) -> io::Result<PanicCheck> {
        Ok(PanicCheck { path: path.to_owned(), log: File::open(path)? })
    }
}

impl Drop for PanicCheck {
    fn drop(&mut self) {
        // A second panic would abort all tests of the program.
        if std::thread::panicking() {
            return;
        }
        let mut log = Vec::new();
        let read = self.log.rewind().and_then(|()| self.log.read_to_end(&mut log));
        read.expect("an open log can be read");
        if let Some(line) = first_panic(&String::from_utf8_lossy(&log)) {
            panic!("a node has panicked, says {}:\n{line}", self.path.display());
        }
    }
}

impl CheckedChild {
    /// `child`, whose standard error goes to `log`.
    pub fn new(child: Child, log: &Path) -> io::Result<CheckedChild> {
        Ok(CheckedChild { child, _check: PanicCheck::of(log)? })
    }
}

impl Deref for CheckedChild {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.child
    }
}

impl DerefMut for CheckedChild {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.child
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_panic_fails_the_check_even_if_the_log_was_removed() {
        for (line, fails) in [("INFO GET /panicked", false), ("ERROR panicked at a.rs:1:1", true)] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let check = PanicCheck::of(file.path()).unwrap();
            std::fs::write(&file, format!("INFO node started\n{line}\n")).unwrap();
            drop(file);
            assert_eq!(std::panic::catch_unwind(|| drop(check)).is_err(), fails, "{line}");
        }
    }
}
