//! Excerpt: a range of an object that was stored whole, and is now only on a disk.
//!
//! Only its head and the slices of the range are read. They are read before the response begins, so
//! a damaged one is a miss. Such slices are never fetched: the origin may know no ranges.

use std::collections::BTreeSet;

use caching::{ByteRange, Plan, slice_of};
use futures_util::future::BoxFuture;
use model::CacheKey;
use model::limits::SLICE_ATTEMPTS_MAX;
use ports::account::Verdict;
use ports::{Account, Outline};

use crate::cache::lookup::{self, Found};
use crate::cache_request::CacheRequest;
use crate::manifest::Manifest;
use crate::representation::{Form, Opened, Representation, Sliced};
use crate::slice;
use crate::world::World;

/// The response from the object under `key`; `None` unless it may be served as it is, and some of
/// its slices are not needed.
pub(crate) async fn serve(
    world: &World,
    request: &CacheRequest,
    (key, outline): (CacheKey, BoxFuture<'static, Option<Outline>>),
    account: &mut Account,
) -> Option<Representation> {
    let manifest = Manifest::on_disk(key, outline.await?)?;
    servable(world, request, &manifest)?;
    let slices = |range: ByteRange| slice_of(range.first)..=slice_of(range.last);
    let needed: BTreeSet<u64> =
        slice::ranges(&manifest, request).into_iter().flat_map(slices).collect();
    if needed.len() as u64 > slice_of(manifest.length().checked_sub(1)?) {
        return None;
    }
    for number in needed {
        open(world, &manifest, number).await?;
    }
    // A purge may have come meanwhile.
    let (_, permit) =
        servable(world, request, &manifest)?.admit(world, request, account, Verdict::Hit);
    Some(Representation { form: Form::Sliced(Sliced::stored(manifest)), permit })
}

/// Opens a slice from memory or from the disk. The gate has judged it with its head.
async fn open(world: &World, manifest: &Manifest, number: u64) -> Option<Opened> {
    let key = manifest.slice_key(number);
    for _ in 0..SLICE_ATTEMPTS_MAX {
        match world.store.find(&key) {
            Some(entry) => return Some(Opened::Stored(entry)),
            None => world.load_slice(manifest, number)?.await,
        }
    }
    None
}

fn servable(world: &World, request: &CacheRequest, manifest: &Manifest) -> Option<Found> {
    let found = lookup::with(world, request, manifest)?;
    let directives = request.directives();
    (caching::plan(&directives, found.facts(world.host.now())) == Plan::Serve).then_some(found)
}
