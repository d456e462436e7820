//! The thread that writes to a disk, and opens it again when it works again.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError};
use std::thread::park_timeout;
use std::time::Duration;

use model::DistributionName;
use ports::Ownership;
use tokio::sync::oneshot;
use wire::caches::Urls;

use crate::disk::content::{distribution_of, has_url};
use crate::disk::device::CacheFile;
use crate::disk::log::{Evictions, Log};
use crate::disk::record::{BodySums, Record};
use crate::disk::volume::InMemory;
use crate::disk::{Condition, DiskOptions, REST, Shared};

/// The pause after a write. What is offered meanwhile wakes no thread, and is written together.
const PAUSE: Duration = Duration::from_millis(10);
/// It ends early when so many bytes wait.
pub(super) const PAUSE_BYTES_MAX: u64 = 256 * 1024;
/// The emptied segments whose ages are averaged.
const AGE_WINDOW: f32 = 4.0;

/// Work for the thread that writes.
pub(super) enum Work {
    Write(Box<Offer>),
    /// Overwrites all that it has of the URL with these marks.
    Erase(Arc<Erasure>, oneshot::Sender<io::Result<u64>>),
    /// The shares have changed.
    SetShares,
}

/// The URLs to erase.
#[derive(Default)]
pub(crate) struct Erasure {
    pub(crate) urls: Vec<Urls>,
    /// The marks of their records.
    pub(crate) own: BTreeSet<u64>,
    /// The marks of records with several URLs, which may be derived from them.
    pub(crate) derived: BTreeSet<u64>,
}

/// An entry to write. The thread that offers it has encoded and hashed it.
pub(super) struct Offer {
    pub(super) record: Record,
    pub(super) sums: BodySums,
    pub(super) site: Option<DistributionName>,
    /// The memory that it takes.
    pub(super) bytes: u64,
    pub(super) ownership: Ownership,
    pub(super) occasion: Occasion,
}

/// Why an entry is offered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// It was fetched, and replaces what the disk has.
    Fetch,
    /// It was requested again, perhaps while its first offer still waited.
    Hit,
}

impl Shared {
    /// The work of the thread that writes.
    pub(super) fn write_until_closed(&self, offers: &Receiver<Work>, in_memory: &InMemory) {
        loop {
            let end = self.write_while_it_works(offers, in_memory);
            self.volume.store(None);
            match end {
                Ok(()) => return,
                Err(error) => self.rest(error.to_string()),
            }
            *self.failed_at.lock() = Some(self.context.host.now());
            loop {
                match offers.recv_timeout(REST) {
                    Ok(work) => self.refuse(work),
                    Err(RecvTimeoutError::Timeout) => break,
                    Err(RecvTimeoutError::Disconnected) => return,
                }
                if !self.rests() {
                    break;
                }
            }
        }
    }

    fn write_while_it_works(&self, work: &Receiver<Work>, memory: &InMemory) -> io::Result<()> {
        let DiskOptions { directory, bytes } = &self.options;
        let file = CacheFile::open(directory, *bytes)?;
        let (mut log, mut recall) = Log::open(file, rand::random(), memory.clone())?;
        self.volume.store(Some(log.volume().clone()));
        self.change_to(Condition::Loading);
        while log.recall(&mut recall)? {}
        log.set_shares(&self.shares.load(), Box::new(distribution_of))?;
        self.change_to(Condition::Ready);
        loop {
            let work = match work.try_recv() {
                Ok(work) => work,
                Err(TryRecvError::Empty) => {
                    log.flush()?;
                    if log.assign_next()? {
                        continue;
                    }
                    park_timeout(PAUSE);
                    match work.recv_timeout(REST) {
                        Ok(work) => work,
                        Err(RecvTimeoutError::Timeout) => {
                            self.wake();
                            continue;
                        }
                        Err(RecvTimeoutError::Disconnected) => return Ok(()),
                    }
                }
                Err(TryRecvError::Disconnected) => return log.flush(),
            };
            self.wake();
            match work {
                Work::Write(offer) => {
                    self.queued_bytes.fetch_sub(offer.bytes, Relaxed);
                    self.write(&mut log, &offer)?;
                }
                Work::SetShares => {
                    log.set_shares(&self.shares.load(), Box::new(distribution_of))?
                }
                Work::Erase(erasure, answer) => {
                    let Erasure { urls, own, derived } = &*erasure;
                    let is_input = |record| {
                        self.context
                            .read(record)
                            .is_none_or(|it| urls.iter().any(|url| has_url(&it, url)))
                    };
                    let mut erase =
                        || Ok(log.erase(own, None)? + log.erase(derived, Some(&is_input))?);
                    // Nobody may be waiting any more.
                    drop(answer.send(erase()));
                }
            }
        }
    }

    fn write(&self, log: &mut Log<CacheFile>, offer: &Offer) -> io::Result<()> {
        if offer.occasion == Occasion::Hit && log.has(&offer.record.key) {
            return Ok(());
        }
        let site = offer.site.as_ref().and_then(|name| log.site(name));
        if !log.append_summed(&offer.record, &offer.sums, site, offer.ownership)? {
            self.dropped.fetch_add(1, Relaxed);
        }
        self.written_bytes.fetch_add(log.take_appended_bytes(), Relaxed);
        let Evictions { prints, samples } = log.take_evictions();
        for (print, _) in prints.into_iter().filter(|(_, it)| log.volume().accepts(*it)) {
            self.admission.lock().note_eviction(print);
        }
        for (ownership, sample) in samples.into_iter().enumerate() {
            if let Some(age) = sample.and_then(|record| self.context.age_of(&record)) {
                self.eviction_ages.lock()[ownership].add(age, AGE_WINDOW);
            }
        }
        Ok(())
    }

    /// Uses a disk again that was slow for a moment.
    fn wake(&self) {
        if !self.rests() {
            self.change_to(Condition::Ready);
        }
    }

    fn refuse(&self, work: Work) {
        match work {
            Work::Write(offer) => {
                self.queued_bytes.fetch_sub(offer.bytes, Relaxed);
                self.dropped.fetch_add(1, Relaxed);
            }
            // They are read when the disk is opened again.
            Work::SetShares => {}
            Work::Erase(.., answer) => {
                drop(answer.send(Err(io::Error::other("the disk does not work"))));
            }
        }
    }
}
