//! How much memory the sites with a minimum or a maximum share use.
//!
//! A minimum is divided among the shards, so that each can always evict something. A maximum holds
//! for all shards together, so that an object may be as large as the whole share.

use std::collections::{HashMap, VecDeque};
use std::num::NonZeroU16;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use model::DistributionName;
use model::cache_share::Percentages;
use model::limits::DISTRIBUTIONS_MAX;

use crate::memory::queues::Ticket;

const _: () = assert!(DISTRIBUTIONS_MAX < u16::MAX as usize, "every site can have an id");

/// The number of a site with a share. It fits into the padding of a table entry.
#[derive(Clone, Copy)]
pub(super) struct SiteId(NonZeroU16);

/// The sites with a share, as all shards know them.
pub(super) type Sites = HashMap<DistributionName, (SiteId, Arc<Site>)>;

/// A site with a share.
pub(super) struct Site {
    /// Bytes that others cannot evict from one shard.
    shard_min: u64,
    /// Bytes that it may have in all shards together.
    pub(super) max: Option<u64>,
    bytes: AtomicU64,
    /// Counts its evictions, which go round the shards.
    evictions: AtomicUsize,
}

/// What the sites with a share have in one shard.
#[derive(Default)]
pub(super) struct Usage {
    sites: Arc<Sites>,
    parts: Vec<Part>,
    /// Bytes in use that minimums cover.
    reserved: u64,
}

/// What one site has in one shard.
pub(super) struct Part {
    site: Arc<Site>,
    bytes: u64,
    /// The number of its values.
    pub(super) len: usize,
    /// The order in which it evicts its own values (CLOCK).
    pub(super) tickets: VecDeque<Ticket>,
}

/// The sites with these `shares` of `shards` shards of `shard_bytes` each.
pub(super) fn sites(
    shares: impl IntoIterator<Item = (DistributionName, Percentages)>,
    shards: u64,
    shard_bytes: u64,
) -> Sites {
    let ids = (1..=u16::MAX).filter_map(NonZeroU16::new).map(SiteId);
    let site = |(id, (name, share)): (SiteId, (DistributionName, Percentages))| {
        let (shard_min, max) = (share.min_of(shard_bytes), share.max_of(shard_bytes * shards));
        let (bytes, evictions) = Default::default();
        (name, (id, Arc::new(Site { shard_min, max, bytes, evictions })))
    };
    ids.zip(shares).map(site).collect()
}

impl Site {
    /// Bytes of its values in all shards.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// The shard from which it evicts next, of so many.
    pub(super) fn next_shard(&self, shards: usize) -> usize {
        self.evictions.fetch_add(1, Relaxed) % shards
    }
}

impl Usage {
    /// Nothing of `sites`.
    pub(super) fn of(sites: Arc<Sites>) -> Usage {
        let mut all: Vec<_> = sites.values().cloned().collect();
        all.sort_unstable_by_key(|(id, _)| id.0);
        let part = |(_, site)| Part { site, bytes: 0, len: 0, tickets: VecDeque::new() };
        Usage { parts: all.into_iter().map(part).collect(), sites, reserved: 0 }
    }

    /// The sites with a share.
    pub(super) fn sites(&self) -> &Arc<Sites> {
        &self.sites
    }

    /// The site of this name, if it has a share.
    pub(super) fn find(&self, name: Option<&DistributionName>) -> Option<&(SiteId, Arc<Site>)> {
        self.sites.get(name?)
    }

    /// Bytes in use that minimums cover.
    pub(super) fn reserved(&self) -> u64 {
        self.reserved
    }

    /// What the site has here.
    pub(super) fn part(&mut self, id: SiteId) -> &mut Part {
        &mut self.parts[usize::from(id.0.get()) - 1]
    }

    /// Counts a value of the site.
    pub(super) fn add(&mut self, id: SiteId, ticket: Ticket, bytes: u64) {
        let part = self.part(id);
        let before = part.reserved();
        part.site.bytes.fetch_add(bytes, Relaxed);
        (part.bytes, part.len) = (part.bytes + bytes, part.len + 1);
        part.tickets.push_back(ticket);
        self.reserved += part.reserved() - before;
    }

    /// Stops counting a value of the site.
    pub(super) fn subtract(&mut self, id: SiteId, bytes: u64) {
        let part = self.part(id);
        let before = part.reserved();
        part.site.bytes.fetch_sub(bytes, Relaxed);
        (part.bytes, part.len) = (part.bytes - bytes, part.len - 1);
        self.reserved -= before - part.reserved();
    }
}

impl Part {
    /// Whether the site has a minimum.
    pub(super) fn has_minimum(&self) -> bool {
        self.site.shard_min > 0
    }

    /// Whether its minimum covers all that it has.
    pub(super) fn is_protected(&self) -> bool {
        self.bytes <= self.site.shard_min
    }

    fn reserved(&self) -> u64 {
        self.bytes.min(self.site.shard_min)
    }
}

#[cfg(test)]
mod tests;
