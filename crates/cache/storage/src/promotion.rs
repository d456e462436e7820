//! Promotion: which of the small entries that are read from disk get a place in memory.
//!
//! Most would be evicted before their next request, and would only displace others. So an entry is
//! admitted when it is read again so soon that it would still have been there. The table forgets
//! and, rarely, confuses keys; that costs another read, or a place in memory.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::CacheKey;

/// Bytes of memory for which the table has one slot.
const BYTES_PER_SLOT: u64 = 8 * 1024;

/// The keys that were read lately.
pub(crate) struct Promotion {
    /// 32 bits of a key, and of `read_kib` after its last read.
    slots: Box<[AtomicU64]>,
    read_kib: AtomicU64,
    memory_kib: u64,
}

impl Promotion {
    /// For a memory of so many bytes.
    pub(crate) fn to(memory_bytes: u64) -> Promotion {
        let slots = (0..=memory_bytes / BYTES_PER_SLOT).map(|_| AtomicU64::new(0)).collect();
        Promotion { slots, read_kib: AtomicU64::new(0), memory_kib: memory_bytes / 1024 }
    }

    /// Notes that `bytes` were read for `key`, and returns whether they are admitted.
    pub(crate) fn admits(&self, key: &CacheKey, bytes: u64) -> bool {
        let (word, kib) = (key.ring_point(), bytes.div_ceil(1024));
        let now = (self.read_kib.fetch_add(kib, Relaxed) + kib) as u32;
        let slot = &self.slots[word as u32 as usize % self.slots.len()];
        let last = slot.swap(word >> 32 << 32 | u64::from(now), Relaxed);
        last >> 32 == word >> 32 && u64::from(now.wrapping_sub(last as u32)) <= self.memory_kib
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_admitted_if_it_would_still_have_been_in_memory() {
        const MEMORY: u64 = 1 << 24;
        let [one, other] = [b"a", b"b"].map(|name| CacheKey::of(&[name]));
        for (between, is_admitted) in [(0, true), (MEMORY - 1024, true), (MEMORY - 1023, false)] {
            let promotion = Promotion::to(MEMORY);
            assert!(!promotion.admits(&one, 1024) && !promotion.admits(&other, between));
            assert_eq!(promotion.admits(&one, 1024), is_admitted, "{between}");
        }
    }
}
