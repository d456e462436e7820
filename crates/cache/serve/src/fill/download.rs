//! A download: one response that has many slices of a large object, and is cut into them as it
//! arrives.
//!
//! It is read only as far as a reader has asked, so the fastest reader sets the pace, and slower
//! ones find their slices in the cache. It ends when the last request that holds it is gone. The
//! origin need not be able to send any of it again.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use caching::Part;
use http::HeaderMap;
use model::limits::SLICES_AHEAD_MAX;
use model::object::Head;
use model::{CacheKey, Tier};
use ports::BodyStream;

use crate::cache_request::CacheRequest;
use crate::fill::Fill;
use crate::fill::cutter::Cutter;
use crate::fill::writer::Writer;
use crate::manifest::Manifest;
use crate::shares::Share;

/// The version of an object, and the tier in which this node fetches it: as a shield, it must not
/// read what it gets from itself as an edge.
type Place = (CacheKey, Tier);

/// The downloads on one node.
#[derive(Clone, Default)]
pub(crate) struct Downloads(Arc<Mutex<BTreeMap<Place, Weak<Download>>>>);

impl Downloads {
    pub(crate) fn get(&self, place: Place) -> Option<Weak<Download>> {
        self.lock().get(&place).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Place, Weak<Download>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A response that is being cut into slices.
pub(crate) struct Download {
    downloads: Downloads,
    pub(crate) request: CacheRequest,
    pub(crate) manifest: Manifest,
    place: Place,
    /// Its provenance, without fields.
    pub(crate) head: Head,
    /// The number after that of its last slice.
    pub(crate) end: u64,
    state: Mutex<State>,
    _share: Option<Share>,
}

pub(crate) struct State {
    /// The first slice that nobody has asked for; `end` once the body has broken off.
    pub(crate) next: u64,
    /// The slices that were asked for and are not complete, in order.
    pub(crate) pending: VecDeque<(u64, Arc<Fill>)>,
    /// The writers of those that have not begun.
    pub(crate) writers: VecDeque<Writer>,
    /// The rest of the body, unless a task is reading it.
    pub(crate) body: Option<Cutter>,
}

impl Download {
    /// The download of `body`, which is this `part` of the object. Nothing is read yet.
    pub(crate) fn begin(
        downloads: &Downloads,
        request: &CacheRequest,
        (manifest, rank): (Manifest, Tier),
        part: Part,
        body: BodyStream,
        share: Option<Share>,
    ) -> Arc<Download> {
        let (slices, place) = (part.slices(), (manifest.version(), rank));
        let state = State {
            next: slices.start,
            pending: VecDeque::new(),
            writers: VecDeque::new(),
            body: Some(Cutter::new(body, part.range)),
        };
        let download = Arc::new(Download {
            downloads: downloads.clone(),
            request: CacheRequest { interim: None, ..request.clone() },
            head: manifest.head.with(HeaderMap::new()),
            manifest,
            place,
            end: slices.end,
            state: Mutex::new(state),
            _share: share,
        });
        let mut all = downloads.lock();
        if slices.end - slices.start > 1 || !all.contains_key(&place) {
            all.insert(place, Arc::downgrade(&download));
        }
        drop(all);
        download
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a reader who begins with slice `number` gains anything from it.
    pub(crate) fn is_near(&self, number: u64) -> bool {
        number < self.end && number <= self.lock().next + SLICES_AHEAD_MAX
    }

    /// Whether it answers a request for a range, which shows that the origin serves ranges.
    pub(crate) fn is_of_range(&self) -> bool {
        self.request.slice.is_some()
    }

    /// Whether it goes on up to slice `number`.
    pub(crate) fn reaches(&self, number: u64) -> bool {
        number < self.end
    }

    /// Whether slice `number` is arriving or still to come.
    pub(crate) fn brings(&self, number: u64) -> bool {
        let state = self.lock();
        let first = state.pending.front().map_or(state.next, |(first, _)| *first);
        (first..self.end).contains(&number)
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        let mut all = self.downloads.lock();
        if all.get(&self.place).is_some_and(|there| there.strong_count() == 0) {
            all.remove(&self.place);
        }
    }
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Download").field(&self.place).finish()
    }
}
