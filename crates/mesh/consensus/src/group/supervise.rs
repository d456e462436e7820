//! Watches the log of a group: after a fault the node stops voting, and after a full or hanging disk
//! it reopens the log as soon as that can be written. It also reopens one whose file is mostly
//! unused, which shrinks it.
//!
//! Other I/O errors need an operator: the kernel may show data that it failed to write, so reading
//! the log again proves nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use model::Instance;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use wire::gossip::LogFault;

use super::session::Session;
use super::{Group, Options};
use crate::disk::identity::Claim;
use crate::disk::{self, Disk};
use crate::error::ConsensusError;
use crate::medium::Medium;
use crate::memory::Memory;

/// The pause between two attempts to reopen the log.
const RETRY: Duration = Duration::from_secs(2);
/// The free space needed to reopen it: enough to catch up, so that it does not fail again at once.
const PROBE_BYTES: u64 = 16 * 1024 * 1024;
/// The first pause before the log is checked for unused space, and the longest. That is mostly
/// found soon after an upgrade.
const CHECK_SPACE: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(3_600)];

impl Group {
    /// Why this node does not write its log now, if it does not.
    pub fn fault(&self) -> Option<LogFault> {
        let fault = &self.session().fault;
        fault.get().or(fault.is_slow().then_some(LogFault::Hung))
    }

    /// Stops voting and leading if a write has been pending for seconds, and the other voters can go
    /// on alone. `can_write` says which of them run and report no fault.
    pub fn give_up_if_hung(&self, can_write: impl Fn(Instance) -> bool) {
        let fault = &self.session().fault;
        if fault.get().is_some() || !fault.hangs() {
            return;
        }
        let voters = self.role().voters;
        let others = voters.iter().filter(|it| **it != self.me() && can_write(**it)).count();
        if !voters.contains(&self.me()) || 2 * others > voters.len() {
            fault.set(LogFault::Hung);
        }
    }

    /// Waits until the log is lost: the node needs a new id, and a restart finds that out.
    pub async fn lost(&self) {
        // Cannot fail, since the group holds the sender.
        drop(self.inner.is_lost.subscribe().wait_for(|is_lost| *is_lost).await);
    }

    /// Handles faults of the log. Returns after one that it cannot repair.
    pub async fn supervise(&self) {
        let mut pause = CHECK_SPACE[0];
        loop {
            let session = self.session();
            let mut fault = tokio::select! {
                biased;
                fault = failure(&session) => fault,
                () = unused_space(&session, &mut pause) => {
                    self.close(&session).await;
                    match self.reopen().await {
                        Ok(()) => continue,
                        Err(error) => tracing::warn!(%error, "the log is not open yet"),
                    }
                    session.fault.set(LogFault::Full)
                }
            };
            let directory = self.inner.options.directory.display();
            tracing::error!(%directory, "this node stops voting: {fault}");
            self.close(&session).await;
            // The write that hangs may still fail.
            while fault == LogFault::Hung && session.directory_in_use.strong_count() > 0 {
                tokio::time::sleep(RETRY).await;
            }
            fault = session.fault.set(fault);
            if matches!(fault, LogFault::Full | LogFault::Hung) {
                let Err(error) = self.reopen_when_free().await else {
                    tracing::warn!(%directory, "the disk works again: the log is written");
                    continue;
                };
                tracing::error!(%error, "the log does not open again");
                fault = LogFault::Lost;
            }
            self.inner.is_lost.send_replace(fault == LogFault::Lost);
            return;
        }
    }

    async fn close(&self, session: &Session) {
        session.stop().await;
        self.inner.journal.close();
        disk::released(&session.directory_in_use).await;
    }

    async fn reopen_when_free(&self) -> Result<(), ConsensusError> {
        loop {
            tokio::time::sleep(RETRY).await;
            let directory = self.inner.options.directory.clone();
            let probe = move || disk::full::probe(&directory, PROBE_BYTES);
            let probed = match &self.inner.memory {
                Some(memory) => Memory::open(memory).sync().await,
                None => Medium::from(&*self.inner.options.directory).blocking(probe).await,
            };
            if probed.is_err() {
                continue;
            }
            match self.reopen().await {
                Err(error) if !error.is_loss() => tracing::warn!(%error, "the log is not open yet"),
                opened => return opened,
            }
        }
    }

    async fn reopen(&self) -> Result<(), ConsensusError> {
        let inner = &self.inner;
        let options = Options { claim: Claim::Used, ..inner.options.clone() };
        let disk = match &inner.memory {
            Some(memory) => Disk::in_memory(&options.directory, memory),
            None => Disk::open(&options.directory).await?,
        };
        let (session, journal) = Session::begin(disk, &options, &inner.ports, &inner.roles).await?;
        let session = Arc::new(session);
        *inner.session.write() = session.clone();
        inner.journal.continue_with(&journal);
        session.raft.runtime_config().elect(!self.stands_aside());
        if inner.retired.load(Ordering::Acquire) {
            session.stop().await;
        }
        Ok(())
    }
}

/// Waits until the log of `session` fails, or openraft ends although nobody stopped it.
async fn failure(session: &Session) -> LogFault {
    let crashed = async {
        let mut metrics = session.raft.metrics();
        drop(metrics.wait_until(|now| now.running_state.is_err()).await);
        if metrics.borrow_watched().running_state == Err(Fatal::Stopped) {
            std::future::pending::<()>().await;
        }
        // openraft keeps only the text of an error; a sync finds its cause.
        if let Some(disk) = session.disk.upgrade() {
            drop(disk.durable().await);
        }
    };
    tokio::select! {
        biased;
        () = session.fault.wait() => {}
        () = crashed => {}
    }
    session.fault.set(LogFault::Io)
}

/// Waits until the log of `session` has much unused space. `pause` grows with every check.
async fn unused_space(session: &Session, pause: &mut Duration) {
    loop {
        tokio::time::sleep(*pause).await;
        *pause = model::duration::back_off(*pause, 1, CHECK_SPACE[1]);
        if let Some(disk) = session.disk.upgrade()
            && disk.has_unused_space().await
        {
            return;
        }
    }
}
