//! Divides the cache's memory among the store, the fills and the queues of the disks.

use std::sync::Arc;

use follow::Replica;
use machine::Machine;
use serve::Fills;
use storage::{Memory, Store, Surroundings};

use crate::config::{CacheSettings, Config};

/// The part of the cache's memory for bodies that are still being fetched: one eighth.
const FILLS_SHARE: u64 = 8;
/// The part of the cache's memory for the store, in eighths. The store takes another eighth of that
/// for evicted objects that are still being read. The rest is for the invalidation map, queues and
/// the allocator's overhead.
const STORE_EIGHTHS: u64 = 6;
/// Bytes of objects that may wait to be written to a disk: a quarter of the cache's memory, and at
/// least as many as arrive while the writer waits for a processor. Most of them are in the store
/// anyway.
const QUEUE_SHARE: u64 = 4;
const QUEUE_BYTES_MIN: u64 = 8 * 1024 * 1024;
/// The maximum number of shards in the memory store, each with its own lock.
const SHARDS: usize = 16;

pub(crate) fn fills(config: &Config) -> Fills {
    Fills::new(config.cache.memory_bytes / FILLS_SHARE)
        .sharing(config.fetches_per_viewer_max, config.streams_per_viewer_max)
}

pub(crate) fn store(cache: &CacheSettings, replica: &Arc<Replica>) -> anyhow::Result<Store> {
    let CacheSettings { memory_bytes, disks, .. } = cache;
    let memory = Memory::new(memory_bytes / 8 * STORE_EIGHTHS, SHARDS);
    let replica = replica.clone();
    let surroundings = Surroundings {
        host: Arc::new(Machine),
        secret: Arc::new(move || *replica.state().secret()),
        queued_bytes_max: (memory_bytes / QUEUE_SHARE).max(QUEUE_BYTES_MIN),
    };
    Ok(Store::new(memory).over(disks.clone(), &surroundings)?)
}
