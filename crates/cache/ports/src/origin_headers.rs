//! The headers for an origin: the viewer's, and a patch.
//!
//! The cache and each repetition of a request share the viewer's headers. An origin gets them
//! without a few and with a few more, which needs no copy.

use std::mem;

use http::{HeaderMap, HeaderName, HeaderValue};
use model::RequestHeaders;

/// The lines of `base` that are not hidden, and then the added ones.
#[derive(Clone, Debug, Default)]
pub struct OriginHeaders {
    base: RequestHeaders,
    /// A bit for each of the first lines of `base`.
    hidden: u64,
    added: Vec<(HeaderName, HeaderValue)>,
}

impl OriginHeaders {
    /// The headers before the patch.
    #[inline]
    pub fn base(&self) -> &RequestHeaders {
        &self.base
    }

    /// Adds a line after all others.
    #[inline]
    pub fn append(&mut self, name: HeaderName, value: HeaderValue) {
        self.added.push((name, value));
    }

    /// Removes the header called `name`.
    #[inline]
    pub fn remove(&mut self, name: &HeaderName) {
        if self.base.contains_key(name) || self.added.iter().any(|(own, _)| own == name) {
            self.remove_where(|other| other == name);
        }
    }

    /// Removes the lines whose names `is_removed` accepts.
    #[inline]
    pub fn remove_where(&mut self, mut is_removed: impl FnMut(&HeaderName) -> bool) {
        self.added.retain(|(name, _)| !is_removed(name));
        let mut beyond = Vec::new();
        for (at, (name, _)) in self.base.iter().enumerate() {
            match bit(at) {
                _ if !is_removed(name) => {}
                0 => beyond.push(name.clone()),
                bit => self.hidden |= bit,
            }
        }
        for name in beyond {
            self.edit().remove(name);
        }
    }

    /// The name and the value of each line.
    #[inline]
    pub fn lines(&self) -> impl Iterator<Item = (&HeaderName, &HeaderValue)> {
        let shown = self.base.iter().enumerate().filter(|(at, _)| self.hidden & bit(*at) == 0);
        shown.map(|(_, line)| line).chain(self.added.iter().map(|(name, value)| (name, value)))
    }

    /// Applies the patch, so that the headers can be changed in any way.
    pub fn edit(&mut self) -> &mut HeaderMap {
        if self.hidden != 0 {
            let lines = self.lines().map(|(name, value)| (name.clone(), value.clone()));
            *self = OriginHeaders::from(self.base.with_map(lines.collect()));
        }
        for (name, value) in mem::take(&mut self.added) {
            self.base.append(name, value);
        }
        &mut self.base
    }

    /// The headers in a map.
    pub fn into_map(mut self) -> HeaderMap {
        mem::take(self.edit())
    }
}

impl From<RequestHeaders> for OriginHeaders {
    #[inline]
    fn from(base: RequestHeaders) -> OriginHeaders {
        OriginHeaders { base, hidden: 0, added: Vec::new() }
    }
}

impl From<HeaderMap> for OriginHeaders {
    fn from(map: HeaderMap) -> OriginHeaders {
        RequestHeaders::from(map).into()
    }
}

/// The bit of a line; 0 if it has none.
#[inline]
fn bit(line: usize) -> u64 {
    if line < u64::BITS as usize { 1 << line } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_equals_the_same_changes_to_a_copy() {
        let name = |number: usize| HeaderName::try_from(format!("x-{number}")).unwrap();
        // Some headers have lines on both sides of the last bit.
        for names in [1, 3, 21, 22, 40] {
            let lines = (0..3 * names).map(|at| (name(at % names), HeaderValue::from(at)));
            let shared: RequestHeaders = lines.collect();
            for removed in 0..names {
                let mut copy = shared.clone().into_map();
                let mut patched = OriginHeaders::from(shared.clone());
                for at in [0, removed, names] {
                    patched.append(name(at), HeaderValue::from_static("added"));
                    copy.append(name(at), HeaderValue::from_static("added"));
                }
                for at in [names / 2, removed] {
                    patched.remove(&name(at));
                    copy.remove(name(at));
                }
                let lines = patched.lines().map(|(name, value)| (name.clone(), value.clone()));
                assert_eq!(lines.collect::<HeaderMap>(), copy);
                assert_eq!(patched.into_map(), copy);
                assert_eq!(shared.len(), 3 * names);
            }
        }
    }
}
