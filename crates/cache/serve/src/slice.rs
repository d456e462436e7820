//! Slices: a large object is stored as a manifest and slices of 1 MiB. The manifest is looked up
//! and revalidated like any object. Slices are cut from the response that brought it, or fetched
//! when a reader reaches them, and are evicted one by one.
//!
//! The manifest decides whether the object is fresh and may be served. A slice belongs to it by its
//! version, and is only checked for hard purges (rule R16). Each tier runs one fetch per slice,
//! shared by all readers. Slices of two versions are never mixed: a slice must have the manifest's
//! strong validator, or the manifest is dropped (rule R3).

mod download;
pub(crate) mod fetch;
pub(crate) mod assemble;
pub(crate) mod excerpt;

use std::sync::Arc;

use caching::{ByteRange, Condition, Part, Ranged};
use control::Standing;
use futures_util::FutureExt;
use http::Method;
use model::limits::{SLICE_ATTEMPTS_MAX, SLICE_BYTES};
use model::{CacheKey, Tier};
use ports::account::Verdict;
use ports::{Account, CachedResponse, Entry, Ownership};
use wire::exchange::{Failure, Mode};

use crate::cache::gate::{Arrival, Gate, Judge};
use crate::cache::lookup::Found;
use crate::cache::ownership::Role;
use crate::cache::slices::{has_download, is_stored};
use crate::cache_request::{Asker, CacheBypass, CacheRequest};
use crate::fetch::memory_budget::Reservation;
use crate::fetch::share;
use crate::fill::download::Download;
use crate::fill::reader::Reader;
use crate::fill::{Absent, Fill};
use crate::manifest::Manifest;
use crate::representation::{Opened, Representation, Sliced};
use crate::route::Route;
use crate::shares::Share;
use crate::world::World;

/// Why there is no slice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Closed {
    /// The object has another version now, so the manifest is useless.
    Another,
    /// The fetch failed.
    Failed(Failure),
}

/// The result of opening the first slice.
#[expect(clippy::large_enum_variant, reason = "one is made for each answer, and never kept")]
pub(crate) enum Entered {
    /// The response can begin.
    Here(Representation),
    /// The object has changed or was purged meanwhile: start over.
    Again,
    /// The slice could not be fetched.
    Failed(Failure),
}

/// Opens the slice with which the response begins. Nothing has been sent yet, so if the object has
/// changed, the request can start over.
pub(crate) async fn enter(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    account: &mut Account,
) -> Entered {
    let Representation::Sliced(mut sliced, permit) = representation else {
        return Entered::Here(representation);
    };
    let first = first_slice(&sliced.manifest, request);
    let download =
        sliced.download.take().or_else(|| Download::find(world, request, &sliced.manifest));
    sliced.download = download.filter(|it| first.is_some_and(|first| it.is_near(first)));
    if let Some(number) = first {
        match open(world, request, (&sliced.manifest, sliced.download.as_ref()), number).await {
            Ok(opened) => {
                if let (Opened::Coming(..), Verdict::Hit) = (&opened, account.verdict) {
                    account.verdict = Verdict::Forwarded(caching::Why::Partial);
                }
                sliced.start = Some((number, opened));
            }
            Err(Closed::Another) => return Entered::Again,
            Err(Closed::Failed(failure)) => return Entered::Failed(failure),
        }
        let tags = &sliced.manifest.copy().object.tags;
        let standing = request.standing(&world.ledger.state(), tags, permit.judged_at());
        if standing == Standing::Old {
            return Entered::Again;
        }
    }

    Entered::Here(Representation::Sliced(sliced, permit))
}

/// The slice with which the response to `request` begins; `None` if it has no content.
fn first_slice(manifest: &Manifest, request: &CacheRequest) -> Option<u64> {
    ranges(manifest, request).first().map(|range| caching::slice_of(range.first))
}

