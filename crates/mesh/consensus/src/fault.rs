//! The first failure of an open log. After it, nothing more is written until the log is reopened.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use wire::gossip::LogFault;

/// From when on a pending sync is reported.
const SLOW: Duration = Duration::from_millis(2_500);
/// For how long it is still reported after it has returned. Disks that are all slow then report that
/// at the same time, whenever each began its sync.
const SLOW_MEMORY: Duration = Duration::from_secs(10);
/// From when on the log may be given up. By then, gossip has told whose syncs are slow too, and an
/// election still ends before the default leases do.
const HUNG: Duration = Duration::from_secs(5);

/// Whether `error` is for lack of space.
pub fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
}

/// The fault of one opened log. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fault {
    first: watch::Sender<Option<LogFault>>,
    syncs: Arc<Mutex<Syncs>>,
}

#[derive(Debug, Default)]
struct Syncs {
    pending_since: Option<Instant>,
    last_slow_end: Option<Instant>,
}

impl Fault {
    /// The fault, if there was one.
    pub(crate) fn get(&self) -> Option<LogFault> {
        *self.first.borrow()
    }

    /// Records `fault` unless there is one already, and returns the one that counts.
    pub(crate) fn set(&self, fault: LogFault) -> LogFault {
        self.first.send_if_modified(|first| first.is_none() && first.replace(fault).is_none());
        self.get().unwrap_or(fault)
    }

    /// Records a fault if `error` is for lack of space.
    pub(crate) fn note_if_full(&self, error: &io::Error) {
        if is_full(error) {
            self.set(LogFault::Full);
        }
    }

    /// Runs `sync`, and records how long it takes.
    pub(crate) async fn timed<T>(&self, sync: impl Future<Output = T>) -> T {
        let began = Instant::now();
        self.syncs.lock().pending_since = Some(began);
        let outcome = sync.await;
        let mut syncs = self.syncs.lock();
        syncs.pending_since = None;
        if began.elapsed() >= SLOW {
            syncs.last_slow_end = Some(Instant::now());
        }
        outcome
    }

    /// Whether a sync takes seconds, or just has.
    pub(crate) fn is_slow(&self) -> bool {
        let syncs = self.syncs.lock();
        syncs.pending_since.is_some_and(|it| it.elapsed() >= SLOW)
            || syncs.last_slow_end.is_some_and(|it| it.elapsed() < SLOW_MEMORY)
    }

    /// Whether a sync has been pending for so long that it may never return.
    pub(crate) fn hangs(&self) -> bool {
        self.syncs.lock().pending_since.is_some_and(|it| it.elapsed() >= HUNG)
    }

    /// Records that a sync has failed. If it was given up, its `error` counts instead.
    pub(crate) fn note_late(&self, error: &io::Error) {
        let fault = if is_full(error) { LogFault::Full } else { LogFault::Io };
        self.first.send_if_modified(|first| {
            *first == Some(LogFault::Hung) && first.replace(fault).is_some()
        });
    }

    /// Waits until the log is given up because it hangs.
    pub(crate) async fn given_up(&self) {
        drop(self.first.subscribe().wait_for(|it| *it == Some(LogFault::Hung)).await);
    }

    /// Waits for a fault.
    pub(crate) async fn wait(&self) {
        // Cannot fail, since `self` holds the sender.
        drop(self.first.subscribe().wait_for(Option::is_some).await);
    }
}
