//! The headers of a request, indexed when it arrives.
//!
//! The steps of a request ask for dozens of headers that few requests have, and a look-up in a map
//! hashes the name. So one pass notes which names are there: each that browsers commonly send has a
//! bit, and all others share one. The bits only ever claim too much, so no answer depends on them.

use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use http::header::{self, HeaderMap, HeaderName, HeaderValue};

use super::{NameSet, RequestMetadata};
use crate::url::{Authority, Host};

/// The bit of all uncommon names.
const UNCOMMON: u32 = 1 << 31;
/// The bit of all names that begin with `sec-`.
const SEC: u32 = 1 << 30;

/// The headers of a request. Clones share them until one is changed.
///
/// It can stand for a `HeaderMap`. Changing it as one drops the index, which only costs time.
#[derive(Clone, Debug)]
pub struct RequestHeaders {
    map: Arc<HeaderMap>,
    /// The [`bit`] of each name that may be there.
    names: u32,
    sent: HeadSize,
    /// It is no header, so the map does not have it.
    pub metadata: RequestMetadata,
}

/// The size of a request's headers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeadSize {
    /// Their number.
    pub lines: usize,
    /// Bytes of their names and values.
    pub bytes: usize,
}

impl RequestHeaders {
    /// Their size when they were indexed.
    #[inline]
    pub fn sent_size(&self) -> HeadSize {
        self.sent
    }

    /// Whether there may be a header that browsers do not commonly send.
    #[inline]
    pub fn may_have_uncommon(&self) -> bool {
        self.names & UNCOMMON != 0
    }

    /// Whether there is a header called `name`.
    #[inline(always)]
    pub fn contains_key(&self, name: impl Borrow<HeaderName>) -> bool {
        self.get(name).is_some()
    }

    /// The first value of the header called `name`.
    #[inline(always)]
    pub fn get(&self, name: impl Borrow<HeaderName>) -> Option<&HeaderValue> {
        let name = name.borrow();
        if self.may_have(name) { self.map.get(name) } else { None }
    }

    /// False if there is no header called `name`, without a look-up.
    #[inline(always)]
    pub fn may_have(&self, name: &HeaderName) -> bool {
        self.names & bit(name) != 0
    }

    /// The same for all `names`.
    #[inline]
    pub fn may_have_any<const N: usize>(&self, names: &NameSet<N>) -> bool {
        self.names & names.bits() != 0
    }

    /// Replaces all values of the header called `name`, and returns the first of them.
    #[inline]
    pub fn insert(
        &mut self,
        name: impl Borrow<HeaderName>,
        value: HeaderValue,
    ) -> Option<HeaderValue> {
        let name = name.borrow();
        self.names |= bit(name);
        Arc::make_mut(&mut self.map).insert(name, value)
    }

    /// Adds a value to the header called `name`.
    pub fn append(&mut self, name: impl Borrow<HeaderName>, value: HeaderValue) {
        let name = name.borrow();
        self.names |= bit(name);
        Arc::make_mut(&mut self.map).append(name, value);
    }

    /// Removes the header called `name`, and returns its first value.
    #[inline(always)]
    pub fn remove(&mut self, name: impl Borrow<HeaderName>) -> Option<HeaderValue> {
        let name = name.borrow();
        if !self.may_have(name) {
            return None;
        }
        self.names &= !bit(name) | UNCOMMON | SEC;
        Arc::make_mut(&mut self.map).remove(name)
    }

    /// Makes `value` the only one of the header called `name`, or removes that.
    #[inline]
    pub fn set(&mut self, name: impl Borrow<HeaderName>, value: Option<HeaderValue>) {
        match value {
            Some(value) => self.insert(name, value),
            None => self.remove(name),
        };
    }

    /// The names that `is_wanted` accepts, which must not accept a common one.
    #[inline]
    pub fn uncommon(&self, is_wanted: impl Fn(&HeaderName) -> bool) -> Vec<HeaderName> {
        let wanted = || self.map.keys().filter(|name| is_wanted(name));
        debug_assert!(wanted().all(|name| bit(name) == UNCOMMON), "a common name is wanted");
        if self.may_have_uncommon() { wanted().cloned().collect() } else { Vec::new() }
    }

    /// Removes the headers that [`RequestHeaders::uncommon`] finds.
    #[inline]
    pub fn remove_uncommon(&mut self, is_removed: impl Fn(&HeaderName) -> bool) {
        if self.may_have_uncommon() {
            for name in self.uncommon(is_removed) {
                self.remove(name);
            }
        }
    }

    /// What the viewer of a request for `host` asked for.
    #[inline]
    pub fn authority(&self, host: &Host) -> Authority {
        Authority { host: host.clone(), port: self.metadata.port }
    }

    /// Other headers with the same metadata.
    pub fn with_map(&self, map: HeaderMap) -> RequestHeaders {
        RequestHeaders { metadata: self.metadata.clone(), ..map.into() }
    }

    /// The map, without a copy.
    pub fn shared(&self) -> Arc<HeaderMap> {
        self.map.clone()
    }

