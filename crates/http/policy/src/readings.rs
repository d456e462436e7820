//! What a path may mean to an origin. Every guard takes its readings from here: what refuses a
//! request applies if any reading matches, and what grants something only if all do.
//!
//! Servers decode escapes, take `\` for `/`, merge slashes, drop `;parameters` and remove dot
//! segments, each in its own way and order. If a path hides a `..` behind more than one of these,
//! the possible results are not listed: it may be any path.

use std::cell::OnceCell;

use model::behavior::PathPattern;
use model::origin::Plus;
use model::{CacheBehavior, Distribution, Path, Wildcard, percent};

/// The file that most servers send for a directory.
pub const INDEX_FILE: &str = "index.html";

/// A canonical path, and the decoded paths that it may stand for.
#[derive(Debug)]
pub struct Readings<'a> {
    /// Without the query.
    canonical: &'a str,
    /// Whether every server reads it as it is.
    is_plain: bool,
    /// Whether it may be any path.
    is_ambiguous: bool,
    decoded: Vec<Vec<u8>>,
    /// Other names of the same content, which only count for refusing: its index file, and in a
    /// bucket the spellings with `+` for a space.
    aliases: Vec<Vec<u8>>,
    /// Set if the origin gets the path as it is, and so chooses the index file of a directory.
    unresolved_in: Option<&'a Distribution>,
    index_files: OnceCell<Vec<IndexFile>>,
}

/// A file that an origin may send for a directory.
#[derive(Debug)]
pub(crate) struct IndexFile {
    /// Its decoded path.
    pub(crate) path: Vec<u8>,
    directory_bytes: usize,
}

impl<'a> Readings<'a> {
    /// The readings of `path` under the settings of `distribution`.
    pub fn of(distribution: &'a Distribution, path: &'a Path) -> Readings<'a> {
        let mut readings = Readings::of_path(path);
        readings.unresolved_in = Some(distribution);
        if readings.canonical.ends_with('/') {
            let resource = crate::url::resource(distribution, path);
            if resource != *path {
                readings.aliases = decoded(resource.without_query());
                readings.unresolved_in = None;
            }
        }
        if !readings.is_plain && distribution.origins.iter().any(|it| it.plus() == Plus::Space) {
            let own = readings.decoded.iter().chain(&readings.aliases);
            let swapped = own.flat_map(|it| [replaced(it, b'+', b' '), replaced(it, b' ', b'+')]);
            let swapped: Vec<_> = swapped.collect();
            readings.aliases.extend(swapped);
            readings.aliases.sort_unstable();
            readings.aliases.dedup();
        }
        readings
    }

    /// Those that do not depend on any setting, which is all that a grant needs.
    pub(crate) fn of_path(path: &'a Path) -> Readings<'a> {
        let plain = plain(path.as_str());
        let canonical = plain.unwrap_or_else(|| path.without_query());
        Readings {
            canonical,
            is_plain: plain.is_some(),
            is_ambiguous: plain.is_none() && is_ambiguous(canonical),
            decoded: if plain.is_some() { Vec::new() } else { decoded(canonical) },
            aliases: Vec::new(),
            unresolved_in: None,
            index_files: OnceCell::new(),
        }
    }

    /// The canonical path without its query.
    pub(crate) fn canonical(&self) -> &'a str {
        self.canonical
    }

    /// The path, if it stands for no other.
    pub(crate) fn only(&self) -> Option<&'a str> {
        (self.is_plain && self.aliases.is_empty()).then_some(self.canonical)
    }

    /// Whether it may be any path.
    pub(crate) fn is_ambiguous(&self) -> bool {
        self.is_ambiguous
    }

    /// All decoded paths that the request may get, unless it [is ambiguous](Self::is_ambiguous).
    pub(crate) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let listed = self.decoded.iter().chain(&self.aliases).map(Vec::as_slice);
        self.is_plain.then_some(self.canonical.as_bytes()).into_iter().chain(listed)
    }

    /// Whether `matches` holds for anything that the request may get.
    #[inline]
    pub(crate) fn any(&self, matches: impl Fn(&[u8]) -> bool) -> bool {
        self.is_plain && matches(self.canonical.as_bytes())
            || self.is_ambiguous
            || self.decoded.iter().chain(&self.aliases).any(|path| matches(path))
    }

    /// Whether it holds for all readings besides the canonical path.
    pub(crate) fn all_others(&self, matches: impl Fn(&[u8]) -> bool) -> bool {
        !self.is_ambiguous && self.decoded.iter().all(|path| matches(path))
    }

    /// Whether the origin may read it as a directory, and send an index file.
    #[inline]
    pub(crate) fn is_directory(&self) -> bool {
        self.unresolved_in.is_some() && self.iter().any(|path| path.ends_with(b"/"))
    }

    /// Those files. The origin may have none, so they only count for refusing.
    pub(crate) fn index_files(&self) -> &[IndexFile] {
        self.index_files.get_or_init(|| {
            let Some(site) = self.unresolved_in else { return Vec::new() };
            let own = site.index_file.as_ref().map(|it| &it.path().as_str()[1..]);
            let names = [Some(INDEX_FILE), own.filter(|name| *name != INDEX_FILE)];
            let mut files = Vec::new();
            for directory in self.iter().filter(|path| path.ends_with(b"/")) {
                files.extend(names.iter().flatten().map(|name| IndexFile {
                    path: [directory, &percent::decode(name.as_bytes())].concat(),
                    directory_bytes: directory.len(),
                }));
            }
            files
        })
    }
}

