//! Answers queries about this node's cache: how full it is, what it has of a URL, what to erase.

mod count;
mod erase;

use std::collections::BTreeMap;
use std::sync::Arc;

use follow::Purpose;
use follow::nodes::Handlers;
use manage::view::Verified;
use offload::spawn_blocking;
use storage::{Condition, DiskStatus, Store};
use wire::caches::{
    Cache, CacheDisk, CacheUsage, CountPurge, ENTRIES_MAX, Erase, Explain, Find, Hits,
    NAMES_BYTES_MAX, PlanPurge, Tagged, Urls,
};
use wire::transfer::{HandOver, HandedOver};

use super::Sources;

const DAY: f64 = 86_400.0;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, Find { urls, max }| async move {
        Ok(find(node, urls, max).await.into_iter().map(|(held, _)| held).collect())
    });
    handlers.add(node, |node, Explain { urls, max }| async move {
        Ok(shortened(find(node, urls, max).await))
    });
    handlers.add(node, |node, request: HandOver| async move {
        if node.world.ledger.state().draining_since(&node.world.name).is_none() {
            return Err(wire::query::QueryError::Refused("it is not drained".into()));
        }
        let Cache { entries, disks, .. } = status(&node);
        let entries = entries + disks.iter().map(|disk| disk.entries).sum::<u64>();
        Ok(HandedOver { entries, ..serve::hand_over(&node.world, request).await })
    });
    handlers.add(node, |node, Erase(urls)| async move { Ok(erase::url(node, urls).await) });
    handlers.add(node, |node, PlanPurge(purge)| async move {
        Ok(count::covered(node, purge, Purpose::Plan).await)
    });
    handlers.add(node, |node, CountPurge { purge, position }| async move {
        Ok(count::covered(node, purge, Purpose::Count(position)).await)
    });
}

pub(super) fn status(node: &Sources) -> Cache {
    let memory = node.store.memory();
    Cache {
        node: node.world.name.to_string(),
        answered: true,
        entries: memory.len() as u64,
        bytes: memory.bytes(),
        bytes_max: memory.bytes_max(),
        disks: node.store.disks().into_iter().map(disk).collect(),
        hits: Some(hits(node)),
        occupancy: Some(node.store.occupancy()),
        shares: usage(&node.store),
    }
}

fn usage(store: &Store) -> Vec<CacheUsage> {
    let mut all = BTreeMap::<_, [Option<u64>; 2]>::new();
    for (name, bytes) in store.memory().usage() {
        all.entry(name).or_default()[0] = Some(bytes);
    }
    for (name, bytes) in store.disk_usage() {
        all.entry(name).or_default()[1] = Some(bytes);
    }
    let all = all.into_iter().map(|(name, [memory_bytes, disk_bytes])| CacheUsage {
        distribution: name.to_string(),
        memory_bytes,
        disk_bytes,
    });
    all.collect()
}

fn hits(node: &Sources) -> Hits {
    let served = node.journal.served();
    let hits: u64 = served.iter().map(|tier| tier.hits).sum();
    // The store counts a hit when it begins, and the journal when it has ended.
    let disk = node.store.disk_hits().min(hits);
    Hits { requests: served.iter().map(|tier| tier.requests).sum(), memory: hits - disk, disk }
}

async fn find(node: Arc<Sources>, urls: Urls, max: u32) -> Vec<Tagged> {
    let max = ENTRIES_MAX.min(max as usize);
    let search = move || {
        let mut found = serve::find(&node.world, &urls, max);
        for (directory, entry) in node.store.search_disks(&urls, max - found.len()) {
            let directory = directory.display().to_string();
            found.extend(serve::describe(&node.world, Some(&directory), &urls, &entry));
        }
        found
    };
    spawn_blocking(search).await.unwrap_or_default()
}

/// Leaves out the names for which an answer has no room.
fn shortened(mut found: Vec<Tagged>) -> Vec<Tagged> {
    let mut bytes = 0;
    for (_, names) in &mut found {
        names.retain(|name| {
            bytes += size_of::<u64>() + name.len();
            bytes <= NAMES_BYTES_MAX
        });
    }
    found
}

/// Reads part `part` of disk number `disk` of this node.
pub(crate) fn verify(store: &Store, disk: u64, part: u64) -> Result<Verified, String> {
    let place = usize::try_from(disk).unwrap_or(usize::MAX);
    let read = store.verify(place, part).map_err(|error| error.to_string())?;
    Ok(match read {
        Some(storage::Verified { intact, damaged, segments: parts }) => {
            let next = if part + 1 < parts { [disk, part + 1] } else { [disk + 1, 0] };
            let next = Some(next).filter(|next| next[0] < store.disks().len() as u64);
            Verified { intact, damaged, next, parts }
        }
        None => Verified { intact: 0, damaged: 0, next: None, parts: 0 },
    })
}

fn disk(status: DiskStatus) -> CacheDisk {
    let DiskStatus { directory, condition, bytes, entries, reads, written_bytes, uptime, dropped } =
        status;
    let per_day = written_bytes as f64 * DAY / uptime.as_secs_f64().max(3_600.0);
    CacheDisk {
        directory: directory.display().to_string(),
        loading: condition == Condition::Loading,
        problem: match condition {
            Condition::Resting(problem) => Some(problem),
            Condition::Loading | Condition::Ready => None,
        },
        entries,
        bytes_max: bytes,
        reads,
        written_bytes,
        written_bytes_per_day: per_day as u64,
        dropped,
    }
}
