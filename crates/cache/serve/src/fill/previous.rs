//! The previous owners as a source of a fill.
//!
//! A slice or a derived object is passed on to the readers. An object is only stored, and they look
//! it up again: it may be stale, or be the list of the fields that select its variants.

use std::sync::Arc;

use model::limits::RESUMED_SLICES_MIN;
use model::{CacheKey, NodeName};
use ports::{CachedResponse, Entry};
use wire::transfer::Filter;

use super::sources::FillSource;
use super::{FillTask, Step, Target};
use crate::buffer::FillHead;
use crate::cache::gate::Judge;
use crate::cache::{keep, lookup, slices};
use crate::cache_request::{CacheBypass, Purpose};
use crate::manifest::Manifest;
use crate::transfer::search::{Fallback, Search};

impl FillTask<'_> {
    /// The previous owners, if they are the next source. An owner asks them before it turns to the
    /// next tier, and any regional or shield before it turns to the origin.
    pub(super) fn previous_owners(&mut self) -> Option<FillSource> {
        // A fill is only unshared if the last response was uncacheable, so no cache has one.
        if self.sources.has_searched || !self.listing.is_shared || !self.may_search() {
            return None;
        }
        let fallback = match (&self.sources.route, self.target) {
            (Some(route), _) if route.object_owner.is_some() => return None,
            (Some(route), _) if route.is_at_origin() => Fallback::Origin,
            (Some(route), _) if route.begins_at_owner(self.request) => Fallback::Parent,
            (None, Target::Derived { has_owner: true, .. }) => Fallback::Compute,
            _ => return None,
        };
        self.sources.has_searched = true;
        if self.stale().and_then(|it| it.copy()).is_some_and(|it| !self.may_be_fresher(it)) {
            return None;
        }
        let keys = self.wanted_keys();
        Search::plan(self.world, self.request, &keys, fallback, self.peer_without_copy())
            .map(FillSource::PreviousOwners)
    }

    /// The peer that has asked for all of this object without validators, and so has no copy.
    fn peer_without_copy(&self) -> Option<&NodeName> {
        let request = self.request;
        request.peer.as_ref().filter(|_| {
            self.is_object()
                && request.purpose == Purpose::Peer
                && request.slice.is_none()
                && !request.speaks_of_a_copy()
        })
    }

    fn wanted_keys(&self) -> Vec<CacheKey> {
        match self.target {
            Target::Object { .. } if self.listing.key.key != self.request.key => {
                self.request.variants(&lookup::selectors(self.world, &self.request.key)).collect()
            }
            _ => vec![self.listing.key.key],
        }
    }

    /// Not after several moves, nor if only the origin will do: past all caches, or to compare.
    pub(super) fn may_search(&self) -> bool {
        !self.resources.skips_search
            && self.request.bypass != CacheBypass::All
            && self.expected().is_none()
    }

    /// Whether another node's copy could save the revalidation of this one. Not if none is ever
    /// fresh, or if this one is, since a reload or a soft purge then covers theirs too.
    fn may_be_fresher(&self, CachedResponse { object, terms, .. }: &CachedResponse) -> bool {
        let age = object.head.age_at(self.world.host.now());
        !terms.no_cache && !terms.lifetime.is_zero() && !terms.is_fresh_at(age)
    }

    /// The next step, if a node has the entry.
    pub(super) async fn search(&mut self, search: &Search) -> Option<Step> {
        let FillTask { world, request, .. } = *self;
        let filter = if self.stale().is_some() { Filter::Fresh } else { Filter::Any };
        let keys = self.wanted_keys();
        let (key, entry) = search.find(world, &keys, filter).await?;
        let replaced = &world.fills.marks.replaced;
        if Manifest::of(key, &entry).is_some_and(|it| replaced.has(it.version(), world.host.now()))
        {
            return None;
        }
        let copy = match (self.target, &*entry) {
            (Target::Object { .. }, Entry::Varies(_)) if self.stale().is_some() => return None,
            (Target::Object { .. }, _) if self.file().may_be_hidden_by(&entry) => return None,
            (Target::Object { .. }, _) => {
                self.move_last_slice(search, key, &entry).await;
                return keep::moved_for(world, request, key, entry).then_some(Step::Moved);
            }
            (Target::Slice(manifest, _), Entry::Slice(copy))
                if slices::is_usable(&Judge::new(world, request), manifest, copy) =>
            {
                copy
            }
            (Target::Derived { .. }, Entry::Derived(derived)) => &derived.copy,
            (Target::Slice(..) | Target::Derived { .. }, _) => return None,
        };
        let object = &copy.object;
        let fill_head = FillHead::shared(
            key,
            object.head.unpacked(),
            object.tags.clone(),
            Some(object.body_bytes),
        );
        Some(Step::Store(entry, Arc::new(fill_head), None))
    }

    /// Also moves a late slice, or the manifest would count as a download that has barely begun.
    async fn move_last_slice(&mut self, search: &Search, key: CacheKey, entry: &Arc<Entry>) {
        let Some(manifest) = Manifest::of(key, entry) else { return };
        for number in [manifest.last_slice(), RESUMED_SLICES_MIN] {
            let key = manifest.slice_key(number);
            if slices::is_barely_begun(self.world, self.request, manifest.key, entry)
                && let Some((_, slice)) = search.find(self.world, &[key], Filter::Any).await
            {
                keep::moved(self.world, key, slice, true);
            }
        }
    }
}
