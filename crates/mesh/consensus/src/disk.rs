//! The data directory: one sled database, locked for one process, and made durable by our own
//! fdatasync.
//!
//! sled's `flush` ends in `sync_file_range`, which syncs neither metadata nor the drive's cache, so
//! a power failure could lose a vote. Here, everything that must be durable waits for `flush` and
//! then for `fdatasync` of the log file. All requests that arrive during a sync share the next one.
//!
//! After a failed sync, nothing is reported as durable any more: the kernel may have dropped the
//! dirty pages, so a later success proves nothing. A database that does not open is never deleted
//! or repaired.

pub(crate) mod full;
pub(crate) mod identity;
mod rewrite;

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::{Duration, UNIX_EPOCH};

use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use wire::gossip::LogFault;

use crate::directory::sync_directory;
use crate::error::{ConsensusError, is_damage};
use crate::mark::Mark;
use crate::medium::Medium;
use crate::memory::MemoryDisk;
use crate::tree::Tree;

/// The directory of the database.
const HOME: &str = "sled";
/// sled's page cache; its own default is 1 GB.
const CACHE_BYTES: u64 = 32 * 1024 * 1024;
/// Callers that may wait for one sync: every proposal in flight, the vote, the journal, and a
/// reserve.
const SYNC_WAITERS_MAX: usize = 4_096;
/// How long the last task may take to close the directory.
const RELEASE: Duration = Duration::from_secs(1);

/// Called once with the result: whether everything written before the request is durable.
type Report = Box<dyn FnOnce(io::Result<()>) + Send>;

/// An open data directory.
pub(crate) struct Disk {
    medium: Medium,
    /// Single values: the vote, and the last committed and purged positions. sled's default tree.
    pub(crate) facts: Tree,
    /// The Raft log.
    pub(crate) entries: Tree,
    /// The log entries of a node that is not in the Raft group.
    pub(crate) journal: Tree,
    syncs: mpsc::Sender<Report>,
    files: Arc<Files>,
}

/// The open files, closed when the last user of the directory is dropped.
pub(crate) struct Files {
    /// None for a disk in memory.
    open: Option<Open>,
    mark: Mark,
    #[cfg(test)]
    broken: std::sync::atomic::AtomicBool,
    #[cfg(test)]
    syncs: std::sync::atomic::AtomicUsize,
    // Dropped last: once it is gone, the lock is released and the directory can be opened again.
    occupied: Arc<()>,
}

struct Open {
    db: sled::Db,
    log: File,
    is_new: bool,
    _lock: File,
}

impl Disk {
    /// Opens a disk in memory, and takes it away from its previous user. `name` stands for the
    /// directory in messages.
    pub(crate) fn in_memory(name: &Path, memory: &MemoryDisk) -> Arc<Disk> {
        let medium = Medium::memory(name, memory);
        let tree = |name| match &medium {
            Medium::Memory(_, memory) => Tree::Memory(memory.clone(), name),
            Medium::Directory(..) => unreachable!("it was just made of memory"),
        };
        let trees = [tree("facts"), tree("log"), tree("journal")];
        Disk::serve(medium, trees, None, Mark::none())
    }

    fn serve(
        medium: Medium,
        [facts, entries, journal]: [Tree; 3],
        open: Option<Open>,
        mark: Mark,
    ) -> Arc<Disk> {
        let files = Files {
            open,
            mark,
            #[cfg(test)]
            broken: false.into(),
            #[cfg(test)]
            syncs: 0.into(),
            occupied: Arc::default(),
        };
        let (syncs, requests) = mpsc::channel(SYNC_WAITERS_MAX);
        let files = Arc::new(files);
        tokio::spawn(keep_durable(medium.clone(), files.clone(), requests));
        Arc::new(Disk { medium, facts, entries, journal, syncs, files })
    }

    /// Opens or creates `directory` for this process alone.
    pub(crate) async fn open(directory: &Path) -> Result<Arc<Disk>, ConsensusError> {
        let wanted = directory.to_owned();
        let opened = tokio::task::spawn_blocking(move || open(wanted)).await;
        // sled panics on some damage instead of returning an error.
        opened.unwrap_or_else(|panic| {
            let source = io::Error::new(io::ErrorKind::InvalidData, panic);
            Err(ConsensusError::Damaged { directory: directory.to_owned(), source })
        })
    }

    /// Where the data is stored, for messages and for the files besides the database.
    pub(crate) fn medium(&self) -> &Medium {
        &self.medium
    }

    /// Calls `report` once everything written so far is durable, or cannot become durable.
    pub(crate) async fn report_durable(
        &self,
        report: impl FnOnce(io::Result<()>) + Send + 'static,
    ) {
        if let Err(refused) = self.syncs.send(Box::new(report)).await {
            (refused.0)(Err(gone()));
        }
    }

    /// Returns once everything written so far is durable.
    pub(crate) async fn durable(&self) -> io::Result<()> {
        let (told, answer) = oneshot::channel();
        self.report_durable(|outcome| {
            // A caller that gave up does not need the answer.
            let _ = told.send(outcome);
        })
        .await;
        answer.await.unwrap_or_else(|_| Err(gone()))
    }

