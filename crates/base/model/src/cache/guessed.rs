//! What a write invalidates only of the copies whose TTL the origin has not stated.
//!
//! Such a copy carries a mark for its URL and for each directory above it, among its tags. A write
//! is logged as these marks, so that nodes of every protocol can apply it.

use crate::object::Attributes;
use crate::secret::Secret;
use crate::url::{Host, Path};

/// Levels of directories that a copy has marks for. A deeper one stands for its parent there.
const DEPTH_MAX: usize = 16;

/// Copies with a guessed TTL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guessed {
    /// Their host.
    pub host: Host,
    /// Their path, or their directory with its final slash. It has no query.
    pub path: Path,
    /// Whether they are all copies in that directory, at any depth and with any query.
    pub is_directory: bool,
}

impl Guessed {
    /// Those for `path` without its query.
    pub fn at(host: &Host, path: &Path) -> Guessed {
        Guessed { host: host.clone(), path: path.with_query(None), is_directory: false }
    }

    /// Those below `path`, unless that is the root.
    pub fn below(host: &Host, path: &Path) -> Option<Guessed> {
        let directory = format!("{}/", path.without_query().trim_end_matches('/'));
        let path = Path::parse(directories(&directory).last()?).ok()?;
        Some(Guessed { host: host.clone(), path, is_directory: true })
    }

    /// The mark that all of them have.
    pub fn mark(&self, secret: &Secret) -> u64 {
        mark(secret, &self.host, self.path.as_str(), self.is_directory)
    }

    /// The marks of a copy for `url`.
    pub fn marks_of(secret: &Secret, url: &Attributes) -> Vec<u64> {
        let path = url.path.without_query();
        let own = url.path.query().is_none().then(|| mark(secret, &url.host, path, false));
        directories(path).map(|it| mark(secret, &url.host, it, true)).chain(own).collect()
    }
}

/// The directories of `path` without the root, the shortest first.
fn directories(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').skip(1).take(DEPTH_MAX).map(|(slash, _)| &path[..=slash])
}

/// No tag has a space, so none has the same mark.
fn mark(secret: &Secret, host: &Host, path: &str, is_directory: bool) -> u64 {
    let mut marker = secret.marker();
    marker.read(if is_directory { "below " } else { "at " });
    marker.read(host.as_str());
    marker.read(path);
    marker.mark()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn covers(guessed: &Guessed, host: &str, target: &str) -> bool {
        let url = Attributes {
            distribution: "shop".parse().unwrap(),
            host: Host::parse(host).unwrap(),
            path: Path::parse(target).unwrap(),
        };
        Guessed::marks_of(&Secret::new(1), &url).contains(&guessed.mark(&Secret::new(1)))
    }

    #[test]
    fn path_covers_only_its_url_without_a_query() {
        let at = Guessed::at(&Host::parse("a").unwrap(), &Path::parse("/d/?x").unwrap());
        assert!(covers(&at, "a", "/d/"));
        assert!(
            !covers(&at, "a", "/d/?x") && !covers(&at, "a", "/d/e") && !covers(&at, "b", "/d/")
        );
    }

    #[test]
    fn directory_covers_all_below_it_and_is_never_the_root() {
        let below =
            |path: &str| Guessed::below(&Host::parse("a").unwrap(), &Path::parse(path).unwrap());
        let directory = below("/d").unwrap();
        assert!(["/d/", "/d/e?x", "/d/e/f"].iter().all(|it| covers(&directory, "a", it)));
        assert!(!["/", "/de", "/e/d/f"].iter().any(|it| covers(&directory, "a", it)));
        assert_eq!([below("/"), below("//"), below("/?x")], [None, None, None]);
        let deep = "/d".repeat(DEPTH_MAX + 3);
        assert!(covers(&below(&deep).unwrap(), "a", &format!("{deep}/e")));
    }
}
