//! Inventory: goes through the whole cache, to count what a purge covers, to delete purged copies,
//! and to check the hits of other nodes.
//!
//! It does not decide what may be served; the gate does.

use std::sync::Arc;

use control::{Names, PurgeStatus, State};
use http::header::ETAG;
use model::{
    Attributes, CacheKey, DistributionName, Invalidation, LogPosition, Object, RequestHeaders, Tags,
};
use ports::resolved::Resolved;
use ports::{CachedResponse, Entry};
use wire::exchange::{Finding, Sample};

use crate::cache::rewritten;
use crate::world::World;

/// The number of entries read at a time.
const PAGE: usize = 1_024;

/// Goes through the cache for the copies that one purge covers. Each step reads one page, and
/// returns the number of copies on it and the bytes of their bodies.
pub struct Search {
    world: Arc<World>,
    distribution: DistributionName,
    /// A map like that of the known purges, with only this purge in it.
    purged: control::Purged<LogPosition>,
    /// Whether the purge is in the log already.
    is_done: bool,
    after: Option<CacheKey>,
}

impl Search {
    /// For what `purge` would remove.
    pub fn of_plan(world: Arc<World>, purge: &Invalidation) -> Search {
        // No copy is as new as this.
        Search::new(world, purge, LogPosition::new(u16::MAX, 0), false)
    }

    /// For what `purge` has covered since `position`. Copies that may never be served again are
    /// deleted.
    pub fn of_purge(world: Arc<World>, purge: &Invalidation, position: LogPosition) -> Search {
        Search::new(world, purge, position, true)
    }

    fn new(
        world: Arc<World>,
        purge: &Invalidation,
        position: LogPosition,
        is_done: bool,
    ) -> Search {
        let (mut purged, distribution) = (control::Purged::default(), purge.distribution.clone());
        let state = Arc::clone(&world.ledger.state());
        let merges = state.distribution(&distribution).is_some_and(|known| known.merge_slashes);
        for scope in &purge.scopes {
            match merges {
                true => purged.purge(state.secret(), &scope.with_slashes_merged(), position),
                false => purged.purge(state.secret(), scope, position),
            }
        }
        Search { world, distribution, purged, is_done, after: None }
    }

    /// The copies and bytes that `entry` counts for, and whether it can be deleted; `None` unless
    /// the purge covers it.
    pub fn count_entry(&self, state: &State, entry: &Entry) -> Option<(u64, u64, bool)> {
        let copy = entry.copy().filter(|copy| self.covers(state, copy))?;
        let Object { attributes, tags, head, .. } = &copy.object;
        let is_gone =
            self.is_done && state.purge_status(attributes, tags, head.as_of) == PurgeStatus::Hard;
        Some((entry.is_object().into(), entry.content_bytes(), is_gone))
    }

    /// Whether the purge covers `copy`, and no earlier one that this node knows.
    fn covers(&self, state: &State, copy: &CachedResponse) -> bool {
        let Object { attributes, tags, head, .. } = &copy.object;
        let is_named = |url: &Attributes| {
            self.purged.covers(&Names::of(state.secret(), url, tags), head.as_of)
        };
        attributes.distribution == self.distribution
            && (is_named(attributes) || rewritten::urls(&copy.object).any(|url| is_named(&url)))
            && (self.is_done
                || state.purge_status(attributes, tags, head.as_of) != PurgeStatus::Hard)
    }
}

impl Iterator for Search {
    type Item = (u64, u64);

    fn next(&mut self) -> Option<(u64, u64)> {
        let page = self.world.store.page(self.after, PAGE);
        self.after = Some(page.last()?.0);
        let state = self.world.ledger.state();
        let (mut copies, mut bytes) = (0, 0);
        for (key, entry) in &page {
            let Some((count, size, is_gone)) = self.count_entry(&state, entry) else { continue };
            if is_gone {
                self.world.store.drop_if(key, entry);
            }
            copies += count;
            bytes += size;
        }
        Some((copies, bytes))
    }
}

/// Whether a purge in `state` covers `entry`, so that it may never be served again.
pub fn is_purged(state: &State, entry: &Entry) -> bool {
    entry.copy().is_some_and(|copy| {
        let Object { attributes, tags, head, .. } = &copy.object;
        let mut urls = entry.other_urls().iter().chain([attributes]);
        urls.any(|url| state.purge_status(url, tags, head.as_of) == PurgeStatus::Hard)
    })
}

/// The result of one step of a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Swept {
    /// The key after which the next step begins; `None` at the end.
    pub next: Option<CacheKey>,
    /// The number of deleted copies.
    pub copies: u64,
    /// The bytes of their bodies.
    pub bytes: u64,
}

/// Deletes the copies that `state` has purged on the page of keys after `after`, so that their memory is
/// free before anybody requests them again.
pub fn sweep(world: &World, state: &State, after: Option<CacheKey>) -> Swept {
    let page = world.store.page(after, PAGE);
    let next = page.last().map(|(key, _)| *key).filter(|_| page.len() == PAGE);
    let mut swept = Swept { next, copies: 0, bytes: 0 };
    for (key, entry) in &page {
        if is_purged(state, entry) {
            world.store.drop_if(key, entry);
            swept.copies += u64::from(entry.is_object());
            swept.bytes += entry.content_bytes();
        }
    }
    swept
}

/// Whether another node was right to serve `sample`, by the purges and the copy on this node.
pub fn judge(world: &World, sample: &Sample) -> Finding {
    let attributes = Attributes {
        distribution: sample.distribution.clone(),
        host: sample.host.host.clone(),
        path: sample.path.clone(),
    };
    let state = world.ledger.state();
    let tags = Tags::from_marks(sample.tags.clone());
    let purged = state.last_hard_purge(&attributes, &tags);
    if state.applied() < sample.applied || purged > sample.applied {
        return Finding::Unknown;
    }
    if purged > sample.as_of {
        return Finding::Old;
    }
    let Some(distribution) = state.distribution(&sample.distribution) else {
        return Finding::Unknown;
    };
    let resolved = Resolved::of(distribution.clone(), Arc::new(attributes));
    let behavior = resolved.behavior();
    let mut headers = RequestHeaders::default();
    headers.metadata.port = sample.host.port;
    let key = resolved.key(&headers);
    // The sample does not name the other parts of the key, so this copy may be another variant.
    let entry = world.store.find(&key).filter(|_| policy::is_by_url_alone(behavior));
    let Some(copy) = entry.as_deref().and_then(|entry| entry.copy()) else {
        return Finding::Sound;
    };
    let head = &copy.object.head;
    let etag = head.headers.get(&ETAG).unwrap_or_default();
    // Two responses of one log position may come from two fetches; with equal tags too, from one.
    let same_fetch = head.as_of == sample.as_of && copy.object.tags == tags;
    match same_fetch && head.status.is_success() && etag != sample.etag && !etag.is_empty() {
        true => Finding::Differs,
        false => Finding::Sound,
    }
}
