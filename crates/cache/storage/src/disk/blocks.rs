//! The buffers that reads fill. They are used again, since a new one has to be zeroed first, and
//! often mapped.

use std::mem;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use model::limits::BLOCK_BYTES;

use crate::disk::lock;

/// 8 MiB.
const SPARE_MAX: usize = 256;

/// Unused buffers of `BLOCK_BYTES`.
#[derive(Clone, Debug, Default)]
pub struct BlockPool(pub(super) Arc<Mutex<Vec<Box<[u8]>>>>);

/// A buffer that returns to its pool.
struct Pooled(Box<[u8]>, BlockPool);

impl BlockPool {
    /// A buffer of so many `bytes`, with any content.
    pub(super) fn take(&self, bytes: usize) -> Box<[u8]> {
        let spare = if bytes == BLOCK_BYTES { lock(&self.0).pop() } else { None };
        spare.unwrap_or_else(|| vec![0; bytes].into())
    }

    pub(super) fn freeze(&self, block: Box<[u8]>) -> Bytes {
        match block.len() {
            BLOCK_BYTES => Bytes::from_owner(Pooled(block, self.clone())),
            _ => block.into(),
        }
    }
}

impl AsRef<[u8]> for Pooled {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        let Pooled(block, BlockPool(spare)) = self;
        let mut spare = lock(spare);
        if spare.len() < SPARE_MAX {
            spare.push(mem::take(block));
        }
    }
}