impl IndexFile {
    pub(crate) fn directory(&self) -> &[u8] {
        &self.path[..self.directory_bytes]
    }
}

/// Whether a pattern that `matches` the index `file` is about a kind of file or the home page, as
/// `/blog/*.html` and `/index.html` are. If such a pattern refuses everybody, the operator wants
/// viewers to use the URLs of directories, and does not want to close them.
pub(crate) fn is_for_any_index(file: &[u8], matches: impl Fn(&[u8]) -> bool) -> bool {
    let directory = &file[..file.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
    let beside = |name: &[u8]| matches(&[directory, name].concat());
    matches(b"/index.html") || matches(b"/\0/index.html") || beside(b"/\0.html")
}

/// The usual spellings of what an origin may read in `path`, with its query. Empty unless servers
/// disagree about its segments.
#[inline]
pub fn usual_spellings(path: &Path) -> Vec<Path> {
    if plain(path.as_str()).is_some() { Vec::new() } else { decoded_spellings(path) }
}

#[cold]
fn decoded_spellings(path: &Path) -> Vec<Path> {
    let canonical = path.without_query();
    if !["//", "%2F", "%5C", "\\", "%3B", ";"].iter().any(|it| canonical.contains(it)) {
        return Vec::new();
    }
    let spellings = decoded(canonical).into_iter().filter_map(|it| encoded(&it));
    spellings.map(|it| it.with_query(path.query())).filter(|it| it != path).collect()
}

/// A decoded path as a client would send it; `None` if that is too long.
pub(crate) fn encoded(decoded: &[u8]) -> Option<Path> {
    let is_kept = |byte: u8| byte.is_ascii_graphic() && !b"%?#".contains(&byte);
    Path::parse(&percent::encode(decoded, is_kept)).ok()
}

/// Whether `pattern` covers a decoded `path`. A pattern can only write a space as `+`, or as `?20`.
pub(crate) fn covers(pattern: &PathPattern, path: &[u8]) -> bool {
    let (relative_pattern, relative) = without_leading_slashes(pattern, path);
    Wildcard::StarAndQuestionMark.matches(relative_pattern, replaced(relative, b' ', b'+'))
        || relative_pattern.contains(&b'?')
            && encoded(path).is_some_and(|it| {
                let (_, relative) = without_leading_slashes(pattern, it.as_str().as_bytes());
                Wildcard::StarAndQuestionMark.matches(relative_pattern, relative)
            })
}

/// The same for an origin that ignores case and a final slash. `/a/*` does not cover `/a`, which
/// is often the public page of a restricted directory.
pub(crate) fn covers_loosely(pattern: &PathPattern, path: &[u8]) -> bool {
    let (pattern, path) = without_leading_slashes(pattern, path);
    let matches = |pattern, path| Wildcard::StarAndQuestionMarkIgnoringCase.matches(pattern, path);
    matches(pattern, path)
        || match (pattern.strip_suffix(b"/"), path.strip_suffix(b"/")) {
            (None, Some(bare)) => matches(pattern, bare),
            (Some(bare), None) => !bare.ends_with(b"*") && matches(bare, path),
            (None, None) | (Some(_), Some(_)) => false,
        }
}

fn without_leading_slashes<'a>(pattern: &'a PathPattern, path: &'a [u8]) -> (&'a [u8], &'a [u8]) {
    let relative = |text: &'a [u8]| text.strip_prefix(b"/").unwrap_or(text);
    (relative(pattern.as_str().as_bytes()), relative(path))
}

