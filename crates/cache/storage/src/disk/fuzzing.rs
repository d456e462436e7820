//! A cache on any device, without threads, for `tests/fuzz`.

use std::io;
use std::sync::Arc;

use model::CacheKey;
use ports::Ownership;

pub use crate::disk::content::Context;
pub use crate::disk::device::{Device, Wait};
use crate::disk::log::Log;
pub use crate::disk::record::Record;

/// Opens the cache with every record counting as popular, erases the URL with the mark `erased`,
/// appends `records`, and reads those under `keys`.
pub fn append_and_read(
    device: impl Device,
    id: u64,
    erased: u64,
    records: &[Record],
    keys: &[CacheKey],
) -> io::Result<Vec<Record>> {
    let (mut log, mut recall) = Log::open(device, id, Arc::new(|_| true))?;
    while log.recall(&mut recall)? {}
    log.erase(&[erased].into(), None)?;
    records.iter().try_for_each(|record| log.append(record, None, Ownership::Owned).map(drop))?;
    log.flush()?;
    keys.iter().filter_map(|key| log.volume().read(key).transpose()).collect()
}
