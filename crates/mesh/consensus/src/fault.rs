//! The first failure of an open log. After it, nothing more is written until the log is reopened.

use std::io;

use tokio::sync::watch;
use wire::gossip::LogFault;

/// Whether `error` is for lack of space.
pub fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
}

/// The fault of one opened log. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fault(watch::Sender<Option<LogFault>>);

impl Fault {
    /// The fault, if there was one.
    pub(crate) fn get(&self) -> Option<LogFault> {
        *self.0.borrow()
    }

    /// Records `fault` unless there is one already, and returns the one that counts.
    pub(crate) fn set(&self, fault: LogFault) -> LogFault {
        self.0.send_if_modified(|first| first.is_none() && first.replace(fault).is_none());
        self.get().unwrap_or(fault)
    }

    /// Records a fault if `error` is for lack of space.
    pub(crate) fn note_if_full(&self, error: &io::Error) {
        if is_full(error) {
            self.set(LogFault::Full);
        }
    }

    /// Waits for a fault.
    pub(crate) async fn wait(&self) {
        // Cannot fail, since `self` holds the sender.
        drop(self.0.subscribe().wait_for(Option::is_some).await);
    }
}
