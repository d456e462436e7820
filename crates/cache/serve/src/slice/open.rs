//! Opens one slice: from a download, from the store, or from a fill. It takes the states of any
//! request ([`crate::states`]), and has none of its own.

use std::sync::Arc;

use model::limits::{HIT_FOR_MISS, SLICE_ATTEMPTS_MAX, SLICE_BYTES};
use model::{CacheKey, Object, Tier};
use ports::account::Record;
use ports::{CachedResponse, Entry, Ownership};
use wire::exchange::{AcceptStale, Failure, Mode};

use super::ranges;
use crate::buffer::Absent;
use crate::buffer::download::Download;
use crate::buffer::reader::Reader;
use crate::cache::gate::{Arrival, Judge};
use crate::cache::ownership::Role;
use crate::cache::slices::{is_stored, is_usable};
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fill::collapse::{Collapsed, Wanted};
use crate::fill::sources::Sources;
use crate::fill::{self, Resources, Target, share};
use crate::manifest::Manifest;
use crate::representation::Opened;
use crate::route::Route;
use crate::states::{State, Transitions};
use crate::world::World;
use crate::world::fills::FillKey;
use crate::world::load::Load;

pub(super) struct SliceRequest<'a> {
    world: &'a Arc<World>,
    request: CacheRequest,
    manifest: &'a Manifest,
    number: u64,
    key: CacheKey,
    loads: usize,
    retries: usize,
    /// The fill of the manifest, once it was waited for. Its reader keeps its download open.
    awaited: Option<Reader>,
}

enum Step {
    Lookup,
    Load(Load),
    Miss,
    /// The fill of the manifest may bring the slice.
    JoinManifest(Reader),
    Join(Reader),
    Lead(Reader),
    /// With the caches that the next fill has to bypass; `None` if there are no more to bypass.
    Retry(Option<CacheBypass>),
    Serve(Opened),
    Fail(Absent),
}

