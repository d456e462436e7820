//! Slices: a large object is stored as a manifest and slices of 1 MiB. The manifest is looked up
//! and revalidated like any object. Slices are cut from the response that brought it, or fetched
//! when a reader reaches them, and are evicted one by one.
//!
//! The manifest decides whether the object is fresh and may be served. A slice belongs to it by its
//! version, and is only checked for hard purges (rule R16). Each tier runs one fetch per slice,
//! shared by all readers. Slices of two versions are never mixed: a slice must have the manifest's
//! strong validator, or the manifest is dropped (rule R3).

mod download;
pub(crate) mod assemble;
pub(crate) mod excerpt;

use std::sync::Arc;

use caching::{ByteRange, Condition, Part, Ranged};
use control::PurgeStatus;
use futures_util::future::Either;
use model::limits::{HIT_FOR_MISS, SLICE_ATTEMPTS_MAX, SLICE_BYTES};
use model::{CacheKey, Object, Tier};
use ports::account::StateLog;
use ports::{CachedResponse, Entry, Ownership};
use wire::exchange::{AcceptStale, Failure, Mode};

use crate::buffer::Absent;
use crate::buffer::download::Download;
use crate::buffer::reader::Reader;
use crate::cache::gate::{Arrival, Judge, ServePermit};
use crate::cache::lookup::Found;
use crate::cache::ownership::Role;
use crate::cache::slices::{has_download, is_stored, is_usable};
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fill::collapse::{Collapsed, Wanted};
use crate::fill::{self, Resources, Sources, Target, share};
use crate::manifest::Manifest;
use crate::representation::{Opened, Sliced};
use crate::route::Route;
use crate::world::World;
use crate::world::fills::FillKey;

/// Opens the slice with which the response begins. Nothing has been sent yet, so if the object has
/// changed, the request can start over.
pub(crate) async fn open_first(
    world: &Arc<World>,
    request: &CacheRequest,
    sliced: &mut Sliced,
    permit: &ServePermit,
    log: Option<StateLog>,
) -> Result<(), Absent> {
    let Sliced { manifest, download, start, .. } = sliced;
    let own = download.take();
    let Some(range) = ranges(manifest, request).into_iter().next() else { return Ok(()) };
    let number = caching::slice_of(range.first);
    *download =
        own.or_else(|| Download::find(world, request, manifest)).filter(|it| it.is_near(number));
    *start =
        Some((number, open(world, request, (manifest, download.as_ref()), number, log).await?));
    let tags = &manifest.copy().object.tags;
    match request.purge_status(&world.ledger.state(), tags, permit.judged_at()) {
        PurgeStatus::None | PurgeStatus::Soft => Ok(()),
        PurgeStatus::Hard => Err(Absent::Overtaken),
    }
}

/// The bytes that the response to `request` contains.
fn ranges(manifest: &Manifest, request: &CacheRequest) -> Vec<ByteRange> {
    let (head, length) = (&manifest.head, manifest.length());
    let condition =
        caching::evaluate(&request.method, &request.headers, head.status, &head.headers);
    if !request.wants_body() || condition != Condition::Proceed {
        return Vec::new();
    }
    let whole = Part::whole(length).range;
    let ranges = match request.ranged(head.status, &head.headers, length) {
        Ranged::Whole => vec![whole],
        Ranged::Part(range) => vec![range],
        Ranged::Parts(ranges) => ranges,
        Ranged::Unsatisfiable => Vec::new(),
    };
    if request.purpose.is_for_viewer() {
        return ranges;
    }
    // A peer gets whole slices, and at least one.
    let (first, last) = match (request.slice, ranges.first()) {
        (Some(number), _) if !request.has_range() => (number, number),
        (_, Some(range)) => (caching::slice_of(range.first), caching::slice_of(range.last)),
        (_, None) => (0, 0),
    };
    let slice = |number| caching::slice_range(number, length);
    let wanted =
        slice(first).zip(slice(last)).map(|(first, last)| ByteRange { last: last.last, ..first });
    wanted.or(slice(0)).into_iter().collect()
}