    /// The record of what the log must still contain when it is opened again.
    pub(crate) fn mark(&self) -> &Mark {
        &self.files.mark
    }

    /// When the database file was created, since 1970, if the file system records that.
    pub(crate) fn created(&self) -> Option<Duration> {
        created(&self.files.open.as_ref()?.log)
    }

    /// Whether the database was created just now, whatever files lie beside it.
    pub(crate) fn is_new(&self) -> bool {
        self.files.open.as_ref().is_some_and(|open| open.is_new)
    }

    /// Whether opening the directory again would give much space back.
    pub(crate) async fn has_unused_space(&self) -> bool {
        let Some(db) = self.files.open.as_ref().map(|open| open.db.clone()) else { return false };
        self.medium.blocking(move || rewrite::is_due(&db)).await.unwrap_or(false)
    }

    /// Lets a caller observe when the directory is closed.
    pub(crate) fn occupancy(&self) -> Weak<()> {
        Arc::downgrade(&self.files.occupied)
    }

    /// Makes every later sync fail as on a full disk.
    #[cfg(test)]
    pub(crate) fn break_now(&self) {
        self.files.broken.store(true, std::sync::atomic::Ordering::Release);
    }
}

/// Waits until the last task has closed a directory, but no longer than [`RELEASE`].
pub(crate) async fn released(in_use: &Weak<()>) {
    let released = async {
        while in_use.strong_count() > 0 {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    if timeout(RELEASE, released).await.is_err() {
        tracing::debug!("the data directory is still in use after its last user should be gone");
    }
}

impl Files {
    fn sync(&self) -> io::Result<()> {
        #[cfg(test)]
        if self.broken.load(std::sync::atomic::Ordering::Acquire) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        #[cfg(test)]
        self.syncs.fetch_add(1, std::sync::atomic::Ordering::AcqRel);
        self.mark.claim_after(|| {
            let Some(open) = &self.open else { return Ok(()) };
            open.db.flush()?;
            open.log.sync_data()
        })
    }
}

fn open(directory: PathBuf) -> Result<Arc<Disk>, ConsensusError> {
    let unusable = |source| ConsensusError::Directory { directory: directory.clone(), source };
    // The log has the mesh's secret.
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory).map_err(unusable)?;
    let lock = lock(&directory)?;
    let (home, met) = (directory.join(HOME), |source| ConsensusError::met(&directory, source));
    rewrite::recover(&directory).map_err(unusable)?;
    let mut db = open_database(&home).map_err(|error| refused(&directory, error))?;
    let is_new = !db.was_recovered();
    if rewrite::is_due(&db).unwrap_or(false) {
        db = rewrite::run(&directory, db).map_err(met)?;
    }
    let mark = Mark::open(&directory).map_err(met)?;
    let log = settle(&directory, &home, &db).map_err(met)?;
    let tree = |name| db.open_tree(name).map_err(|error| refused(&directory, error));
    let trees = [(*db).clone(), tree("log")?, tree("journal")?].map(Tree::Sled);
    let open = Open { db, log, is_new, _lock: lock };
    Ok(Disk::serve(directory.as_path().into(), trees, Some(open), mark))
}

/// sled's own threads can hold its file for a moment after the last user is gone. The directory's lock
/// keeps other processes out.
#[expect(clippy::disallowed_methods, reason = "it runs on a thread that may block")]
fn open_database(home: &Path) -> sled::Result<sled::Db> {
    const ATTEMPTS: u32 = 50;
    for _ in 1..ATTEMPTS {
        match config(home).open() {
            Err(sled::Error::Io(error)) if error.to_string().contains("could not acquire lock") => {
                std::thread::sleep(RELEASE / ATTEMPTS);
            }
            opened => return opened,
        }
    }
    config(home).open()
}

/// Locks `directory` for this process, until the file is closed.
fn lock(directory: &Path) -> Result<File, ConsensusError> {
    let unusable = |source| ConsensusError::Directory { directory: directory.to_owned(), source };
    let mut writable = File::options();
    writable.create(true).truncate(false).write(true);
    let lock = writable.open(directory.join("lock")).map_err(unusable)?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(ConsensusError::InUse { directory: directory.into() }),
        Err(TryLockError::Error(source)) => Err(unusable(source)),
    }
}

fn config(home: &Path) -> sled::Config {
    let config = sled::Config::new().path(home).cache_capacity(CACHE_BYTES);
    config.flush_every_ms(None).mode(sled::Mode::LowSpace)
}

/// When `file` was created, since 1970, if the file system records that.
fn created(file: &File) -> Option<Duration> {
    file.metadata().ok()?.created().ok()?.duration_since(UNIX_EPOCH).ok()
}

