//! The buffers that reads fill. They are used again, since a new one has to be zeroed first, and
//! often mapped.

use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use model::limits::BLOCK_BYTES;
use parking_lot::Mutex;

/// The allocator rounds sizes above [`POOLED_BYTES_MIN`] up to multiples of this anyway.
const STEP_BYTES: usize = 4 * 1024;
const POOLED_BYTES_MIN: usize = 14 * 1024;
/// Unused buffers of `BLOCK_BYTES`: 8 MiB.
const SPARE_MAX: usize = 256;
/// Those of each smaller size: under 2 MiB in all.
const SMALLER_SPARE_MAX: usize = 16;

/// Unused buffers, by their number of steps.
#[derive(Clone, Debug, Default)]
pub struct BlockPool(Arc<[Mutex<Buffers>; BLOCK_BYTES / STEP_BYTES + 1]>);

type Buffers = Vec<Box<[u8]>>;

/// A buffer with any content, of which the first `bytes` are used.
pub(super) struct Block {
    buffer: Box<[u8]>,
    bytes: usize,
    /// Where it returns to.
    pool: Option<BlockPool>,
}

impl BlockPool {
    /// A buffer of so many `bytes`, at most `BLOCK_BYTES`.
    pub(super) fn take(&self, bytes: usize) -> Block {
        if bytes <= POOLED_BYTES_MIN {
            return Block { buffer: vec![0; bytes].into(), bytes, pool: None };
        }
        let steps = bytes.div_ceil(STEP_BYTES);
        let spare = self.0[steps].lock().pop();
        let buffer = spare.unwrap_or_else(|| vec![0; steps * STEP_BYTES].into());
        Block { buffer, bytes, pool: Some(self.clone()) }
    }

    /// The number of unused buffers of `BLOCK_BYTES`.
    #[cfg(test)]
    pub(super) fn spare(&self) -> usize {
        self.0[BLOCK_BYTES / STEP_BYTES].lock().len()
    }
}

impl Block {
    pub(super) fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.buffer[..self.bytes]
    }

    pub(super) fn freeze(mut self) -> Bytes {
        match self.pool {
            Some(_) => Bytes::from_owner(self),
            None => mem::take(&mut self.buffer).into(),
        }
    }
}

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.buffer[..self.bytes]
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        let Some(BlockPool(sizes)) = &self.pool else { return };
        let max = if self.buffer.len() == BLOCK_BYTES { SPARE_MAX } else { SMALLER_SPARE_MAX };
        let mut spare = sizes[self.buffer.len() / STEP_BYTES].lock();
        if spare.len() < max {
            spare.push(mem::take(&mut self.buffer));
        }
    }
}
