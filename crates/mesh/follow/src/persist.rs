//! Persist: what a parent sends is stored, and then applied.
//!
//! A change of the configuration waits for the disk, so that no crash takes it back (R32). Purges
//! do not.

use bytes::Bytes;
use model::LogPosition;
use model::limits::SNAPSHOT_BYTES_MAX;

use crate::Follow;
use crate::apply::{ApplyError, after};
use crate::decoded::Decoded;

/// The number of entries on disk before a snapshot replaces them.
const SHELF_ENTRIES_MAX: u64 = 8_192;

/// Stores and applies `entries`, the first of which is at `first`.
pub(crate) async fn entries(
    node: &Follow,
    first: LogPosition,
    entries: &[Bytes],
) -> Result<(), ApplyError> {
    node.replica.check_next(first)?;
    // A voter also gets them from its Raft log.
    if rest(first, entries, node.replica.applied()).is_empty() {
        append(node, first, entries);
        return Ok(());
    }
    let decoded = Decoded::of(first, entries);
    append(node, first, decoded.entries);
    if let Some(position) = decoded.last_change() {
        sync(node, position).await;
    }
    node.replica.apply_decoded(decoded).map(drop)
}

/// Adds `part` to the parts `received` so far. With the last one, stores and installs the snapshot.
pub(crate) async fn snapshot_part(
    node: &Follow,
    received: &mut Vec<u8>,
    part: &[u8],
    is_last: bool,
) -> Result<(), ApplyError> {
    if received.len() + part.len() > SNAPSHOT_BYTES_MAX {
        return Err(ApplyError::TooLong(SNAPSHOT_BYTES_MAX));
    }
    received.extend_from_slice(part);
    if is_last { snapshot(node, std::mem::take(received).into()).await } else { Ok(()) }
}

async fn snapshot(node: &Follow, snapshot: Bytes) -> Result<(), ApplyError> {
    let state = node.replica.decode(&snapshot)?;
    if state.applied() > node.shelf.last() {
        node.shelf.replace(state.applied(), snapshot);
    }
    sync(node, state.applied()).await;
    node.replica.replace(state);
    Ok(())
}

async fn sync(node: &Follow, position: LogPosition) {
    *node.storing_since.lock() = Some(node.host.now());
    node.shelf.sync(position).await;
    node.storing_since.lock().take();
}

/// If the disk lacks entries before these, or has too many, a snapshot replaces them first.
fn append(node: &Follow, first: LogPosition, entries: &[Bytes]) {
    let shelf = &node.shelf;
    let is_full = shelf.entries() >= SHELF_ENTRIES_MAX || shelf.needs_snapshot();
    if (is_full || first > after(shelf.last())) && node.replica.applied() >= shelf.last() {
        let (position, snapshot) = node.replica.snapshot();
        shelf.replace(position, snapshot);
    }
    let missing = rest(first, entries, shelf.last());
    if !missing.is_empty() {
        shelf.append(after(shelf.last()), missing);
    }
}

/// Those of `entries` that continue after `last`; none if there is a gap.
fn rest(first: LogPosition, entries: &[Bytes], last: LogPosition) -> &[Bytes] {
    let known = after(last).packed().checked_sub(first.packed());
    known.and_then(|known| entries.get(usize::try_from(known).ok()?..)).unwrap_or_default()
}
