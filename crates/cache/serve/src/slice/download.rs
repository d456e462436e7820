//! Finds the download that brings a slice, and reads it as far as that slice.

use std::mem;
use std::sync::Arc;

use futures_channel::oneshot;
use model::Tier;
use model::limits::SLICES_AHEAD_MAX;

use crate::buffer::Provenance;
use crate::buffer::download::{Download, DownloadPart};
use crate::cache::gate::Judge;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fill::collapse::Wanted;
use crate::fill::sources::{FillSource, Sources};
use crate::fill::{self, Resources, Target};
use crate::manifest::Manifest;
use crate::representation::Opened;
use crate::route::Route;
use crate::world::World;
use crate::world::fills::FillKey;

impl Download {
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
        let download = world.fills.downloads.get((manifest.version(), tier))?.upgrade()?;
        let head = &download.manifest.head;
        let provenance = Provenance::of(head, &download.manifest.copy().object.tags);
        let judge = Judge::new(world, request);
        let is_usable = request.bypass != CacheBypass::All
            && judge.lets_read(&provenance, head.requested_at)
            && judge.joins(manifest, head.as_of);
        is_usable.then_some(download)
    }

    /// Reads on up to slice `number`, and opens it; `None` if it has passed, or is far ahead.
    pub(super) fn open(self: &Arc<Self>, world: &Arc<World>, number: u64) -> Option<Opened> {
        let Download { request, manifest, .. } = &**self;
        let mut progress = self.lock();
        let is_near = number < self.end && number <= progress.next + SLICES_AHEAD_MAX;
        let mut new = Vec::new();
        for number in (progress.next..=number).take_while(|_| is_near) {
            let key = FillKey::new(manifest.slice_key(number), request.tier, request);
            let lead = Wanted::new(request, key).lead_alone(world);
            let (successor, rest) = oneshot::channel();
            let successor = Some(successor);
            let body = mem::replace(&mut progress.rest, rest);
            progress.pending.insert(number, lead.writer.fill().clone());
            progress.next += 1;
            new.push((lead, DownloadPart { download: self.clone(), number, body, successor }));
        }
        let reader = progress.pending.get(&number).and_then(|fill| fill.join());
        drop(progress);
        for (lead, part) in new {
            let target = Target::Slice(manifest.clone(), part.number);
            let sources = Sources::local(FillSource::Download(part));
            let request = Box::new(request.clone());
            fill::start(world, request, lead, target, sources, Resources::default());
        }
        Some(Opened::Coming(reader?, manifest.head.as_of))
    }
}
