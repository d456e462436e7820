//! A wall clock for nodes that a test can advance, by libfaketime. Their leases and timeouts use
//! monotonic clocks, which stay as they are.

use std::env::consts::ARCH;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use anyhow::Result;
use tempfile::TempDir;

/// The clock of all nodes that are started with its [`environment`](WallClock::environment).
pub(super) struct WallClock {
    library: String,
    directory: TempDir,
    offset_seconds: u64,
}

impl WallClock {
    /// A clock that shows the real time. `None` if the test must be skipped.
    pub(super) fn new() -> Result<Option<WallClock>> {
        let library = format!("/usr/lib/{ARCH}-linux-gnu/faketime/libfaketimeMT.so.1");
        if !Path::new(&library).exists() {
            crate::skip::missing("libfaketime");
            return Ok(None);
        }
        let clock = WallClock { library, directory: tempfile::tempdir()?, offset_seconds: 0 };
        clock.write()?;
        Ok(Some(clock))
    }

    pub(super) fn environment(&self) -> Vec<(String, String)> {
        let variables = [
            ("LD_PRELOAD", &*self.library),
            ("FAKETIME_TIMESTAMP_FILE", &self.file().display().to_string()),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            // Otherwise the timed waits of jemalloc's threads return at once, and they spin.
            ("FAKETIME_FORCE_MONOTONIC_FIX", "0"),
        ];
        variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
    }

    pub(super) fn advance_to_next_minute(&mut self) -> Result<()> {
        let now = UNIX_EPOCH.elapsed()?.as_secs() + self.offset_seconds;
        self.advance(60 - now % 60)
    }

    pub(super) fn advance(&mut self, seconds: u64) -> Result<()> {
        self.offset_seconds += seconds;
        self.write()
    }

    /// Replaces the file atomically, since nodes read it whenever they read the clock.
    fn write(&self) -> Result<()> {
        let new = self.directory.path().join("new");
        fs::write(&new, format!("+{}\n", self.offset_seconds))?;
        Ok(fs::rename(new, self.file())?)
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join("offset")
    }
}
