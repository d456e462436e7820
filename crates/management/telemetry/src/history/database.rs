//! One SQLite file: opened when it is needed, kept within its size, and replaced if it is damaged.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use rusqlite::{Connection, ErrorCode};

/// Its `user_version`. Another schema needs another number, and a migration.
const FORMAT: u32 = 1;
/// Left to the Raft log, which is on the same volume.
const FREE_BYTES_MIN: u64 = 64 << 20;
const PAGE_BYTES: u64 = 8_192;
/// Rows that one transaction deletes or shortens. All pages that it touches pass through the WAL, and
/// these are a few MiB.
const BATCH_ROWS: usize = 250;
/// A power cut may lose the last transactions, but damages nothing. Deleted rows are overwritten.
const SETTINGS: &str =
    "PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
    PRAGMA journal_size_limit = 0; PRAGMA wal_autocheckpoint = 128; PRAGMA secure_delete = ON;
    PRAGMA temp_store = MEMORY";

/// Why a history cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The volume is nearly full.
    #[error("less than 64 MiB are free for {0}: free some space")]
    Full(PathBuf),
    /// A damaged file has been moved to this path, and a new one begun.
    #[error("a damaged file was replaced: delete {0} to dismiss this")]
    Damaged(PathBuf),
    /// A later version has written the file.
    #[error("{0} is from a later version of Shoal: upgrade, or move it away")]
    Newer(PathBuf),
    /// Anything else.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
}

pub(super) struct Database {
    path: PathBuf,
    schema: &'static str,
    bytes_max: u64,
    connection: Option<Connection>,
}

impl Database {
    pub(super) fn new(path: PathBuf, schema: &'static str, bytes_max: u64) -> Database {
        Database { path, schema, bytes_max, connection: None }
    }

    /// Runs `work` in a transaction.
    pub(super) fn transact<T>(
        &mut self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Result<T, HistoryError> {
        // Somebody may have deleted the file.
        let open = self.connection.take().filter(|_| self.path.exists());
        let mut connection = open.map_or_else(|| self.open(), Ok)?;
        let result = connection.transaction().and_then(|transaction| {
            let value = work(&transaction)?;
            transaction.commit().map(|()| value)
        });
        self.connection = result.is_ok().then_some(connection);
        result.map_err(|error| self.fail(error))
    }

    /// Adds rows, and then deletes those that `evicted` selects, until all fit.
    pub(super) fn grow<K>(
        &mut self,
        add: impl FnOnce(&Connection) -> rusqlite::Result<()>,
        evicted: impl Fn(&Connection) -> rusqlite::Result<Vec<K>>,
        delete: fn(&Connection, &K) -> rusqlite::Result<usize>,
    ) -> Result<(), HistoryError> {
        let volume = self.path.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
        if volume.is_some_and(|it| it.f_blocks > 0 && it.f_bavail * it.f_frsize < FREE_BYTES_MIN) {
            return Err(HistoryError::Full(self.path.clone()));
        }
        self.transact(add)?;
        let pages_max = self.bytes_max / PAGE_BYTES;
        let beyond_limit = |db: &Connection| match u64::from(pragma(db, "page_count")?) > pages_max
        {
            true => evicted(db),
            false => Ok(Vec::new()),
        };
        // The rows are added, so the caller must not try them again. The next flush reports what lasts.
        while self.in_batches(beyond_limit, delete).is_ok_and(|deleted| deleted > 0) {}
        Ok(())
    }

    /// Calls `change` for the rows that `select` returns, in small transactions, between which SQLite
    /// reuses the WAL. Nothing of them stays there. Returns their number.
    pub(super) fn in_batches<K>(
        &mut self,
        select: impl FnOnce(&Connection) -> rusqlite::Result<Vec<K>>,
        change: fn(&Connection, &K) -> rusqlite::Result<usize>,
    ) -> Result<usize, HistoryError> {
        let keys = self.transact(select)?;
        for batch in keys.chunks(BATCH_ROWS) {
            self.transact(|db| batch.iter().try_for_each(|key| change(db, key).map(drop)))?;
        }
        if let Some(db) = self.connection.as_ref().filter(|_| !keys.is_empty()) {
            // If it fails, the next write does too.
            let _ = db.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)");
        }
        Ok(keys.len())
    }

    /// Fails as long as a damaged file is there.
    pub(super) fn check(&self) -> Result<(), HistoryError> {
        if self.damaged().exists() { Err(HistoryError::Damaged(self.damaged())) } else { Ok(()) }
    }

    fn open(&self) -> Result<Connection, HistoryError> {
        let directory = self.path.parent().unwrap_or(Path::new("."));
        let made = DirBuilder::new().recursive(true).mode(0o700).create(directory);
        made.map_err(|error| HistoryError::Io(directory.into(), error))?;
        let open = || {
            let db = Connection::open(&self.path)?;
            db.execute_batch(&format!("PRAGMA page_size = {PAGE_BYTES}; {SETTINGS}"))?;
            let format = pragma(&db, "user_version")?;
            if format == 0 {
                db.execute_batch(&format!(
                    "BEGIN; {}; PRAGMA user_version = {FORMAT}; COMMIT",
                    self.schema
                ))?;
            }
            Ok((format <= FORMAT).then_some(db))
        };
        open()
            .map_err(|error| self.fail(error))?
            .ok_or_else(|| HistoryError::Newer(self.path.clone()))
    }

    fn fail(&self, error: rusqlite::Error) -> HistoryError {
        let is_damaged = matches!(
            error.sqlite_error_code(),
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase)
        );
        match is_damaged && fs::rename(&self.path, self.damaged()).is_ok() {
            true => HistoryError::Damaged(self.damaged()),
            false => HistoryError::Io(self.path.clone(), io::Error::other(error)),
        }
    }

    fn damaged(&self) -> PathBuf {
        self.path.with_extension("damaged")
    }
}

fn pragma(db: &Connection, name: &str) -> rusqlite::Result<u32> {
    db.pragma_query_value(None, name, |row| row.get(0))
}
