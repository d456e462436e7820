//! Finds the download that brings a slice, and reads it as far as that slice.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::FutureExt;
use model::Tier;
use model::limits::{SLICE_BYTES, SLICES_AHEAD_MAX};
use ports::entry::proof::Proof;

use crate::cache::gate::Judge;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::fill::cutter::Cutter;
use crate::fill::download::Download;
use crate::fill::writer::Writer;
use crate::fill::{Fill, Provenance};
use crate::manifest::Manifest;
use crate::representation::Opened;
use crate::route::Route;
use crate::slice::fetch;
use crate::world::World;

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
        let (head, tags) = (&download.head, download.manifest.copy().object.tags.clone());
        let provenance = Provenance { as_of: head.as_of, tags, proof: Proof::of(head) };
        let judge = Judge::new(world, request);
        let is_usable = request.bypass != CacheBypass::All
            && judge.lets_read(&provenance, head.requested_at)
            && judge.joins(manifest, head.as_of);
        is_usable.then_some(download)
    }

    /// Reads on up to slice `number`, and opens it; `None` if it has passed, or is far ahead.
    pub(super) fn open(self: &Arc<Self>, world: &Arc<World>, number: u64) -> Option<Opened> {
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
            world.host.spawn(self.clone().read(world.clone(), body).boxed());
        }
        Some(Opened::Coming(reader?, self.head.as_of))
    }

    fn writer(&self, number: u64) -> Writer {
        let Download { request, manifest, head, .. } = self;
        let (_, writer) =
            Fill::start(head.as_of, head.requested_at, request.bypass, Default::default());
        writer.open(fetch::opening(manifest, number, head.clone(), request.bypass));
        writer
    }

    /// Fills the slices that were asked for, and leaves the rest of `body` for the next reader.
    async fn read(self: Arc<Self>, world: Arc<World>, mut body: Cutter) {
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
            let Download { request, manifest, head, .. } = &*self;
            if body.skip_to(number * SLICE_BYTES).await {
                fetch::fill_slice(
                    &world,
                    request,
                    writer,
                    (manifest, number),
                    head,
                    &mut body,
                    fetch::Way::Download,
                )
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
