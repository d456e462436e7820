//! Packed fields with the few changes that one response makes to them, such as its `Age`.
//!
//! The stored bytes are shared and stay as they are: a patch notes which names it hides, and packs
//! what it adds. So a head can be written without building a map of it.

use bytes::{BufMut, Bytes};
use http::header::{HeaderMap, HeaderName};

use super::{Fields, KNOWN, NAMES, Name, ROOM, parts, put, unpack_into};

/// What a cache adds to a hit has fewer bytes.
const ADDED_BYTES: usize = 192;

/// A name that is one byte in packed form. Only fields with such names can be patched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Common(u8);

impl Common {
    /// The one that is spelled so. For constants: another name does not compile.
    pub const fn named(name: &str) -> Common {
        const { assert!(NAMES.len() <= u128::BITS as usize, "a patch has a bit for each name") };
        let mut number = 0;
        while !NAMES[number].eq_ignore_ascii_case(name) {
            number += 1;
        }
        Common(number as u8)
    }

    /// The name for a map.
    pub fn as_header(self) -> &'static HeaderName {
        &KNOWN.names()[usize::from(self.0)]
    }
}

/// Stored fields as one response sends them: first those that are not hidden, then the added ones.
#[derive(Clone, Debug)]
pub struct Patched {
    stored: Fields,
    /// A bit for each common name whose stored fields are left out.
    hidden: u128,
    added: Vec<u8>,
}

impl Patched {
    /// The `stored` fields, without a change yet.
    #[inline]
    pub fn of(stored: Fields) -> Patched {
        Patched { stored, hidden: 0, added: Vec::with_capacity(ADDED_BYTES) }
    }

    /// Leaves out the stored fields called `name`.
    #[inline]
    pub fn hide(&mut self, name: Common) {
        self.hidden |= 1 << name.0;
    }

    /// Adds a field after all others. The `value` is our own text, and must be printable ASCII.
    #[inline]
    pub fn append(&mut self, name: Common, value: &str) {
        let is_printable = value.bytes().fold(true, |all, byte| all & matches!(byte, b' '..=b'~'));
        assert!(is_printable, "{value:?} is not a valid header value");
        self.added.put_u8(name.0);
        put(&mut self.added, value.as_bytes());
    }

    /// Adds a field in place of the stored ones called `name`.
    #[inline]
    pub fn replace(&mut self, name: Common, value: &str) {
        self.hide(name);
        self.append(name, value);
    }

    /// The value of the first field called `name`.
    #[inline]
    pub fn get(&self, name: Common) -> Option<&[u8]> {
        let is_named = |given: &Name<'_>| matches!(given, Name::Known(number) if *number == name.0);
        self.parts().find(|(given, _)| is_named(given)).map(|(_, value)| value)
    }

    /// The name and the value of each field.
    pub fn lines(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.parts().map(|(name, value)| match name {
            Name::Known(number) => (NAMES[usize::from(number)].as_bytes(), value),
            Name::Spelled(name) => (name, value),
        })
    }

    /// The same fields in a map.
    pub fn unpack(mut self) -> HeaderMap {
        let added = Bytes::from(std::mem::take(&mut self.added));
        let mut headers = HeaderMap::with_capacity(self.stored.count() + ROOM);
        unpack_into(&mut headers, self.stored.packed(), self.shown());
        unpack_into(&mut headers, &added, parts(&added));
        headers
    }

    fn parts(&self) -> impl Iterator<Item = (Name<'_>, &[u8])> {
        self.shown().chain(parts(&self.added))
    }

    fn shown(&self) -> impl Iterator<Item = (Name<'_>, &[u8])> {
        self.stored.parts().filter(|(name, _)| match name {
            Name::Known(number) => self.hidden & (1 << number) == 0,
            Name::Spelled(_) => true,
        })
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    const AGE: Common = Common::named("age");
    const VIA: Common = Common::named("via");
    const TAG: Common = Common::named("cache-tag");

    #[test]
    fn a_patch_hides_and_adds_fields_but_leaves_the_stored_ones_as_they_are() {
        let lines = [("age", "1"), ("age", "2"), ("via", "a"), ("x-own", "b"), ("cache-tag", "c")];
        let line = |(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value));
        let headers = HeaderMap::from_iter(lines.map(line));
        let stored = Fields::pack_with(&headers, &[Bytes::from_static(b"body")]);
        let mut patched = Patched::of(stored.clone());
        patched.replace(AGE, "7");
        patched.append(VIA, "d");
        patched.hide(TAG);
        let expect = [("via", "a"), ("x-own", "b"), ("age", "7"), ("via", "d")];
        assert!(
            patched.lines().eq(expect.map(|(name, value)| (name.as_bytes(), value.as_bytes())))
        );
        let first = [AGE, VIA, TAG].map(|name| patched.get(name));
        assert_eq!(first, [Some(&b"7"[..]), Some(b"a"), None]);
        assert_eq!(patched.unpack(), HeaderMap::from_iter(expect.map(line)));
        assert_eq!(stored.unpack(), headers);
    }
}
