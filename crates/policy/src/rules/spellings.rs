//! What a path may mean to an origin.
//!
//! Servers decode escapes, take `\` for `/`, merge slashes, drop `;parameters` and remove dot
//! segments, each in its own way. A rule that protects a path must match all of that.

use model::{Distribution, Path, percent};

/// A request's canonical path, and the decoded paths that it may stand for.
pub(super) struct Spellings<'a> {
    /// Without the query.
    pub(super) canonical: &'a str,
    /// Whether every server reads it as it is.
    is_plain: bool,
    others: Vec<Vec<u8>>,
    /// Those of the file that is served in its place: an index file, or the target of a rewrite.
    served: Vec<Vec<u8>>,
}

impl<'a> Spellings<'a> {
    pub(super) fn of(distribution: &Distribution, path: &'a Path) -> Spellings<'a> {
        let plain = plain(path.as_str());
        let (canonical, is_plain) =
            (plain.unwrap_or_else(|| path.without_query()), plain.is_some());
        let others = if is_plain { Vec::new() } else { decoded(canonical) };
        let mut spellings = Spellings { canonical, is_plain, others, served: Vec::new() };
        if canonical.ends_with('/') {
            spellings.add_index(distribution, path);
        }
        spellings
    }

    /// Adds the target of a rewrite.
    pub(super) fn add(&mut self, distribution: &Distribution, path: &Path) {
        self.served.extend(decoded(path.without_query()));
        self.add_index(distribution, path);
    }

    /// The path, if it stands for no other.
    pub(super) fn only(&self) -> Option<&'a str> {
        (self.is_plain && self.served.is_empty()).then_some(self.canonical)
    }

    /// Whether `matches` holds for anything that the request may get.
    #[inline]
    pub(super) fn any(&self, matches: impl Fn(&[u8]) -> bool) -> bool {
        self.is_plain && matches(self.canonical.as_bytes())
            || self.others.iter().any(|path| matches(path))
            || self.served.iter().any(|path| matches(path))
    }

    /// Whether it holds for all other spellings of the path.
    pub(super) fn all_others(&self, matches: impl Fn(&[u8]) -> bool) -> bool {
        self.others.iter().all(|path| matches(path))
    }

    fn add_index(&mut self, distribution: &Distribution, path: &Path) {
        let resource = crate::url::resource(distribution, path);
        if resource != *path {
            self.served.extend(decoded(resource.without_query()));
        }
    }
}

/// Whether any server finds a `..` in `path`.
pub(super) fn has_parent_segment(path: &str) -> bool {
    let decoded = percent::decode(path.as_bytes());
    segments(&decoded).any(|segment| without_parameters(segment) == b"..")
}

/// `path` with one leading slash: a browser takes `//a` and `/\a` for the host `a`.
pub fn local(path: &str) -> String {
    ["/", path.trim_start_matches(['/', '\\'])].concat()
}

/// The path of `target`, if every server reads it as it is.
fn plain(target: &str) -> Option<&str> {
    let mut rest = target.as_bytes();
    loop {
        match rest {
            [] | [b'?', ..] => return Some(&target[..target.len() - rest.len()]),
            [b'%' | b';' | b'\\', ..] | [b'/', b'/', ..] => return None,
            [_, after @ ..] => rest = after,
        }
    }
}

/// All spellings, with merged slashes. Parameters are dropped before or after decoding, or not at
/// all; dot segments are removed before or after merging, or not at all.
fn decoded(path: &str) -> Vec<Vec<u8>> {
    let whole = percent::decode(path.as_bytes());
    let stripped: Vec<_> =
        path.as_bytes().split(|byte| *byte == b'/').map(without_parameters).collect();
    let stripped = percent::decode(&stripped.join(&b'/'));
    let lists: [Vec<&[u8]>; 3] = [
        segments(&whole).collect(),
        segments(&whole).map(without_parameters).collect(),
        segments(&stripped).collect(),
    ];
    let mut all = Vec::new();
    for list in lists {
        let merged: Vec<_> = list.iter().copied().filter(|segment| !segment.is_empty()).collect();
        let is_directory = matches!(list.last(), Some(&(b"" | b"." | b"..")));
        all.extend(
            [resolved(&list), resolved(&merged), merged].map(|it| joined(&it, is_directory)),
        );
    }
    all.sort_unstable();
    all.dedup();
    all
}

fn segments(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|byte| matches!(byte, b'/' | b'\\')).skip(1)
}

fn without_parameters(segment: &[u8]) -> &[u8] {
    segment.split(|byte| *byte == b';').next().unwrap_or(segment)
}

fn resolved<'a>(segments: &[&'a [u8]]) -> Vec<&'a [u8]> {
    let mut kept = Vec::new();
    for segment in segments {
        match *segment {
            b"." => {}
            b".." => drop(kept.pop()),
            segment => kept.push(segment),
        }
    }
    kept
}

fn joined(segments: &[&[u8]], is_directory: bool) -> Vec<u8> {
    let mut path = Vec::new();
    for segment in segments.iter().filter(|segment| !segment.is_empty()) {
        path.push(b'/');
        path.extend_from_slice(segment);
    }
    if is_directory || path.is_empty() {
        path.push(b'/');
    }
    path
}
