//! Slices: a large object is stored as a manifest and slices of 1 MiB. The manifest is looked up
//! and revalidated like any object. Slices are cut from the response that brought it, or fetched
//! when a reader reaches them, and are evicted one by one.
//!
//! The manifest decides whether the object is fresh and may be served. A slice belongs to it by its
//! version, and is only checked for hard purges (rule R16). Each tier runs one fetch per slice,
//! shared by all readers. Slices of two versions are never mixed: a slice must have the manifest's
//! strong validator, or the manifest is dropped (rule R3).

mod download;
mod open;
pub(crate) mod assemble;
pub(crate) mod excerpt;

use std::sync::Arc;

use caching::{ByteRange, Condition, Part, Ranged};
use control::PurgeStatus;
use ports::account::Record;

use crate::buffer::Absent;
use crate::buffer::download::Download;
use crate::cache::gate::ServePermit;
use crate::cache::lookup::Found;
use crate::cache::slices::{has_download, is_stored};
use crate::cache_request::CacheRequest;
use crate::manifest::Manifest;
use crate::representation::Sliced;
use crate::world::World;

use open::SliceRequest;

/// Opens the slice with which the response begins. Nothing has been sent yet, so if the object has
/// changed, the request can start over.
pub(crate) async fn open_first(
    world: &Arc<World>,
    request: &CacheRequest,
    sliced: &mut Sliced,
    permit: &ServePermit,
    record: Option<&Record>,
) -> Result<(), Absent> {
    let Sliced { manifest, download, start, .. } = sliced;
    let own = download.take();
    let Some(range) = ranges(manifest, request).into_iter().next() else { return Ok(()) };
    let number = caching::slice_of(range.first);
    *download =
        own.or_else(|| Download::find(world, request, manifest)).filter(|it| it.is_near(number));
    let slice = SliceRequest::new(world, request, manifest, number);
    *start = Some((number, slice.open(download.as_ref(), record).await?));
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
/// which the origin may be unable to send again.
/// A peer that joins the download of a range gets one slice, and the rest from the owners of runs.
pub(crate) fn streamed_to_peer(request: &CacheRequest, sliced: &Sliced) -> Option<ByteRange> {
    let wanted = *ranges(&sliced.manifest, request).first()?;
    let (first, last) = (caching::slice_of(wanted.first), caching::slice_of(wanted.last));
    let has_joined = !sliced.is_own_fetch;
    let is_arriving = sliced
        .download
        .as_ref()
        .is_some_and(|download| download.reaches(last) && !(has_joined && download.is_of_range()));
    (first < last && is_arriving).then_some(wanted)
}

/// Whether what was `found` is a manifest, and the requested slice is stored or may be arriving.
pub(crate) fn is_available(world: &World, request: &CacheRequest, found: &Found) -> bool {
    let manifest = found.copy.as_ref().and_then(|entry| Manifest::of(found.key, entry));
    manifest.zip(request.slice).is_some_and(|(manifest, number)| {
        is_stored(world, &manifest, number) || has_download(world, request, &manifest)
    })
}