/// Whether an origin of `behavior` may read `path` as one outside its `origin_path`.
pub fn leaves_origin_path(site: &Distribution, behavior: &CacheBehavior, path: &Path) -> bool {
    let climbs = |segments: &Vec<&[u8]>| {
        let step = |depth: usize, segment: &&[u8]| match *segment {
            b"" | b"." => Some(depth),
            b".." => depth.checked_sub(1),
            _ => Some(depth + 1),
        };
        segments.iter().try_fold(0, step).is_none()
    };
    site.origins.iter().any(|origin| origin.origin_path.is_some())
        && plain(path.as_str()).is_none()
        && site.origins_of(behavior).any(|origin| origin.origin_path.is_some())
        && (is_ambiguous(path.without_query())
            || with_segments(path.without_query(), |lists| lists.iter().any(climbs)))
}

/// Whether any server finds a `..` in `path`.
pub(crate) fn has_parent_segment(path: &str) -> bool {
    let decoded = percent::decode(path.as_bytes());
    segments(&decoded).any(|segment| without_parameters(segment) == b"..")
}

/// Whether `path` has a `..`, and more than one thing about which servers disagree.
fn is_ambiguous(path: &str) -> bool {
    if !has_parent_segment(path) {
        return false;
    }
    let decoded = percent::decode(path.as_bytes());
    let has_empty_segment =
        segments(&decoded).rev().skip(1).any(|it| without_parameters(it) == b"");
    let spellings = ["%2F", "%5C", "\\", "%3B", ";"].into_iter().filter(|it| path.contains(it));
    spellings.count() + usize::from(has_empty_segment) > 1
}

/// `path` with one leading slash: a browser takes `//a` and `/\a` for the host `a`.
pub fn local(path: &str) -> String {
    ["/", path.trim_start_matches(['/', '\\'])].concat()
}

/// The path of `target`, if every server reads it as it is.
#[inline]
pub(crate) fn plain(target: &str) -> Option<&str> {
    let bytes = target.as_bytes();
    // Every hit comes here, and most bytes are lower-case letters, which follow all of these.
    for (at, byte) in bytes.iter().enumerate().filter(|(_, byte)| **byte <= b'\\') {
        match byte {
            b'/' if bytes.get(at + 1) == Some(&b'/') => return None,
            b'%' | b';' | b'\\' | b'+' => return None,
            b'?' => return Some(&target[..at]),
            _ => {}
        }
    }
    Some(target)
}

/// All decoded readings, with merged slashes. Dot segments are removed before or after merging, or
/// not at all.
pub(crate) fn decoded(path: &str) -> Vec<Vec<u8>> {
    let mut whole = percent::decode(path.as_bytes());
    let has_dot_segment = whole.windows(2).any(|pair| pair == b"/.");
    if !has_dot_segment && !whole.iter().any(|byte| matches!(byte, b';' | b'\\')) {
        // Most paths with an escape have only this reading.
        whole.dedup_by(|byte, before| *byte == b'/' && *before == b'/');
        return vec![whole];
    }
    let readings = |list: &Vec<&[u8]>| {
        let merged: Vec<_> = list.iter().copied().filter(|segment| !segment.is_empty()).collect();
        let is_directory = matches!(list.last(), Some(&(b"" | b"." | b"..")));
        [resolved(list), resolved(&merged), merged].map(|it| joined(&it, is_directory))
    };
    let mut all: Vec<_> = with_segments(path, |lists| lists.iter().flat_map(readings).collect());
    all.sort_unstable();
    all.dedup();
    all
}

/// Calls `read` with the decoded segments of `path`, whose parameters are dropped before decoding,
/// after it, or not at all.
fn with_segments<T>(path: &str, read: impl FnOnce(&[Vec<&[u8]>]) -> T) -> T {
    let whole = percent::decode(path.as_bytes());
    let stripped: Vec<_> =
        path.as_bytes().split(|byte| *byte == b'/').map(without_parameters).collect();
    let stripped = percent::decode(&stripped.join(&b'/'));
    // To most servers a backslash is no separator, and so belongs to a parameter.
    let by_slashes = whole.split(|byte| *byte == b'/').skip(1);
    read(&[
        segments(&whole).collect(),
        segments(&whole).map(without_parameters).collect(),
        by_slashes.map(without_parameters).collect(),
        segments(&stripped).collect(),
    ])
}

fn segments(path: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    path.get(1..).unwrap_or_default().split(|byte| matches!(byte, b'/' | b'\\'))
}

fn replaced(path: &[u8], old: u8, new: u8) -> Vec<u8> {
    path.iter().map(|byte| if *byte == old { new } else { *byte }).collect()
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
