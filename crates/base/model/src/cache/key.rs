//! The cache key: a strong hash of everything that tells two resources apart.

use std::fmt;
use std::hash::{Hash, Hasher};

use smallvec::SmallVec;

/// A cache key: 256 bits, so that no viewer can find two URLs with the same key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct CacheKey([u8; 32]);

impl CacheKey {
    /// Hashes `parts` in order, each prefixed with its length: two different lists of parts never
    /// have the same key.
    #[inline]
    pub fn of(parts: &[&[u8]]) -> CacheKey {
        let mut all = KeyBytes::new();
        for part in parts {
            all.extend_from_slice(&(part.len() as u64).to_le_bytes());
            all.extend_from_slice(part);
        }
        CacheKey(blake3::hash(&all).into())
    }

    /// The key with these bytes, as a peer sent it.
    pub const fn from_bytes(bytes: [u8; 32]) -> CacheKey {
        CacheKey(bytes)
    }

    /// The key's bytes.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// The key's place on a hash ring.
    #[inline]
    pub fn ring_point(&self) -> u64 {
        u64::from_be_bytes(self.0.as_chunks().0[0])
    }
}

/// A key is a strong hash already, so a table needs only a part of it.
impl Hash for CacheKey {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.ring_point());
    }
}

/// What a part of a key contains. The numbers are hashed into every key, so they are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Distribution = 1,
    Host = 2,
    Path = 3,
    FieldName = 4,
    FieldValue = 5,
    CookieName = 6,
    CookieValue = 7,
    Codings = 8,
    Scheme = 9,
    Detour = 10,
    Port = 20,
    RawQuery = 21,
    ImageFormats = 22,
    TagHeader = 23,
    Esi = 24,
    RuleHeaders = 25,
    Rollout = 26,
}

/// Makes a key from parts, each written as its place, its length and its bytes. Two different lists
/// of parts are never written the same way.
///
/// It collects them before it hashes them: a hasher that takes parts is two kilobytes large.
#[derive(Debug, Default)]
pub struct KeyHasher(KeyBytes);

/// Nearly all keys are made from fewer bytes.
type KeyBytes = SmallVec<[u8; 256]>;

impl KeyHasher {
    /// Adds one part.
    #[inline]
    pub fn part(&mut self, place: Place, bytes: &[u8]) {
        self.0.push(place as u8);
        self.0.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
        self.0.extend_from_slice(bytes);
    }

    /// The key of all parts.
    #[inline]
    pub fn finish(self) -> CacheKey {
        CacheKey(blake3::hash(&self.0).into())
    }
}

impl fmt::Display for CacheKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0[..8].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for CacheKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moving_a_byte_between_parts_changes_the_key() {
        assert_ne!(CacheKey::of(&[b"ab", b"c"]), CacheKey::of(&[b"a", b"bc"]));
        assert_ne!(CacheKey::of(&[b"ab"]), CacheKey::of(&[b"ab", b""]));
        assert_eq!(CacheKey::of(&[b"ab"]), CacheKey::of(&[b"ab"]));
    }

    #[test]
    fn the_same_bytes_in_another_place_are_another_key() {
        let of = |parts: &[(Place, &[u8])]| {
            let mut hasher = KeyHasher::default();
            parts.iter().for_each(|(place, bytes)| hasher.part(*place, bytes));
            hasher.finish()
        };
        let one = of(&[(Place::FieldName, b"a"), (Place::FieldValue, b"b")]);
        assert_ne!(of(&[(Place::FieldName, b"a"), (Place::FieldName, b"b")]), one);
        assert_ne!(of(&[(Place::FieldName, b"ab"), (Place::FieldValue, b"")]), one);
        assert_ne!(of(&[(Place::FieldName, b"a")]), one);
        assert_eq!(of(&[(Place::FieldName, b"a"), (Place::FieldValue, b"b")]), one);
    }
}
