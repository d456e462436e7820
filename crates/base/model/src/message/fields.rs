//! The fields of a stored response, packed into one allocation.
//!
//! A `HeaderMap` takes a kilobyte for ten short fields, and its values keep the whole buffer in
//! memory that the connection read them into. In packed form, a common name is one byte. Unpacking
//! copies no values: they point into the packed bytes. A small body is stored in the same
//! allocation, behind the fields. Caches on disk have this form too.

pub mod folder;
mod name_set;
mod patched;
mod metadata;
mod request;
pub mod stored;

use std::sync::LazyLock;

use bytes::{BufMut, Bytes};
use http::header::{HeaderMap, HeaderName, HeaderValue};

pub use metadata::{REQUEST_ID, RequestMetadata};
pub use name_set::NameSet;
pub use patched::{Common, Patched};
pub use request::{HeadSize, RequestHeaders};

/// Spare capacity of an unpacked map, for the fields that are added before a response is sent.
const ROOM: usize = 6;

/// Stands in place of a name's number when the name itself follows.
const SPELLED_OUT: u8 = u8::MAX;

/// Names of response fields that are one byte in packed form, and cost no allocation when unpacked.
/// New ones go to the end, since caches on disk have the numbers.
const NAMES: &[&str] = &[
    "accept-ranges",
    "access-control-allow-credentials",
    "access-control-allow-headers",
    "access-control-allow-methods",
    "access-control-allow-origin",
    "access-control-expose-headers",
    "access-control-max-age",
    "age",
    "allow",
    "alt-svc",
    "cache-control",
    "cache-groups",
    "cache-status",
    "cache-tag",
    "cdn-cache-control",
    "cf-cache-status",
    "cf-ray",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-length",
    "content-location",
    "content-md5",
    "content-range",
    "content-security-policy",
    "content-security-policy-report-only",
    "content-type",
    "cross-origin-embedder-policy",
    "cross-origin-opener-policy",
    "cross-origin-resource-policy",
    "date",
    "digest",
    "edge-control",
    "etag",
    "expect-ct",
    "expires",
    "feature-policy",
    "fastly-restarts",
    "last-modified",
    "link",
    "location",
    "nel",
    "origin-agent-cluster",
    "p3p",
    "permissions-policy",
    "pragma",
    "priority",
    "referrer-policy",
    "refresh",
    "report-to",
    "reporting-endpoints",
    "repr-digest",
    "retry-after",
    "server",
    "server-timing",
    "set-cookie",
    "sourcemap",
    "status",
    "strict-transport-security",
    "surrogate-control",
    "surrogate-key",
    "timing-allow-origin",
    "vary",
    "via",
    "warning",
    "www-authenticate",
    "x-amz-id-2",
    "x-amz-request-id",
    "x-amz-server-side-encryption",
    "x-amz-version-id",
    "x-aspnet-version",
    "x-cache",
    "x-cache-hits",
    "x-content-type-options",
    "x-dns-prefetch-control",
    "x-frame-options",
    "x-permitted-cross-domain-policies",
    "x-powered-by",
    "x-request-id",
    "x-robots-tag",
    "x-runtime",
    "x-served-by",
    "x-timer",
    "x-xss-protection",
];

static KNOWN: LazyLock<NameSet<{ NAMES.len() }>> =
    LazyLock::new(|| NameSet::new(std::array::from_fn(|at| HeaderName::from_static(NAMES[at]))));

/// Packed fields: first their number in one byte (255 for more) and their length, then each field,
/// then the body if it is small.
#[derive(Clone, Debug, Default)]
pub struct Fields(Bytes);

/// Bytes before the first field.
const START: usize = 1 + size_of::<u32>();
/// The fields of most responses have fewer bytes.
const USUAL_BYTES: usize = 1024;

impl Fields {
    /// Packs a copy of `headers`.
    #[inline]
    pub fn pack(headers: &HeaderMap) -> Fields {
        Fields::pack_with(headers, &[])
    }

    /// Packs a copy of `headers` and `body` into one allocation.
    #[inline]
    pub fn pack_with(headers: &HeaderMap, body: &[Bytes]) -> Fields {
        let mut packed = Vec::with_capacity(USUAL_BYTES);
        packed.put_u8(u8::try_from(headers.len()).unwrap_or(u8::MAX));
        packed.put_u32_le(0);
        for (name, value) in headers {
            match KNOWN.position(name) {
                Some(number) => packed.push(number),
                None => {
                    packed.put_u8(SPELLED_OUT);
                    put(&mut packed, name.as_str().as_bytes());
                }
            }
            put(&mut packed, value.as_bytes());
        }
        let fields_bytes = u32::try_from(packed.len() - START).expect("a head is small");
        packed[1..START].copy_from_slice(&fields_bytes.to_le_bytes());
        // Without spare capacity: it would stay allocated for as long as the fields.
        let body_bytes: usize = body.iter().map(Bytes::len).sum();
        let mut all = Vec::with_capacity(packed.len() + body_bytes);
        all.put_slice(&packed);
        body.iter().for_each(|piece| all.put_slice(piece));
        Fields(all.into())
    }

