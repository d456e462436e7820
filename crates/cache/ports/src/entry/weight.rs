//! Weight: the memory that an entry uses, with all overhead, so that a cache of tiny objects stays
//! within its budget too.
//!
//! It is the sum of the entry's allocations, rounded up to the allocator's sizes. Memory that
//! several entries share is counted for each.

use std::mem::size_of;

use bytes::Bytes;
use http::HeaderName;
use model::Attributes;

use crate::entry::{CachedResponse, Derived, Entry, Selectors};

/// The reference counters of an `Arc`.
const ARC_BYTES: usize = 16;
/// What `Bytes` allocates in addition once it is shared.
const SHARED_BYTES: u64 = 32;

/// The memory allocated for `bytes`; there are four allocation sizes per power of two.
fn taken(bytes: usize) -> u64 {
    let step = (bytes.next_power_of_two() / 8).max(16);
    bytes.next_multiple_of(step) as u64
}

impl Entry {
    /// Bytes of memory that the entry uses.
    pub fn weight(&self) -> u64 {
        let own = taken(ARC_BYTES + size_of::<Entry>());
        own + match self {
            Entry::Varies(Selectors { fields: names, .. }) => {
                let spelled = |name: &HeaderName| taken(name.as_str().len()) + SHARED_BYTES;
                taken(size_of::<HeaderName>() * names.len())
                    + names.iter().map(spelled).sum::<u64>()
            }
            Entry::Object(copy) | Entry::Manifest(copy) | Entry::Slice(copy) => of_parts(copy),
            Entry::Derived(derived) => {
                let urls = derived.other_urls.iter().map(|url| of_url(url));
                taken(size_of::<Derived>()) + of_parts(&derived.copy) + urls.sum::<u64>()
            }
        }
    }
}

fn of_parts(copy: &CachedResponse) -> u64 {
    let object = &copy.object;
    let tags = match object.tags.marks().len() {
        0 => 0,
        marks => taken(ARC_BYTES + marks * size_of::<u64>()),
    };
    let packed = taken(object.head.headers.bytes()) + SHARED_BYTES;
    let pieces = match object.pieces() {
        [] => 0,
        pieces => {
            let piece = |piece: &Bytes| taken(piece.len()) + SHARED_BYTES;
            let list = taken(ARC_BYTES + size_of_val(pieces));
            list + pieces.iter().map(piece).sum::<u64>()
        }
    };
    of_url(&object.attributes) + tags + packed + pieces
}

fn of_url(Attributes { host, path, .. }: &Attributes) -> u64 {
    let words = [host.as_str(), path.as_str()].map(|word| taken(ARC_BYTES + word.len()));
    taken(ARC_BYTES + size_of::<Attributes>()) + words.iter().sum::<u64>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_fits_the_size_that_the_allocator_has_for_it() {
        assert!(ARC_BYTES + size_of::<Entry>() <= 256, "{} bytes", size_of::<Entry>());
    }

    #[test]
    fn what_is_taken_is_the_next_of_the_allocator_s_sizes() {
        for (bytes, expect) in
            [(1, 16), (17, 32), (100, 112), (1_024, 1_024), (1_025, 1_280), (1_600, 1_792)]
        {
            assert_eq!(taken(bytes), expect, "{bytes}");
        }
    }
}
