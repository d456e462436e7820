//! The signatures of viewers that were correct.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use model::CacheKey;
use model::limits::access::SIGNATURES_REMEMBERED;

/// Signatures that this process has found to be correct: a viewer shows the same one for every
/// part of a video, and checking it again would cost more than the part. Each place remembers the
/// last one.
pub(crate) struct Signatures(Box<[[AtomicU64; 2]]>);

impl Default for Signatures {
    fn default() -> Signatures {
        Signatures((0..SIGNATURES_REMEMBERED).map(|_| Default::default()).collect())
    }
}

impl Signatures {
    pub(crate) fn has(&self, mark: &CacheKey) -> bool {
        let (place, halves) = self.place(mark);
        place.iter().zip(halves).all(|(half, wanted)| half.load(Relaxed) == wanted)
    }

    pub(crate) fn remember(&self, mark: &CacheKey) {
        let (place, halves) = self.place(mark);
        place.iter().zip(halves).for_each(|(half, new)| half.store(new, Relaxed));
    }

    /// The place for `mark`, and the 128 bits that are stored there.
    fn place(&self, mark: &CacheKey) -> (&[AtomicU64; 2], [u64; 2]) {
        let words = mark.as_bytes().as_chunks::<8>().0;
        let word = |at: usize| u64::from_le_bytes(words[at]);
        (&self.0[word(2) as usize % self.0.len()], [word(0), word(1)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_remembers_the_last_signature() {
        let signatures = Signatures(Box::new([Default::default()]));
        let [one, other] = [b"one", b"two"].map(|name| CacheKey::of(&[name]));
        assert!(!signatures.has(&one));
        signatures.remember(&one);
        assert!(signatures.has(&one) && !signatures.has(&other));
        signatures.remember(&other);
        assert!(!signatures.has(&one) && signatures.has(&other));
    }
}
