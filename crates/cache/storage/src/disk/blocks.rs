//! The buffers that reads fill. They are used again, since a new one has to be zeroed first, and
//! often mapped.

use std::mem;
use std::sync::Mutex;

use bytes::Bytes;
use model::limits::BLOCK_BYTES;

use crate::disk::lock;

/// 8 MiB.
const SPARE_MAX: usize = 256;

static SPARE: Mutex<Vec<Box<[u8]>>> = Mutex::new(Vec::new());

/// A buffer with any content.
pub(super) struct Block(pub(super) Box<[u8]>);

impl Block {
    /// One of so many `bytes`.
    pub(super) fn take(bytes: usize) -> Block {
        let spare = if bytes == BLOCK_BYTES { lock(&SPARE).pop() } else { None };
        Block(spare.unwrap_or_else(|| vec![0; bytes].into()))
    }

    pub(super) fn freeze(mut self) -> Bytes {
        if self.0.len() == BLOCK_BYTES {
            Bytes::from_owner(self)
        } else {
            mem::take(&mut self.0).into()
        }
    }
}

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        if self.0.len() == BLOCK_BYTES {
            let mut spare = lock(&SPARE);
            if spare.len() < SPARE_MAX {
                spare.push(mem::take(&mut self.0));
            }
        }
    }
}