    /// The packed form, with the body that is in it.
    pub fn packed(&self) -> &Bytes {
        &self.0
    }

    /// Takes the packed form from a disk; `None` unless it is valid.
    #[inline]
    pub fn restore(packed: Bytes) -> Option<Fields> {
        let fields = Fields(packed);
        let mut rest = fields.0.get(START..fields.end())?;
        while !rest.is_empty() {
            let (name, value) = part(&mut rest)?;
            match name {
                Name::Known(number) => drop(NAMES.get(usize::from(number))?),
                Name::Spelled(name) => drop(HeaderName::from_lowercase(name).ok()?),
            }
            if !patched::is_printable(value) {
                HeaderValue::from_bytes(value).ok()?;
            }
        }
        Some(fields)
    }

    /// The body that was packed with them.
    #[inline]
    pub fn body(&self) -> Bytes {
        self.0.slice(self.end()..)
    }

    #[inline]
    fn end(&self) -> usize {
        match self.0.get(1..START) {
            Some(bytes) => {
                let bytes = bytes.try_into().expect("they are four");
                START + u32::from_le_bytes(bytes) as usize
            }
            None => 0,
        }
    }

    /// The fields as they were packed, in a map with spare capacity.
    #[inline]
    pub fn unpack(&self) -> HeaderMap {
        let mut headers = HeaderMap::with_capacity(self.count() + ROOM);
        unpack_into(&mut headers, &self.0, self.parts());
        headers
    }

    /// The same with only the fields that have these `names`, or one that is not [`Common`].
    #[inline]
    pub fn unpack_only(&self, names: &[Common]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let names = patched::Names::of(names);
        let wanted =
            self.parts().filter(|(given, _)| names.has(given) || matches!(given, Name::Spelled(_)));
        unpack_into(&mut headers, &self.0, wanted);
        headers
    }

    /// The names that are not [`Common`].
    #[inline]
    pub fn uncommon_names(&self) -> impl Iterator<Item = HeaderName> {
        self.parts().filter_map(|(name, _)| match name {
            Name::Known(_) => None,
            Name::Spelled(name) => HeaderName::from_lowercase(name).ok(),
        })
    }

    /// The number of fields called `name`.
    #[inline]
    pub fn count_of(&self, name: Common) -> usize {
        self.parts().filter(|(given, _)| name.is(given)).count()
    }

    /// The value of the first field called `name`.
    #[inline]
    pub fn get(&self, name: &HeaderName) -> Option<&[u8]> {
        let is_named = |given: &Name<'_>| match given {
            Name::Known(number) => KNOWN.names()[usize::from(*number)] == *name,
            Name::Spelled(spelled) => *spelled == name.as_str().as_bytes(),
        };
        self.parts().find(|(given, _)| is_named(given)).map(|(_, value)| value)
    }

    /// The same for a common name.
    #[inline]
    pub fn first(&self, name: Common) -> Option<&[u8]> {
        self.parts().find(|(given, _)| name.is(given)).map(|(_, value)| value)
    }

    /// Whether there is a field with one of these `names`.
    #[inline]
    pub fn has_any(&self, names: &[Common]) -> bool {
        self.parts().any(|(given, _)| names.iter().any(|name| name.is(&given)))
    }

    /// Bytes of the packed form, with the body that is in it.
    pub fn bytes(&self) -> usize {
        self.0.len()
    }

    fn count(&self) -> usize {
        self.0.first().copied().unwrap_or_default().into()
    }

    #[inline]
    fn parts(&self) -> impl Iterator<Item = (Name<'_>, &[u8])> {
        parts(self.0.get(START..self.end()).unwrap_or_default())
    }
}

/// Removes the headers whose names `is_removed` accepts.
#[inline]
pub fn remove_where(headers: &mut HeaderMap, is_removed: impl Fn(&HeaderName) -> bool) {
    // Most messages have none of them.
    let mut removed = Vec::new();
    for name in headers.keys() {
        if is_removed(name) {
            removed.push(name.clone());
        }
    }
    for name in removed {
        headers.remove(name);
    }
}

/// Appends `fields`, which lie in `packed`, without copying their values.
#[inline]
fn unpack_into<'a>(
    headers: &mut HeaderMap,
    packed: &Bytes,
    fields: impl Iterator<Item = (Name<'a>, &'a [u8])>,
) {
    let known = KNOWN.names();
    for (name, value) in fields {
        let name = match name {
            Name::Known(number) => known[usize::from(number)].clone(),
            Name::Spelled(name) => {
                HeaderName::from_lowercase(name).expect("it was a name when it was packed")
            }
        };
        let value = HeaderValue::from_maybe_shared(packed.slice_ref(value));
        headers.append(name, value.expect("it was a value when it was packed"));
    }
}

