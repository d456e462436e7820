//! Slices: a large object is stored as a manifest and slices of 1 MiB. The manifest is looked up
//! and revalidated like any object. Slices are fetched when a reader reaches them, and evicted one
//! by one.
//!
//! The manifest decides whether the object is fresh and may be served. A slice belongs to it by its
//! version, and is only checked for hard purges (rule R16). Each tier runs one fetch per slice,
//! shared by all readers. Slices of two versions are never mixed: a slice must have the manifest's
//! strong `ETag`, or the manifest is dropped (rule R3).

pub(crate) mod fetch;
pub(crate) mod assemble;
pub(crate) mod excerpt;

use std::sync::Arc;

use caching::{ByteRange, Condition, Ranged};
use control::Standing;
use futures_util::FutureExt;
use http::Method;
use model::limits::SLICE_ATTEMPTS_MAX;
use wire::exchange::Failure;

use crate::account::{Account, Verdict};
use crate::cache::entry::Entry;
use crate::cache::gate::{Arrival, Judge};
use crate::cache::manifest::Manifest;
use crate::cache_request::{Asker, CacheBypass, CacheRequest};
use crate::fetch::fill::reader::Reader;
use crate::fetch::fill::{Absent, Fill};
use crate::fetch::route::Route;
use crate::fetch::share::{self, Share};
use crate::representation::{Opened, Representation};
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
    let at_hand = sliced.start.as_ref().map(|(number, _)| *number);
    if let Some(number) = first.filter(|first| Some(*first) != at_hand) {
        match open(world, request, &sliced.manifest, number).await {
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
    if first.is_none() {
        sliced.start = None;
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
    if request.asker == Asker::Peer {
        let slice = |number| caching::slice_range(number, length);
        return request.slice.and_then(slice).or(slice(0)).into_iter().collect();
    }
    match caching::resolve(&request.asked, &request.headers, head.status, &head.headers, length) {
        Ranged::Whole => vec![ByteRange { first: 0, last: length.saturating_sub(1) }],
        Ranged::Part(range) => vec![range],
        Ranged::Parts(ranges) => ranges,
        Ranged::Unsatisfiable => Vec::new(),
    }
}

/// Opens a slice: from the store, from a fetch in progress, or by fetching it. If another version
/// arrives, the origin itself is asked, past all caches, before the manifest is dropped.
pub(crate) async fn open(
    world: &Arc<World>,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
) -> Result<Opened, Closed> {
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
    for _ in 0..SLICE_ATTEMPTS_MAX {
        let share = match world.store.find(&key) {
            Some(_) => None,
            None => share::of(&world.fills.by_viewer, &request).await,
        };
        let reader = match turn(world, &request, manifest, number, share) {
            Turn::Kept(entry) => {
                world.store.note_hit(&key, &entry);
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

/// Starts to fetch slice `number`, unless it is stored or being fetched.
pub(crate) fn fetch_ahead(
    world: &Arc<World>,
    request: &CacheRequest,
    manifest: &Manifest,
    number: u64,
) {
    let key = manifest.slice_key(number);
    if world.store.find(&key).is_none()
        && manifest.load(world, number).is_none()
        && let Ok(share) = share::spare(&world.fills.by_viewer, request)
    {
        let request = CacheRequest { slice: Some(number), ..request.clone() };
        drop(turn(world, &request, manifest, number, share));
    }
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
    share: Option<Share>,
) -> Turn {
    let key = manifest.slice_key(number);
    let judge = Judge::new(world, request);
    let (mut bypass, mut is_old) = (request.bypass, false);
    let mut kept = || {
        let entry = world.store.find(&key)?;
        is_old = judge.slice(entry.copy()?) == Standing::Old;
        (!is_old).then_some(entry)
    };
    if let Some(entry) = kept() {
        return Turn::Kept(entry);
    }
    if is_old {
        bypass = bypass.max(CacheBypass::OriginSide);
    }
    let place = (key, Route::plan(world, request).rank(), request.audience());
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
        && entry.copy().is_some_and(|slice| judge.slice(slice) != Standing::Old)
    {
        world.fills.leave(place, writer.fill());
        return Turn::Kept(entry);
    }
    let request = CacheRequest { bypass, ..request.clone() };
    let task = fetch::fetch(world.clone(), request, manifest.clone(), number, writer, place);
    world.host.spawn(task.map(move |()| drop(share)).boxed());
    Turn::Read(reader)
}
