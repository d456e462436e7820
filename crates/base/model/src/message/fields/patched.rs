//! Packed fields with the few changes that one response makes to them, such as its `Age`.
//!
//! The stored bytes are shared and stay as they are: a patch notes which names it hides, and packs
//! what it adds. So a head can be written without building a map of it.

use bytes::Bytes;
use http::header::{HeaderMap, HeaderName, HeaderValue};

use super::{Fields, KNOWN, NAMES, Name, ROOM, parts, put, unpack_into};

/// What a cache adds to a hit has fewer bytes.
const ADDED_BYTES: usize = 256;
/// Stands for all names that are not common.
const SPELLED_NUMBER: u8 = 127;
const CONTENT_LENGTH: Common = Common::named("content-length");

/// A name that is one byte in packed form. Only fields with such names can be patched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Common(u8);

impl Common {
    /// The one that is spelled so. For constants: another name does not compile.
    pub const fn named(name: &str) -> Common {
        const { assert!(NAMES.len() <= SPELLED_NUMBER as usize, "a patch has a bit for each name") };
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

    #[inline]
    pub(super) fn is(self, name: &Name<'_>) -> bool {
        matches!(name, Name::Known(number) if *number == self.0)
    }
}

/// A set of names. A `u128` would make every response larger, by its alignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Names([u64; 2]);

impl Names {
    #[inline]
    pub(super) fn of(names: &[Common]) -> Names {
        let mut set = Names::default();
        names.iter().for_each(|name| set.insert(*name));
        set
    }

    #[inline]
    pub(super) fn has(self, name: &Name<'_>) -> bool {
        match name {
            Name::Known(number) => self.contains(Common(*number)),
            Name::Spelled(_) => self.contains(Common(SPELLED_NUMBER)),
        }
    }

    #[inline]
    fn insert(&mut self, Common(number): Common) {
        self.0[usize::from(number >= 64)] |= 1 << (number % 64);
    }

    #[inline]
    fn contains(self, Common(number): Common) -> bool {
        self.0[usize::from(number >= 64)] & 1 << (number % 64) != 0
    }
}

/// Stored fields as one response sends them: first those that are not hidden, then the added ones.
#[derive(Clone, Debug)]
pub struct Patched {
    stored: Fields,
    /// The names whose stored fields are left out.
    hidden: Names,
    added: Vec<u8>,
    length: Option<u64>,
}

impl Patched {
    /// The `stored` fields, without a change yet.
    #[inline]
    pub fn of(stored: Fields) -> Patched {
        let added = Vec::with_capacity(ADDED_BYTES);
        Patched { stored, hidden: Names::default(), added, length: None }
    }

    /// Leaves out the stored fields called `name`.
    #[inline]
    pub fn hide(&mut self, name: Common) {
        self.hidden.insert(name);
    }

    /// Leaves out all stored fields but those called `names`.
    #[inline]
    pub fn keep_only(&mut self, names: &[Common]) {
        let kept = Names::of(names);
        self.hidden.0.iter_mut().zip(kept.0).for_each(|(hidden, kept)| *hidden |= !kept);
    }

    /// Sets `Content-Length`.
    #[inline]
    pub fn set_length(&mut self, bytes: u64) {
        self.set_number(CONTENT_LENGTH, bytes);
        self.length = Some(bytes);
    }

    /// The `Content-Length` that was set.
    pub fn length(&self) -> Option<u64> {
        self.length
    }

    /// Whether the stored `Content-Length` is left out, and none was set.
    pub fn hides_length(&self) -> bool {
        self.length.is_none() && self.hidden.contains(CONTENT_LENGTH)
    }

    /// Adds a field after all others. The `value` is our own text, and must be printable ASCII.
    #[inline(always)]
    pub fn append(&mut self, name: Common, value: &str) {
        // No reader of the fields checks them again.
        assert!(is_printable(value.as_bytes()), "{value:?} is not a valid header value");
        self.push(name, value.as_bytes());
    }

    /// Adds a field in place of the stored ones called `name`.
    #[inline(always)]
    pub fn replace(&mut self, name: Common, value: &str) {
        self.hide(name);
        self.append(name, value);
    }

    /// The same for any valid value.
    #[inline]
    pub fn set_value(&mut self, name: Common, value: &HeaderValue) {
        self.hide(name);
        self.push(name, value.as_bytes());
    }

    /// The same for a number.
    #[inline]
    pub fn set_number(&mut self, name: Common, value: u64) {
        self.hide(name);
        self.push(name, itoa::Buffer::new().format(value).as_bytes());
    }

    /// The value of the first field called `name`.
    #[inline]
    pub fn get(&self, name: Common) -> Option<&[u8]> {
        self.parts().find(|(given, _)| name.is(given)).map(|(_, value)| value)
    }

    /// The name and the value of each field.
    pub fn lines(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.parts().map(|(name, value)| match name {
            Name::Known(number) => (NAMES[usize::from(number)].as_bytes(), value),
            Name::Spelled(name) => (name, value),
        })
    }

    /// The same fields in a map.
    #[inline]
    pub fn unpack(mut self) -> HeaderMap {
        let added = Bytes::from(std::mem::take(&mut self.added));
        let mut headers = HeaderMap::with_capacity(self.stored.count() + ROOM);
        unpack_into(&mut headers, self.stored.packed(), self.shown());
        unpack_into(&mut headers, &added, parts(&added));
        headers
    }

    #[inline(always)]
    fn push(&mut self, name: Common, value: &[u8]) {
        self.added.push(name.0);
        put(&mut self.added, value);
    }

    fn parts(&self) -> impl Iterator<Item = (Name<'_>, &[u8])> {
        self.shown().chain(parts(&self.added))
    }

    #[inline]
    fn shown(&self) -> impl Iterator<Item = (Name<'_>, &[u8])> {
        self.stored.parts().filter(|(name, _)| !self.hidden.has(name))
    }
}

/// Whether all of `text` is printable ASCII. For a constant, the compiler works this out.
#[inline(always)]
pub(super) fn is_printable(text: &[u8]) -> bool {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    // Eight bytes at once: one below a space borrows, and one above `~` is or becomes 128 or more.
    let is_odd = |word: &[u8; 8]| {
        let word = u64::from_le_bytes(*word);
        (word.wrapping_sub(ONES * u64::from(b' ')) | word.wrapping_add(ONES) | word) & ONES << 7
            != 0
    };
    match text.last_chunk() {
        Some(last) => !is_odd(last) && !text.as_chunks().0.iter().any(is_odd),
        None => text.iter().all(|byte| matches!(byte, b' '..=b'~')),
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
        assert_eq!([AGE, CONTENT_LENGTH].map(|name| stored.first(name)), [Some(&b"1"[..]), None]);
        let mut few = Patched::of(stored);
        few.keep_only(&[VIA]);
        assert_eq!(few.unpack(), HeaderMap::from_iter([line(("via", "a"))]));
    }

    #[test]
    fn a_control_character_is_found_at_every_place() {
        for length in 1..30 {
            assert!(b" a~".iter().all(|byte| is_printable(&vec![*byte; length])));
            for (at, byte) in
                (0..length).flat_map(|at| [0, b'\n', 0x1f, 0x7f, 0xff].map(|byte| (at, byte)))
            {
                let mut text = vec![b'a'; length];
                text[at] = byte;
                assert!(!is_printable(&text), "{text:?}");
            }
        }
    }
}