#[inline]
fn parts(packed: &[u8]) -> Parts<'_> {
    Parts(packed)
}

/// The fields in packed bytes. It is no closure, so that a hit's loop over them has no calls.
struct Parts<'a>(&'a [u8]);

impl<'a> Iterator for Parts<'a> {
    type Item = (Name<'a>, &'a [u8]);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        part(&mut self.0)
    }
}

/// Takes one field off the start of `rest`.
#[inline(always)]
fn part<'a>(rest: &mut &'a [u8]) -> Option<(Name<'a>, &'a [u8])> {
    let (number, after) = rest.split_first()?;
    *rest = after;
    let name = match *number {
        SPELLED_OUT => Name::Spelled(take(rest)?),
        number => Name::Known(number),
    };
    Some((name, take(rest)?))
}

enum Name<'a> {
    Known(u8),
    Spelled(&'a [u8]),
}

/// Bytes of the longest encoded length, with seven bits in each byte.
const LENGTH_BYTES_MAX: usize = 5;

#[inline]
fn put(packed: &mut Vec<u8>, text: &[u8]) {
    let mut length = text.len();
    while length >= 0x80 {
        packed.push(0x80 | (length & 0x7f) as u8);
        length >>= 7;
    }
    packed.push(length as u8);
    packed.extend_from_slice(text);
}

#[inline(always)]
fn take<'a>(packed: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut length = 0;
    for place in 0..LENGTH_BYTES_MAX {
        let (byte, rest) = packed.split_first()?;
        *packed = rest;
        length |= usize::from(byte & 0x7f) << (7 * place);
        if byte & 0x80 == 0 {
            break;
        }
    }
    let (text, rest) = packed.split_at_checked(length)?;
    *packed = rest;
    Some(text)
}

#[cfg(test)]
mod tests {
    use http::header::{CONTENT_TYPE, ETAG, SET_COOKIE};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn common_names_differ_and_have_a_number_each() {
        let mut names = NAMES.to_vec();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), NAMES.len());
        assert!(NAMES.len() < usize::from(SPELLED_OUT));
    }

    #[test]
    fn a_small_body_shares_the_allocation_and_a_value_is_no_copy() {
        let headers = HeaderMap::from_iter([(ETAG, HeaderValue::from_static("\"v1\""))]);
        let pieces = [Bytes::from_static(b"ab"), Bytes::from_static(b"c")];
        let fields = Fields::pack_with(&headers, &pieces);
        assert_eq!((&*fields.body(), fields.get(&ETAG)), (&b"abc"[..], Some(&b"\"v1\""[..])));
        assert!(Fields::pack(&headers).body().is_empty() && Fields::default().body().is_empty());
        let unpacked = fields.unpack();
        assert_eq!(unpacked[ETAG].as_bytes().as_ptr(), fields.get(&ETAG).unwrap().as_ptr());
        assert_eq!(fields.get(&CONTENT_TYPE), None);
    }

    #[test]
    fn the_numbers_of_names_never_change() {
        let names = NAMES[..84].join(",");
        let digest = crate::CacheKey::of(&[names.as_bytes()]).to_string();
        assert_eq!(digest, "b76d4fd2ddb0b426", "append new names instead");
    }

    proptest! {
        #[test]
        fn any_bytes_are_valid_fields_or_refused(
            bytes in proptest::collection::vec(0..=255_u8, 0..80),
        ) {
            if let Some(fields) = Fields::restore(bytes.into()) {
                fields.unpack();
                fields.body();
            }
        }

        #[test]
        fn any_fields_come_back_in_their_order(
            lines in proptest::collection::vec(("[a-z][a-z0-9-]{0,20}", "[ -~]{0,300}"), 0..20),
        ) {
            let mut headers = HeaderMap::new();
            headers.append(SET_COOKIE, HeaderValue::from_static("a=1"));
            for (name, value) in &lines {
                let name = HeaderName::try_from(name.as_str()).unwrap();
                headers.append(name, HeaderValue::try_from(value.as_str()).unwrap());
            }
            headers.append(SET_COOKIE, HeaderValue::from_static("b=2"));
            let fields = Fields::pack(&headers);
            let unpacked = fields.unpack();
            prop_assert!(unpacked.iter().eq(headers.iter()));
            let restored = Fields::restore(fields.packed().clone()).unwrap();
            prop_assert!(restored.unpack().iter().eq(headers.iter()));
            for name in headers.keys() {
                prop_assert_eq!(fields.get(name), headers.get(name).map(HeaderValue::as_bytes));
            }
        }
    }
}
