//! The names by which a purge can cover a copy, as marks: its URL, its path with any query and the
//! directories above it, each with its host and without, and its tags.
//!
//! The path is hashed once, whatever its depth. Only the first [`DIRECTORIES_DEEP_MAX`] directories
//! count: a purge further down covers everything below its ancestor at that depth. So a path of
//! nothing but slashes costs about as much as any other.

use model::limits::DIRECTORIES_DEEP_MAX;
use model::{Attributes, Host, Path, Secret, Tags};

/// The names by which a purge can cover one copy.
pub struct Names<'a> {
    pub(super) attributes: &'a Attributes,
    pub(super) tags: &'a Tags,
    host: u64,
    url: u64,
    /// That of the URL without its query.
    path: u64,
    directories: [u64; DIRECTORIES_DEEP_MAX],
    depth: usize,
}

impl<'a> Names<'a> {
    /// The names of the copy that has these attributes and tags.
    pub fn of(secret: &Secret, attributes: &'a Attributes, tags: &'a Tags) -> Names<'a> {
        let path = &attributes.path;
        let mut marker = secret.marker();
        let (mut directories, mut depth, mut read) = ([0; DIRECTORIES_DEEP_MAX], 0, 0);
        for (mark, directory) in directories.iter_mut().zip(path.directories()) {
            marker.read(&directory[read..]);
            *mark = marker.mark();
            (read, depth) = (directory.len(), depth + 1);
        }
        let (rest, query) = path.as_str()[read..].split_at(path.without_query().len() - read);
        marker.read(rest);
        let path = marker.mark();
        marker.read(query);
        let url = if query.is_empty() { path } else { marker.mark() };
        let host = secret.mark(attributes.host.as_str());
        Names { attributes, tags, host, url, path, directories, depth }
    }

    /// The marks of its URL, and of its path with any query.
    pub(super) fn urls(&self) -> impl Iterator<Item = u64> {
        under(self.url, self.host).chain(under(!self.path, self.host))
    }

    /// The marks of the directories above it at `depths`, which has one bit for each depth.
    pub(super) fn directories(&self, depths: u64) -> impl Iterator<Item = u64> {
        let marks = self.directories[..self.depth].iter().enumerate();
        let sought = marks.filter(move |(depth, _)| depths >> depth & 1 == 1);
        sought.flat_map(|(_, mark)| under(*mark, self.host))
    }
}

/// The mark without a host, and with this one.
fn under(mark: u64, host: u64) -> impl Iterator<Item = u64> {
    [mark, mark ^ host].into_iter()
}

/// The mark of a URL, on `host` or on any host. Paths begin with a slash and hosts never do, so the
/// two never have the same mark, and nobody can construct two such pairs with equal marks.
pub(crate) fn url(secret: &Secret, host: Option<&Host>, path: &str) -> u64 {
    secret.mark(path) ^ host.map_or(0, |host| secret.mark(host.as_str()))
}

/// The mark of `path` with any query: the complement of its mark as a URL.
pub(super) fn any_query(secret: &Secret, host: Option<&Host>, path: &Path) -> u64 {
    !url(secret, host, path.without_query())
}

/// The mark of everything on `host`, or on all hosts.
pub(crate) fn root(secret: &Secret, host: Option<&Host>) -> u64 {
    url(secret, host, "/")
}

/// The mark and depth of a directory, or of its ancestor at [`DIRECTORIES_DEEP_MAX`] if it is
/// deeper.
pub(super) fn directory(secret: &Secret, host: Option<&Host>, path: &Path) -> (u64, usize) {
    let told_apart = path.directories().take(DIRECTORIES_DEEP_MAX).enumerate().last();
    let (depth, directory) = told_apart.unwrap_or((0, "/"));
    (url(secret, host, directory), depth)
}