/// The bytes that a peer gets in one response, if that is more than one slice: those of a download,
/// which the origin may be unable to send again. An older node cannot join slices by a date.
/// A peer that joins the download of a range gets one slice, and the rest from the owners of runs.
pub(crate) fn streamed_to_peer(request: &CacheRequest, sliced: &Sliced) -> Option<ByteRange> {
    let wanted = *ranges(&sliced.manifest, request).first()?;
    let (first, last) = (caching::slice_of(wanted.first), caching::slice_of(wanted.last));
    let has_joined = request.mode != Mode::Legacy && !sliced.is_own_fetch;
    let is_arriving = sliced
        .download
        .as_ref()
        .is_some_and(|download| download.reaches(last) && !(has_joined && download.is_of_range()));
    let cannot_join = request.mode == Mode::Legacy && sliced.manifest.is_dated();
    (first < last && (is_arriving || cannot_join)).then_some(wanted)
}

/// Whether what was `found` is a manifest, and the requested slice is stored or may be arriving.
pub(crate) fn is_available(world: &World, request: &CacheRequest, found: &Found) -> bool {
    let manifest = found.copy.as_ref().and_then(|entry| Manifest::of(found.key, entry));
    manifest.zip(request.slice).is_some_and(|(manifest, number)| {
        is_stored(world, &manifest, number) || has_download(world, request, &manifest)
    })
}

/// Opens a slice: from a download, from the store, from a fetch in progress, or by fetching it. If
/// another version arrives, the origin itself is asked, past all caches, before the manifest is
/// dropped.
pub(crate) async fn open(
    world: &Arc<World>,
    request: &CacheRequest,
    (manifest, download): (&Manifest, Option<&Arc<Download>>),
    number: u64,
    log: Option<StateLog>,
) -> Result<Opened, Absent> {
    if let Some(opened) = download.and_then(|download| download.open(world, number)) {
        return Ok(opened);
    }
    if manifest.is_on_disk() {
        return excerpt::open(world, manifest, number).await.ok_or(Absent::OtherVersion);
    }
    let mut request = CacheRequest { slice: Some(number), ..request.clone() };
    let key = manifest.slice_key(number);
    if world.store.find(&key).is_none()
        && let Some(load) = world.load(&key)
    {
        load.await;
    }
    // This is not noted as a hit: from now on the owner of the run serves the slice.
    if request.mode == Mode::Cached {
        world
            .store
            .set_ownership(&key, Role::of_slice(world, &request, manifest, number).ownership());
        let entry = stored(world, &Judge::new(world, &request), manifest, key);
        return entry.map(Opened::Stored).ok_or(Absent::Failed(Failure::NotCached));
    }
    let earlier = manifest_fetch(world, &request, manifest, number);
    if let Some(earlier) = &earlier {
        drop(earlier.fill_head().await);
    }
    if let Some(opened) = from_any_download(world, &request, manifest, number) {
        return Ok(opened);
    }
    for _ in 0..SLICE_ATTEMPTS_MAX {
        let share = match world.store.find(&key) {
            Some(_) => None,
            None => {
                share::of(world, &request).await.map_err(|_| Absent::Failed(Failure::Crowded))?
            }
        };
        let resources = Resources { share, log: log.clone(), ..Resources::default() };
        let reader = match find_or_fill(world, &request, manifest, number, resources) {
            Either::Left(entry) => {
                note_hit(world, &request, (manifest, number), &entry);
                return Ok(Opened::Stored(entry));
            }
            Either::Right(reader) => reader,
        };
        request.bypass = match reader.fill_head().await {
            Ok(fill_head) => match Judge::new(world, &request).arrival(reader.fill(), &fill_head) {
                Arrival::Admitted(_) => return Ok(Opened::Coming(reader, fill_head.head.as_of)),
                Arrival::Overtaken => {
                    request.settles_for = Some(request.since);
                    request.bypass.max(CacheBypass::OriginSide)
                }
                Arrival::FromBefore => CacheBypass::All,
            },
            Err(Absent::Failed(failure)) => return Err(Absent::Failed(failure)),
            Err(_) if request.bypass == CacheBypass::All => break,
            Err(Absent::Overtaken | Absent::OtherVersion | Absent::Moved) => CacheBypass::All,
        };
    }
    world.fills.marks.replaced.set(manifest.version(), (), world.host.now(), HIT_FOR_MISS);
    world.store.drop_if(&manifest.key, manifest.entry());
    Err(Absent::OtherVersion)
}