    /// The map, which is copied if it is shared.
    pub fn into_map(self) -> HeaderMap {
        Arc::unwrap_or_clone(self.map)
    }
}

impl Default for RequestHeaders {
    /// It takes the place of a request's headers when they move on, so it allocates nothing.
    #[inline]
    fn default() -> RequestHeaders {
        thread_local!(static EMPTY: Arc<HeaderMap> = Arc::default());
        RequestHeaders {
            map: EMPTY.with(Arc::clone),
            names: 0,
            sent: HeadSize::default(),
            metadata: RequestMetadata::default(),
        }
    }
}

impl From<Arc<HeaderMap>> for RequestHeaders {
    #[inline]
    fn from(map: Arc<HeaderMap>) -> RequestHeaders {
        let mut names = 0;
        let mut bytes = 0;
        for (name, value) in &*map {
            names |= bit(name);
            bytes += name.as_str().len() + value.len();
        }
        RequestHeaders {
            names,
            sent: HeadSize { lines: map.len(), bytes },
            map,
            metadata: RequestMetadata::default(),
        }
    }
}

impl From<HeaderMap> for RequestHeaders {
    #[inline]
    fn from(map: HeaderMap) -> RequestHeaders {
        Arc::new(map).into()
    }
}

impl FromIterator<(HeaderName, HeaderValue)> for RequestHeaders {
    fn from_iter<T: IntoIterator<Item = (HeaderName, HeaderValue)>>(lines: T) -> RequestHeaders {
        HeaderMap::from_iter(lines).into()
    }
}

impl PartialEq for RequestHeaders {
    fn eq(&self, other: &RequestHeaders) -> bool {
        self.map == other.map && self.metadata == other.metadata
    }
}

impl Eq for RequestHeaders {}

impl Deref for RequestHeaders {
    type Target = HeaderMap;

    #[inline]
    fn deref(&self) -> &HeaderMap {
        &self.map
    }
}

impl DerefMut for RequestHeaders {
    fn deref_mut(&mut self) -> &mut HeaderMap {
        self.names = u32::MAX;
        Arc::make_mut(&mut self.map)
    }
}

/// For a constant name, the compiler works this out.
#[inline(always)]
pub(super) fn bit(name: &HeaderName) -> u32 {
    1 << match *name {
        header::ACCEPT => 0,
        header::ACCEPT_ENCODING => 1,
        header::ACCEPT_LANGUAGE => 2,
        header::AUTHORIZATION => 3,
        header::CACHE_CONTROL => 4,
        header::CONNECTION => 5,
        header::CONTENT_LENGTH => 6,
        header::CONTENT_TYPE => 7,
        header::COOKIE => 8,
        header::DNT => 9,
        header::HOST => 10,
        header::IF_MODIFIED_SINCE => 11,
        header::IF_NONE_MATCH => 12,
        header::ORIGIN => 13,
        header::PRAGMA => 14,
        header::RANGE => 15,
        header::REFERER => 16,
        header::TE => 17,
        header::UPGRADE_INSECURE_REQUESTS => 18,
        header::USER_AGENT => 19,
        _ => match name.as_str().as_bytes() {
            [b's', b'e', b'c', b'-', ..] => return SEC,
            name if name == b"priority" => 20,
            // Every edge writes these.
            name if name == b"x-forwarded-for" => 21,
            name if name == b"x-forwarded-proto" => 22,
            _ => return UNCOMMON,
        },
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NAMES: [&str; 9] =
        ["accept", "cookie", "te", "sec-a", "sec-b", "priority", "x-forwarded-for", "via", "x-a"];

    proptest! {
        #[test]
        fn the_index_changes_no_answer(
            first in prop::collection::vec(0..NAMES.len(), 0..6),
            changes in prop::collection::vec((0..4, 0..NAMES.len()), 0..12),
        ) {
            let name = |at: usize| HeaderName::from_static(NAMES[at]);
            let mut map: HeaderMap = first.iter().map(|at| (name(*at), (*at).into())).collect();
            let mut indexed = RequestHeaders::from(map.clone());
            let before = map.clone();
            let untouched = indexed.clone();
            for (number, (change, at)) in changes.into_iter().enumerate() {
                let value = HeaderValue::from(number);
                match change {
                    0 => {
                        let replaced = indexed.insert(name(at), value.clone());
                        prop_assert_eq!(replaced, map.insert(name(at), value));
                    }
                    1 => {
                        indexed.append(name(at), value.clone());
                        map.append(name(at), value);
                    }
                    2 => prop_assert_eq!(indexed.remove(name(at)), map.remove(name(at))),
                    _ => {
                        (*indexed).append(name(at), value.clone());
                        map.append(name(at), value);
                    }
                }
                for at in 0..NAMES.len() {
                    prop_assert_eq!(indexed.get(name(at)), map.get(name(at)));
                }
                let is_own = |name: &HeaderName| name == "x-a";
                prop_assert_eq!(indexed.uncommon(is_own).is_empty(), !map.contains_key("x-a"));
            }
            prop_assert_eq!(indexed.into_map(), map);
            prop_assert_eq!(untouched.into_map(), before);
        }
    }
}