/// The bytes that the response to `request` contains.
fn ranges(manifest: &Manifest, request: &CacheRequest) -> Vec<ByteRange> {
    let (head, length) = (&manifest.head, manifest.length());
    let condition = caching::evaluate(&request.asked, &request.headers, head.status, &head.headers);
    if request.asked != Method::GET || condition != Condition::Proceed {
        return Vec::new();
    }
    let whole = Part::whole(length).range;
    let ranges = match caching::resolve(
        &request.asked,
        &request.headers,
        head.status,
        &head.headers,
        length,
    ) {
        Ranged::Whole => vec![whole],
        Ranged::Part(range) => vec![range],
        Ranged::Parts(ranges) => ranges,
        Ranged::Unsatisfiable => Vec::new(),
    };
    if request.asker == Asker::Viewer {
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
pub(crate) fn streamed_to_peer(
    request: &CacheRequest,
    sliced: &Sliced,
    account: &Account,
) -> Option<ByteRange> {
    let wanted = *ranges(&sliced.manifest, request).first()?;
    let (first, last) = (caching::slice_of(wanted.first), caching::slice_of(wanted.last));
    let has_joined =
        request.mode != Mode::Legacy && (account.collapsed || sliced.opening.is_none());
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
) -> Result<Opened, Closed> {
    if let Some(opened) = download.and_then(|download| download.open(world, number)) {
        return Ok(opened);
    }
    if manifest.is_on_disk() {
        return excerpt::open(world, manifest, number).await.ok_or(Closed::Another);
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
        let judge = Judge::new(world, &request);
        let is_good =
            |entry: &Arc<Entry>| entry.copy().is_some_and(|it| is_usable(&judge, manifest, it));
        let entry = world.store.find(&key).filter(is_good);
        return entry.map(Opened::Kept).ok_or(Closed::Failed(Failure::Unreachable));
    }
    let earlier = manifest_fetch(world, &request, manifest, number);
    if let Some(earlier) = &earlier {
        drop(earlier.opening().await);
    }
    if let Some(opened) = from_any_download(world, &request, manifest, number) {
        return Ok(opened);
    }
    for _ in 0..SLICE_ATTEMPTS_MAX {
        let share = match world.store.find(&key) {
            Some(_) => None,
            None => {
                share::of(world, &request).await.map_err(|_| Closed::Failed(Failure::Crowded))?
            }
        };
        let reader = match turn(world, &request, manifest, number, (share, None)) {
            Turn::Kept(entry) => {
                note_hit(world, &request, (manifest, number), &entry);
                return Ok(Opened::Kept(entry));
            }
            Turn::Read(reader) => reader,
        };
        request.bypass = match reader.opening().await {
            Ok(opening) => match Judge::new(world, &request).arrival(reader.fill(), &opening) {
                Arrival::Admitted(_) => return Ok(Opened::Coming(reader, opening.head.as_of)),
                Arrival::Overtaken => {
                    request.settles_for = Some(request.since);
                    request.bypass.max(CacheBypass::OriginSide)
                }
                Arrival::FromBefore => CacheBypass::All,
            },
            Err(Absent::Failed(failure)) => return Err(Closed::Failed(failure)),
            Err(Absent::Overtaken) if request.bypass == CacheBypass::All => break,
            Err(Absent::Overtaken) => CacheBypass::All,
        };
    }
    world.store.drop_if(&manifest.key, manifest.entry());
    Err(Closed::Another)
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
        && let Some(memory) = Reservation::take(world, request.site(), manifest.slice_bytes(number))
        && manifest_fetch(world, &request, manifest, number).is_none()
        && from_any_download(world, &request, manifest, number).is_none()
    {
        drop(turn(world, &request, manifest, number, (share, Some(memory))));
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
    let reader = world.fills.join_awaited((manifest.key, Tier::Shield, request.audience()))?;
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

/// Where a slice comes from.
enum Turn {
    Kept(Arc<Entry>),
    Read(Reader),
}

fn turn(
    world: &Arc<World>,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
    (share, memory): (Option<Share>, Option<Reservation>),
) -> Turn {
    let key = manifest.slice_key(number);
    let judge = Judge::new(world, request);
    let (mut bypass, mut is_old) = (request.bypass, false);
    let mut kept = || {
        let entry = world.store.find(&key)?;
        is_old = !is_usable(&judge, manifest, entry.copy()?);
        (!is_old).then_some(entry)
    };
    if let Some(entry) = kept() {
        return Turn::Kept(entry);
    }
    if is_old {
        bypass = bypass.max(CacheBypass::OriginSide);
    }
    let route = Route::of_slice(world, request, manifest, number);
    // A fetch from the run's owner in the request's own tier joins none of a lower tier, since
    // those may be waiting for this request.
    let place = match route.rank() < request.tier {
        true => (CacheKey::of(&[b"same tier", key.as_bytes()]), request.tier, request.audience()),
        false => (key, route.rank(), request.audience()),
    };
    let mut begun = None;
    let reader = world.fills.join_or_start(
        place,
        |fill| judge.lets_join(fill),
        || {
            let (started, began_at) = (world.ledger.state().applied(), world.host.now());
            let (fill, writer) = Fill::start(started, began_at, bypass, request.headers.clone());
            begun = Some(writer);
            fill
        },
    );
    let Some(writer) = begun else { return Turn::Read(reader) };
    // A fetch may have ended since the look-up; it stores its slice before it leaves its place.
    if let Some(entry) = world.store.find(&key)
        && entry.copy().is_some_and(|slice| is_usable(&judge, manifest, slice))
    {
        world.fills.leave(place, writer.fill());
        return Turn::Kept(entry);
    }
    let request = CacheRequest { bypass, ..request.clone() };
    let (slice, route) = ((manifest.clone(), number), (route, place));
    let task = fetch::fetch(world.clone(), request, slice, writer, route, memory);
    world.host.spawn(task.map(move |()| drop(share)).boxed());
    Turn::Read(reader)
}

/// Whether a stored slice may be sent as a part of `manifest`. A date says nothing about a purge
/// that this node has missed, so then the slice needs a proof of its own (rule R14).
fn is_usable(judge: &Judge<'_>, manifest: &Manifest, slice: &CachedResponse) -> bool {
    if !manifest.is_dated() {
        return judge.slice(slice) != Standing::Old;
    }
    matches!(judge.copy(slice), Gate::Serve(_) | Gate::Softened(..))
        && judge.joins(manifest, slice.object.head.as_of)
}