/// Tells the store of a request for a slice. A player that reads it in several ranges counts once.
fn note_hit(
    world: &World,
    request: &CacheRequest,
    (manifest, number): (&Manifest, u64),
    entry: &Arc<Entry>,
) {
    let key = manifest.slice_key(number);
    if entry.hits() == 0 && Role::of_slice(world, request, manifest, number) > Role::NearOwner {
        world.store.set_ownership(&key, Ownership::Owned);
    }
    let first = ranges(manifest, request).first().map_or(0, |range| range.first);
    if caching::slice_of(first) != number || first.is_multiple_of(SLICE_BYTES) {
        world.store.note_hit(&key, entry);
    }
}

/// Starts to fetch slice `number`, unless it is stored or arriving, or there is no memory for it.
pub(crate) fn fetch_ahead(
    world: &Arc<World>,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
) {
    if world.store.find(&manifest.slice_key(number)).is_some()
        || world.load_slice(manifest, number).is_some()
    {
        return;
    }
    let request = CacheRequest { slice: Some(number), ..request.clone() };
    if let Ok(share) = share::spare(world, &request)
        && let Some(memory) =
            world.fills.reserve_ahead(request.site(), manifest.slice_bytes(number))
        && manifest_fetch(world, &request, manifest, number).is_none()
        && from_any_download(world, &request, manifest, number).is_none()
    {
        let resources = Resources { share, memory: Some(memory), ..Resources::default() };
        drop(find_or_fill(world, &request, manifest, number, resources));
    }
}

/// A fetch of the manifest that may bring the missing slice `number` from the origin, since this
/// node is the slice's shield. It began before the node got the manifest in another role.
fn manifest_fetch(
    world: &World,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
) -> Option<Reader> {
    let reader = world.fills.join_awaited(FillKey::new(manifest.key, Tier::Shield, request))?;
    let is_shield = Route::of_slice(world, request, manifest, number).rank() == Tier::Shield;
    (is_shield && !is_stored(world, manifest, number)).then_some(reader)
}

/// Opens slice `number` in a download that this node has in its role for the slice, or in a higher
/// one. The owner of a run asks another node for that, and this is the same for itself.
fn from_any_download(
    world: &Arc<World>,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
) -> Option<Opened> {
    if world.store.find(&manifest.slice_key(number)).is_some() {
        return None;
    }
    let rank = Route::of_slice(world, request, manifest, number).rank().max(request.tier);
    let mut tiers = Tier::ALL.into_iter().filter(|tier| *tier >= rank);
    tiers.find_map(|tier| Download::find_in(world, request, manifest, tier)?.open(world, number))
}

/// The stored slice, or else a reader of its fill.
fn find_or_fill(
    world: &Arc<World>,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
    resources: Resources,
) -> Either<Arc<Entry>, Reader> {
    let key = manifest.slice_key(number);
    let judge = Judge::new(world, request);
    if let Some(entry) = stored(world, &judge, manifest, key) {
        return Either::Left(entry);
    }
    let was_purged = world.store.find(&key).is_some();
    let bypass =
        if was_purged { request.bypass.max(CacheBypass::OriginSide) } else { request.bypass };
    let route = Route::of_slice(world, request, manifest, number);
    let wanted =
        Wanted { bypass, ..Wanted::new(request, FillKey::new(key, route.rank(), request)) };
    let is_missing = |_: Option<&_>| stored(world, &judge, manifest, key).map_or(Ok(()), Err);
    let lead = match wanted.join_or_lead(world, &judge, |_, _| true, is_missing) {
        Err(entry) => return Either::Left(entry),
        Ok(Collapsed::Join(reader)) => return Either::Right(reader),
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
    let route = if bypass == CacheBypass::All { Route::straight(world, &request) } else { route };
    let target = Target::Slice(manifest.clone(), number);
    Either::Right(fill::start(world, request, lead, target, Sources::Route(route), resources))
}

fn stored(
    world: &World,
    judge: &Judge<'_>,
    manifest: &Manifest,
    key: CacheKey,
) -> Option<Arc<Entry>> {
    world.store.find(&key).filter(|it| it.copy().is_some_and(|it| is_usable(judge, manifest, it)))
}