impl<'a> SliceRequest<'a> {
    pub(super) fn new(
        world: &'a Arc<World>,
        request: &CacheRequest,
        manifest: &'a Manifest,
        number: u64,
    ) -> SliceRequest<'a> {
        let request = CacheRequest { slice: Some(number), ..request.clone() };
        let key = manifest.slice_key(number);
        SliceRequest { world, request, manifest, number, key, loads: 0, retries: 0, awaited: None }
    }

    /// `download` is the one that the response has begun with.
    pub(super) async fn open(
        mut self,
        mut download: Option<&Arc<Download>>,
        record: Option<&Record>,
    ) -> Result<Opened, Absent> {
        let mut transitions = Transitions::new(record.and_then(|it| it.slice_states.clone()));
        let mut step = Step::Lookup;
        loop {
            transitions.enter(step.state());
            step = match step {
                Step::Lookup => self.lookup(download.take()),
                Step::Load(load) => {
                    load.await;
                    Step::Lookup
                }
                Step::Miss => self.miss(record).await,
                Step::JoinManifest(reader) => {
                    drop(self.awaited.insert(reader).head().await);
                    transitions.enter(State::Retry);
                    Step::Lookup
                }
                Step::Join(reader) | Step::Lead(reader) => self.wait(reader).await,
                Step::Retry(bypass) => self.retry(bypass),
                Step::Serve(opened) => return Ok(opened),
                Step::Fail(absent) => return Err(absent),
            };
        }
    }

    /// Starts to fetch a slice, unless it is stored, a fill or download brings it, or there is no
    /// share or memory for it.
    pub(super) fn fetch_ahead(
        world: &'a Arc<World>,
        request: &CacheRequest,
        manifest: &'a Manifest,
        number: u64,
    ) {
        if world.store.find(&manifest.slice_key(number)).is_some()
            || world.load_slice(manifest, number).is_some()
        {
            return;
        }
        let slice = SliceRequest::new(world, request, manifest, number);
        if let Ok(share) = share::spare(world, request)
            && let Some(memory) =
                world.fills.reserve_ahead(request.site(), manifest.slice_bytes(number))
            && slice.manifest_fill().is_none()
            && slice.in_any_download().is_none()
        {
            slice.join_or_lead(Resources { share, memory: Some(memory), ..Resources::default() });
        }
    }

    fn lookup(&mut self, download: Option<&Arc<Download>>) -> Step {
        let SliceRequest { world, manifest, number, key, .. } = *self;
        if let Some(opened) = download.and_then(|it| it.open(world, number)) {
            return Step::Serve(opened);
        }
        let entry = world.store.find(&key);
        // A slice may be evicted right after its load, and that of an excerpt has no other source.
        let loads_max = if manifest.is_on_disk() { SLICE_ATTEMPTS_MAX } else { 1 };
        if entry.is_none()
            && self.loads < loads_max
            && let Some(load) = world.load_slice(manifest, number)
        {
            self.loads += 1;
            return Step::Load(load);
        }
        // The slices of an excerpt are never fetched, and the gate has judged them with their head.
        if manifest.is_on_disk() {
            return entry.map_or(Step::Fail(Absent::OtherVersion), Step::stored);
        }
        let role = || Role::of_slice(world, &self.request, manifest, number);
        // This is not noted as a hit: from now on the owner of the run serves the slice.
        if self.request.mode == Mode::Cached {
            world.store.set_ownership(&key, role().ownership());
            return self.stored().map_or(Step::Fail(Failure::NotCached.into()), Step::stored);
        }
        let Some(entry) = self.stored() else { return Step::Miss };
        if entry.hits() == 0 && role() > Role::NearOwner {
            world.store.set_ownership(&key, Ownership::Owned);
        }
        // A player that reads a slice in several ranges counts once.
        let first = ranges(manifest, &self.request).first().map_or(0, |range| range.first);
        if caching::slice_of(first) != number || first.is_multiple_of(SLICE_BYTES) {
            world.store.note_hit(&key, &entry);
        }
        Step::stored(entry)
    }

    async fn miss(&self, record: Option<&Record>) -> Step {
        if self.retries == 0 {
            if let Some(reader) = self.manifest_fill().filter(|_| self.awaited.is_none()) {
                return Step::JoinManifest(reader);
            } else if let Some(opened) = self.in_any_download() {
                return Step::Serve(opened);
            }
        }
        let share = match self.world.store.find(&self.key) {
            Some(_) => Ok(None),
            None => share::of(self.world, &self.request).await,
        };
        let Ok(share) = share else { return Step::Fail(Failure::Crowded.into()) };
        let log = record.and_then(|it| it.fill_states.clone());
        self.join_or_lead(Resources { share, log, ..Resources::default() })
    }

    async fn wait(&mut self, reader: Reader) -> Step {
        let bypass = self.request.bypass;
        let fill_head = match reader.head().await {
            Ok(Some(fill_head)) => fill_head,
            Err(Absent::Failed(Failure::Redirect)) if self.may_have_better_url(&reader) => {
                return Step::Retry(Some(bypass));
            }
            Err(failed @ Absent::Failed(_)) => return Step::Fail(failed),
            // The origin itself is asked before the manifest is given up.
            _ => return Step::Retry(Some(CacheBypass::All).filter(|all| *all != bypass)),
        };
        match Judge::new(self.world, &self.request).arrival(reader.fill(), &fill_head) {
            Arrival::Admitted(_) => Step::Serve(Opened::Coming(reader, fill_head.head.as_of)),
            Arrival::Overtaken => {
                self.request.settles_for = Some(self.request.since);
                Step::Retry(Some(bypass.max(CacheBypass::OriginSide)))
            }
            Arrival::FromBefore => Step::Retry(Some(CacheBypass::All)),
        }
    }

    /// Whether the fill of `reader` had another signed URL, and this request has an attempt left.
    fn may_have_better_url(&self, reader: &Reader) -> bool {
        let refused = reader.fill().request_headers.metadata.redirect_target.as_deref();
        refused != self.request.target() && self.retries + 1 < SLICE_ATTEMPTS_MAX
    }

    /// Drops the manifest if no slice of its version is to be had (rule R3).
    fn retry(&mut self, bypass: Option<CacheBypass>) -> Step {
        let SliceRequest { world, manifest, .. } = *self;
        self.retries += 1;
        if let Some(bypass) = bypass.filter(|_| self.retries < SLICE_ATTEMPTS_MAX) {
            self.request.bypass = bypass;
            return Step::Lookup;
        }
        world.fills.marks.replaced.set(manifest.version(), (), world.host.now(), HIT_FOR_MISS);
        world.store.drop_if(&manifest.key, manifest.entry());
        Step::Fail(Absent::OtherVersion)
    }

    /// A fill of the manifest that may bring the slice from the origin, since this node is the
    /// slice's shield. It began before the node got the manifest in another role.
    fn manifest_fill(&self) -> Option<Reader> {
        let SliceRequest { world, manifest, number, ref request, .. } = *self;
        let reader = world.fills.join_awaited(FillKey::new(manifest.key, Tier::Shield, request))?;
        let is_shield = self.route().rank() == Tier::Shield;
        (is_shield && !is_stored(world, manifest, number)).then_some(reader)
    }

    /// Opens the slice in a download that this node has in its role for the slice, or in a higher
    /// one. If another node had it, the fill would ask that as `OwnerCache`.
    fn in_any_download(&self) -> Option<Opened> {
        let SliceRequest { world, manifest, number, ref request, .. } = *self;
        if world.store.find(&self.key).is_some() {
            return None;
        }
        let rank = self.route().rank().max(request.tier);
        let mut tiers = Tier::ALL.into_iter().filter(|tier| *tier >= rank);
        tiers
            .find_map(|tier| Download::find_in(world, request, manifest, tier)?.open(world, number))
    }

    fn join_or_lead(&self, resources: Resources) -> Step {
        let SliceRequest { world, manifest, key, ref request, .. } = *self;
        if let Some(entry) = self.stored() {
            return Step::stored(entry);
        }
        let was_purged = world.store.find(&key).is_some();
        let bypass =
            if was_purged { request.bypass.max(CacheBypass::OriginSide) } else { request.bypass };
        let route = self.route();
        let judge = Judge::new(world, request);
        let wanted =
            Wanted { bypass, ..Wanted::new(request, FillKey::new(key, route.rank(), request)) };
        let is_missing = |_: Option<&_>| self.stored().map_or(Ok(()), Err);
        let lead = match wanted.join_or_lead(world, &judge, |_, _| true, is_missing) {
            Err(entry) => return Step::stored(entry),
            Ok(Collapsed::Join(reader)) => return Step::Join(reader),
            Ok(Collapsed::Lead(lead)) => lead,
        };
        let mut request = Box::new(
            request
                .clone()
                .without_credentials_for(&manifest.head)
                .for_copy(&manifest.head.headers)
                .in_coding_of(manifest.key, &manifest.head),
        );
        request.bypass = bypass;
        // A stale copy in a higher tier may be an earlier version.
        let CachedResponse { object: Object { head, tags, .. }, terms, .. } = manifest.copy();
        if terms.is_fresh_at(head.age_at(judge.now())) && judge.is_good(head.as_of, tags) {
            request.accept_stale = AcceptStale::Never;
        }
        let route =
            if bypass == CacheBypass::All { Route::straight(world, &request) } else { route };
        let target = Target::Slice(manifest.clone(), self.number);
        Step::Lead(fill::start(world, request, lead, target, Sources::on(route, None), resources))
    }

    fn route(&self) -> Route {
        Route::of_slice(self.world, &self.request, self.manifest, self.number)
    }

    /// The slice in memory, if it may be sent as a part of the manifest.
    fn stored(&self) -> Option<Arc<Entry>> {
        let entry = self.world.store.find(&self.key)?;
        let judge = Judge::new(self.world, &self.request);
        is_usable(&judge, self.manifest, entry.copy()?).then_some(entry)
    }
}

impl Step {
    fn stored(entry: Arc<Entry>) -> Step {
        Step::Serve(Opened::Stored(entry))
    }

    fn state(&self) -> State {
        match self {
            Step::Lookup => State::Lookup,
            Step::Load(_) => State::Load,
            Step::Miss => State::Miss,
            Step::JoinManifest(_) | Step::Join(_) => State::Join,
            Step::Lead(_) => State::Lead,
            Step::Retry(_) => State::Retry,
            Step::Serve(_) => State::Serve,
            Step::Fail(_) => State::Fail,
        }
    }
}
