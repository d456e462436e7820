//! How often each key was requested lately, in two bytes for each.
//!
//! A key's bucket holds the four that were requested last, each as 14 bits of its print and a count.
//! So the table forgets old keys by itself. One new key in 4,000 is taken for a known one.

const WAYS: usize = 4;
const COUNT_BITS: u32 = 2;
const COUNT_MAX: u16 = (1 << COUNT_BITS) - 1;
const BUCKETS_MIN: usize = 64;

/// The last keys, with the number of their requests.
pub(super) struct History {
    /// Their number is a power of two.
    buckets: Vec<[u16; WAYS]>,
}

impl Default for History {
    fn default() -> History {
        History { buckets: vec![[0; WAYS]; BUCKETS_MIN] }
    }
}

impl History {
    /// Changes the count of a key, which ends at three, and returns what it was before.
    pub(super) fn update(&mut self, print: u64, change: impl FnOnce(usize) -> usize) -> usize {
        let index = print as usize % self.buckets.len();
        let bucket = &mut self.buckets[index];
        let tag = (print >> 32) as u16 & !COUNT_MAX;
        let way = bucket.iter().position(|slot| slot & !COUNT_MAX == tag);
        let before = way.map_or(0, |way| usize::from(bucket[way] & COUNT_MAX));
        bucket[..=way.unwrap_or(WAYS - 1)].rotate_right(1);
        bucket[0] = tag | change(before).min(COUNT_MAX.into()) as u16;
        before
    }

    /// Makes room for one to three times as many `keys`. Growing forgets none.
    pub(super) fn resize(&mut self, keys: usize) {
        let wanted = keys.div_ceil(WAYS).max(BUCKETS_MIN);
        while self.buckets.len() < wanted {
            self.buckets.extend_from_within(..);
        }
        if self.buckets.len() > 3 * wanted {
            self.buckets.truncate(wanted.next_power_of_two());
            self.buckets.shrink_to_fit();
        }
    }
}
