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
use futures_util::FutureExt;
use http::HeaderMap;
use model::limits::{SLICE_BYTES, SLICES_AHEAD_MAX};
use model::object::Head;
use model::{CacheKey, Tier};

use crate::body::BodyStream;
use crate::cache::gate::Judge;
use crate::cache::manifest::Manifest;
use crate::cache::proof::Proof;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fetch::fill::writer::Writer;
use crate::fetch::fill::{Fill, Provenance};
use crate::fetch::route::Route;
use crate::fetch::share::Share;
use crate::representation::Opened;
use crate::slice::cutter::Cutter;
use crate::slice::fetch;
use crate::world::World;

/// The version of an object, and the tier in which this node fetches it: as a shield, it must not
/// read what it gets from itself as an edge.
type Place = (CacheKey, Tier);

/// The downloads on one node.
#[derive(Default)]
pub(crate) struct Downloads(Mutex<BTreeMap<Place, Weak<Download>>>);

impl Downloads {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Place, Weak<Download>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A response that is being cut into slices.
pub(crate) struct Download {
    world: Arc<World>,
    request: CacheRequest,
    manifest: Manifest,
    place: Place,
    /// Its provenance, without fields.
    head: Head,
    /// The number after that of its last slice.
    end: u64,
    state: Mutex<State>,
    _share: Option<Share>,
}

struct State {
    /// The first slice that nobody has asked for; `end` once the body has broken off.
    next: u64,
    /// The slices that were asked for and are not complete, in order.
    pending: VecDeque<(u64, Arc<Fill>)>,
    /// The writers of those that have not begun.
    writers: VecDeque<Writer>,
    /// The rest of the body, unless a task is reading it.
    body: Option<Cutter>,
}

impl Download {
    /// The download of `body`, which is this `part` of the object. Nothing is read yet.
    pub(crate) fn begin(
        world: &Arc<World>,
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
            world: world.clone(),
            request: CacheRequest { interim: None, ..request.clone() },
            head: manifest.head.with(HeaderMap::new()),
            manifest,
            place,
            end: slices.end,
            state: Mutex::new(state),
            _share: share,
        });
        let mut all = world.fills.downloads.lock();
        if slices.end - slices.start > 1 || !all.contains_key(&place) {
            all.insert(place, Arc::downgrade(&download));
        }
        drop(all);
        download
    }

    /// The download of the version of `manifest`, if the request may read what it brings (rule R4).
    pub(super) fn find(
        world: &World,
        request: &CacheRequest,
        manifest: &Manifest,
    ) -> Option<Arc<Download>> {
        Download::find_in(world, request, manifest, Route::plan(world, request).rank())
    }

    /// The same for this node's role in `tier`.
    pub(super) fn find_in(
        world: &World,
        request: &CacheRequest,
        manifest: &Manifest,
        tier: Tier,
    ) -> Option<Arc<Download>> {
        let download = world.fills.downloads.lock().get(&(manifest.version(), tier)).cloned();
        let download = download?.upgrade()?;
        let (head, tags) = (&download.head, download.manifest.copy().object.tags.clone());
        let provenance = Provenance { as_of: head.as_of, tags, proof: Proof::of(head) };
        let judge = Judge::new(world, request);
        let is_usable = request.bypass != CacheBypass::All
            && judge.lets_read(&provenance, head.requested_at)
            && manifest.joins(&judge, head.as_of);
        is_usable.then_some(download)
    }

    /// The download of the version of `manifest`, without keeping it open.
    pub(super) fn registered(
        world: &World,
        request: &CacheRequest,
        manifest: &Manifest,
    ) -> Option<Weak<Download>> {
        let place = (manifest.version(), Route::plan(world, request).rank());
        world.fills.downloads.lock().get(&place).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a reader who begins with slice `number` gains anything from it.
    pub(super) fn is_near(&self, number: u64) -> bool {
        number < self.end && number <= self.lock().next + SLICES_AHEAD_MAX
    }

    /// Whether it answers a request for a range, which shows that the origin serves ranges.
    pub(super) fn is_of_range(&self) -> bool {
        self.request.slice.is_some()
    }

    /// Whether it goes on up to slice `number`.
    pub(super) fn reaches(&self, number: u64) -> bool {
        number < self.end
    }

    /// Whether slice `number` is arriving or still to come.
    pub(super) fn brings(&self, number: u64) -> bool {
        let state = self.lock();
        let first = state.pending.front().map_or(state.next, |(first, _)| *first);
        (first..self.end).contains(&number)
    }

    /// Reads on up to slice `number`, and opens it; `None` if it has passed, or is far ahead.
    pub(super) fn open(self: &Arc<Self>, number: u64) -> Option<Opened> {
        let mut state = self.lock();
        if number < self.end && number <= state.next + SLICES_AHEAD_MAX {
            while state.next <= number {
                let (next, writer) = (state.next, self.writer(state.next));
                state.pending.push_back((next, writer.fill().clone()));
                state.writers.push_back(writer);
                state.next += 1;
            }
        }
        let pending = state.pending.iter().find(|(pending, _)| *pending == number);
        let reader = pending.and_then(|(_, fill)| fill.join());
        let body = if state.writers.is_empty() { None } else { state.body.take() };
        drop(state);
        if let Some(body) = body {
            self.world.host.spawn(self.clone().read(body).boxed());
        }
        Some(Opened::Coming(reader?, self.head.as_of))
    }

    fn writer(&self, number: u64) -> Writer {
        let Download { request, manifest, head, .. } = self;
        let (_, writer) =
            Fill::start(head.as_of, head.requested_at, request.bypass, Arc::default());
        writer.open(fetch::opening(manifest, number, head.clone(), request.bypass));
        writer
    }

    /// Fills the slices that were asked for, and leaves the rest of `body` for the next reader.
    async fn read(self: Arc<Self>, mut body: Cutter) {
        loop {
            let (number, writer) = {
                let mut state = self.lock();
                let number = state.pending.front().map(|(number, _)| *number);
                let Some(next) = number.zip(state.writers.pop_front()) else {
                    state.body = (state.next < self.end).then_some(body);
                    return;
                };
                next
            };
            let Download { world, request, manifest, head, .. } = &*self;
            if body.skip_to(number * SLICE_BYTES).await {
                fetch::fill_slice(world, request, writer, (manifest, number), head, &mut body)
                    .await;
            }
            let mut state = self.lock();
            state.pending.pop_front();
            if body.is_broken() {
                (state.next, state.pending, state.writers) =
                    (self.end, VecDeque::new(), VecDeque::new());
                return;
            }
        }
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        let mut all = self.world.fills.downloads.lock();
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
