//! The buffer of a fill: a response that is arriving, read by all requests that wait for it.
//!
//! The writer outlives the viewer who started it. While a body may still be
//! stored, all of it is collected, and late readers start at the first byte. Once it is stored,
//! readers continue with the stored copy. If it will not be stored (too large, uncacheable), the
//! fill only holds a bounded window: no more readers can join, and the writer waits for the slowest
//! one. Such a fill is aborted when it has no readers.

pub(crate) mod blocks;
mod content;
mod driver;
mod passing;
pub(crate) mod reader;
pub(crate) mod writer;
pub(crate) mod server_error;
pub(crate) mod cutter;
pub(crate) mod download;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::task::Waker;

use caching::Storability;
use model::object::Head;
use model::transit::Reservation;
use model::{CacheKey, LogPosition, Moment, RequestHeaders, Tags};
use parking_lot::{Mutex, MutexGuard};
use ports::BodyError;
use ports::account::Source;
use ports::entry::proof::Proof;
use wire::exchange::Failure;

use crate::buffer::content::Content;
use crate::buffer::download::Download;
use crate::buffer::passing::Cursor;
use crate::buffer::server_error::ServerError;
use crate::cache_request::CacheBypass;
use crate::manifest::Manifest;

/// What is known of a response once its head has arrived.
#[derive(Clone, Debug)]
pub(crate) struct FillHead {
    pub(crate) head: Head,
    /// The tags that the origin gave it.
    pub(crate) tags: Tags,
    /// Which caches the request to the origin bypassed, if this node sent it.
    pub(crate) bypass: CacheBypass,
    pub(crate) body_bytes: Option<u64>,
    /// The `Cache-Status` members of the tiers above.
    pub(crate) trail: String,
    pub(crate) source: Source,
    /// Who else may read it.
    pub(crate) sharing: Sharing,
    /// Whether it is going to be stored, unless a purge covers it.
    pub(crate) is_stored: bool,
    /// Whether it is an older copy that was revalidated, not a new response.
    pub(crate) revalidated: bool,
    /// Whether a higher tier has served it stale.
    pub(crate) is_stale: bool,
    /// For which requests it may be stored, if that is known.
    pub(crate) storability: Option<Storability>,
    /// Which part of the body the fill contains.
    pub(crate) brings: Brings,
}

impl FillHead {
    /// Of a slice or a derived object, which anybody may read who has found its `key`.
    pub(crate) fn shared(
        key: CacheKey,
        head: Head,
        tags: Tags,
        body_bytes: Option<u64>,
    ) -> FillHead {
        FillHead {
            head,
            tags,
            bypass: CacheBypass::None,
            body_bytes,
            trail: String::new(),
            source: Source::Here,
            sharing: Sharing::Variant(key),
            is_stored: true,
            revalidated: false,
            is_stale: false,
            storability: None,
            brings: Brings::Whole,
        }
    }

    /// Whether the origin has made it for the request that started the fetch, and for no other.
    pub(crate) fn is_private(&self) -> bool {
        matches!(self.sharing, Sharing::Private(_))
    }
}

/// Which part of the body a fill contains.
#[derive(Clone, Debug)]
pub(crate) enum Brings {
    Whole,
    /// None: it is a large object with this manifest. Its slices may be arriving.
    Slices(Manifest, Option<Arc<Download>>),
}

/// Who may read a fill besides the request that started it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sharing {
    /// Requests that select this variant, which is stored under this key.
    Variant(CacheKey),
    /// Nobody, since the response is not cacheable, for this reason.
    Nobody(&'static str),
    /// The same, and the origin has made it for this request: no purge covers it (rule R28).
    Private(&'static str),
}

#[derive(Debug)]
enum Stage {
    Waiting,
    Open(Arc<FillHead>),
    Complete(Arc<FillHead>),
    Broken(Arc<FillHead>, BodyError),
    /// Another node's entry is in the cache now.
    Moved,
    Absent(Absent),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Absent {
    Failed(Failure),
    /// A purge covered the copy that it was based on: start over.
    Overtaken,
    /// The slice that has arrived is not of the manifest's version.
    OtherVersion,
}

impl From<Failure> for Absent {
    fn from(failure: Failure) -> Absent {
        if failure == Failure::Overtaken { Absent::Overtaken } else { Absent::Failed(failure) }
    }
}

#[derive(Debug)]
struct Inner {
    stage: Stage,
    content: Content,
    written_bytes: u64,
    readers: BTreeMap<u64, Slot>,
    next_reader: u64,
    takes_readers: bool,
    writer: Option<Waker>,
    /// For what waits for the slowest reader.
    window: Reservation,
}

#[derive(Debug, Default)]
struct Slot {
    cursor: Cursor,
    waker: Option<Waker>,
}

impl Inner {
    fn wake_readers(&mut self) {
        for slot in self.readers.values_mut() {
            if let Some(waker) = slot.waker.take() {
                waker.wake();
            }
        }
    }

    fn wake_writer(&mut self) {
        if let Some(waker) = self.writer.take() {
            waker.wake();
        }
    }

    /// Drops what all readers have. Without readers, what is here stays for the next one.
    fn drop_read(&mut self) {
        if !self.readers.is_empty() {
            self.content.drop_read();
        }
    }

    /// The reader with this number needs nothing more.
    fn leave(&mut self, reader: u64) {
        if let Some(slot) = self.readers.remove(&reader) {
            self.content.leave(&slot.cursor);
        }
        self.drop_read();
    }
}

/// The head and the body of a fill, as far as they have arrived.
#[derive(Debug)]
pub(crate) struct FillBuffer {
    /// What is known of its content before the head arrives.
    pub(crate) started: Provenance,
    pub(crate) began_at: Moment,
    /// Which caches it bypasses.
    pub(crate) bypass: CacheBypass,
    /// The header fields of the request that started it.
    pub(crate) request_headers: RequestHeaders,
    /// Set before the head is published, if that has a 5xx.
    pub(crate) server_error: OnceLock<Arc<ServerError>>,
    pub(crate) driver: driver::Driver,
    inner: Mutex<Inner>,
}

/// What is known of the content of a fill.
#[derive(Clone, Debug)]
pub(crate) struct Provenance {
    /// The log position that it reflects at least: that of the response, or that of the fill's
    /// start until the head has arrived.
    pub(crate) as_of: LogPosition,
    /// Its tags; none until the head has arrived.
    pub(crate) tags: Tags,
    /// Its proof; until the head has arrived, the time of the fill's start.
    pub(crate) proof: Proof,
}

impl Provenance {
    pub(crate) fn of(head: &Head, tags: &Tags) -> Provenance {
        Provenance { as_of: head.as_of, tags: tags.clone(), proof: Proof::of(head) }
    }
}

impl FillBuffer {
    /// Locks the state. The lock is never held across an `await`, and a panic leaves the state
    /// consistent.
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    pub(crate) fn provenance(&self) -> Provenance {
        match &self.lock().stage {
            Stage::Waiting | Stage::Moved | Stage::Absent(_) => self.started.clone(),
            Stage::Open(fill_head) | Stage::Complete(fill_head) | Stage::Broken(fill_head, _) => {
                Provenance::of(&fill_head.head, &fill_head.tags)
            }
        }
    }

    pub(crate) fn readers(&self) -> usize {
        self.lock().readers.len()
    }

    /// Whether the head has not arrived yet.
    pub(crate) fn is_awaited(&self) -> bool {
        matches!(self.lock().stage, Stage::Waiting)
    }
}

#[cfg(test)]
mod tests;