/// Syncs the files and directories of a new database, so that they survive a crash, and opens our
/// own handle of its log file.
fn settle(directory: &Path, home: &Path, db: &sled::Db) -> io::Result<File> {
    db.flush()?;
    let log = File::options().read(true).write(true).open(home.join("db"))?;
    log.sync_all()?;
    File::open(home.join("conf"))?.sync_all()?;
    for parent in [home, directory, directory.parent().unwrap_or(directory)] {
        match parent.as_os_str().is_empty() {
            true => sync_directory(Path::new("."))?,
            false => sync_directory(parent)?,
        }
    }
    Ok(log)
}

fn refused(directory: &Path, error: sled::Error) -> ConsensusError {
    let directory = directory.to_owned();
    match error {
        sled::Error::Io(source) if is_damage(&source) => {
            ConsensusError::Damaged { directory, source }
        }
        sled::Error::Io(source) => ConsensusError::Directory { directory, source },
        other => {
            let source = io::Error::new(io::ErrorKind::InvalidData, other);
            ConsensusError::Damaged { directory, source }
        }
    }
}

/// Runs one sync at a time for all requests that arrived before it. Ends with the last [`Disk`].
async fn keep_durable(medium: Medium, files: Arc<Files>, mut requests: mpsc::Receiver<Report>) {
    let fault = medium.fault();
    let sync = async || match &medium {
        Medium::Directory(..) => {
            let (files, fault) = (files.clone(), fault.clone());
            medium.blocking(move || files.sync().inspect_err(|error| fault.note_late(error))).await
        }
        Medium::Memory(_, memory) => memory.sync().await,
    };
    let mut failure: Option<(io::ErrorKind, String)> = None;
    while let Some(first) = requests.recv().await {
        let mut waiting = vec![first];
        while let Ok(next) = requests.try_recv() {
            waiting.push(next);
        }
        if failure.is_none() {
            // A sync that was given up keeps the directory locked until it returns.
            let outcome = tokio::select! {
                biased;
                outcome = fault.timed(sync()) => outcome,
                () = fault.given_up() => Err(io::ErrorKind::TimedOut.into()),
            };
            failure = outcome.err().map(|error| (error.kind(), error.to_string()));
            if let Some((_, reason)) = &failure {
                tracing::error!(reason, "the log could not be written");
                fault.set(LogFault::Io);
            }
        }
        for report in waiting {
            report(match &failure {
                None => Ok(()),
                Some((kind, reason)) => Err(io::Error::new(*kind, reason.clone())),
            });
        }
    }
}

fn gone() -> io::Error {
    io::Error::other("the data directory is closed")
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::*;

    #[tokio::test]
    async fn a_directory_serves_one_process_and_is_free_again_after_it() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let refusal = Disk::open(home.path()).await.err().unwrap();
        let text = refusal.to_string();
        assert!(matches!(refusal, ConsensusError::InUse { .. }), "{text}");
        assert!(text.contains("another shoal process") && text.contains("--data-dir"), "{text}");
        let occupancy = disk.occupancy();
        drop(disk);
        while occupancy.strong_count() > 0 {
            tokio::task::yield_now().await;
        }
        assert!(Disk::open(home.path()).await.is_ok());
    }

    #[tokio::test]
    async fn a_directory_that_cannot_be_written_is_named() {
        let home = tempfile::tempdir().unwrap();
        let taken = home.path().join("file");
        fs::write(&taken, "not a directory").unwrap();
        let refusal = Disk::open(&taken.join("data")).await.err().unwrap();
        assert!(matches!(refusal, ConsensusError::Directory { .. }), "{refusal}");
        assert!(refusal.to_string().contains("file/data") && refusal.source().is_some());
    }

    #[tokio::test]
    async fn a_database_that_does_not_open_is_named_and_left_alone() {
        let home = tempfile::tempdir().unwrap();
        let sled = home.path().join("sled");
        fs::create_dir(&sled).unwrap();
        fs::write(sled.join("conf"), "this is no configuration at all").unwrap();
        let refusal = Disk::open(home.path()).await.err().unwrap();
        assert!(matches!(refusal, ConsensusError::Damaged { .. }), "{refusal:?}");
        assert!(refusal.is_loss() && refusal.to_string().contains("is damaged"), "{refusal}");
        assert!(fs::read_to_string(sled.join("conf")).unwrap().contains("at all"));
    }

    #[tokio::test]
    async fn concurrent_requests_share_a_sync() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        let answers = futures_util::future::join_all((0..64).map(|_| disk.durable())).await;
        assert!(answers.iter().all(Result::is_ok));
        let syncs = disk.files.syncs.load(std::sync::atomic::Ordering::Acquire);
        assert!(syncs <= 2, "{syncs} syncs for 64 requests");
    }

    #[tokio::test]
    async fn after_a_failed_sync_nothing_is_reported_as_durable() {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::open(home.path()).await.unwrap();
        disk.facts.insert(b"a", b"1").unwrap();
        disk.durable().await.unwrap();
        disk.break_now();
        assert_eq!(disk.durable().await.unwrap_err().kind(), io::ErrorKind::StorageFull);
        disk.files.broken.store(false, std::sync::atomic::Ordering::Release);
        assert_eq!(disk.durable().await.unwrap_err().kind(), io::ErrorKind::StorageFull);
    }
}
