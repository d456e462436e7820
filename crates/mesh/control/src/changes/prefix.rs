//! `Prefix`: one path with any query, or one directory, to which viewers' changes are widened.

use std::fmt;

use model::{Glob, Host, Path, Scope};

/// Bytes of the longest prefix. Longer paths are widened to a directory above them.
const BYTES_MAX: usize = 256;

/// The URLs of one host that begin with the same text, which ends with `?` or `/`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Prefix {
    host: Host,
    text: String,
}

impl Prefix {
    /// The longest prefix of a URL. It is never the root directory, and has no `*`, which a purge
    /// would read as a wildcard.
    pub(crate) fn of(host: &Host, path: &Path) -> Option<Prefix> {
        let with_mark = path.without_query().len() + usize::from(path.query().is_some());
        let text = path.as_str().get(..with_mark.min(BYTES_MAX))?;
        Prefix::within(host, text.split('*').next()?)
    }

    /// The directory above it, unless that is the root.
    pub(super) fn parent(&self) -> Option<Prefix> {
        Prefix::within(&self.host, &self.text[..self.text.len() - 1])
    }

    fn within(host: &Host, text: &str) -> Option<Prefix> {
        let end = text.rfind(['/', '?']).filter(|end| *end > 0)?;
        Some(Prefix { host: host.clone(), text: text[..=end].to_owned() })
    }

    /// Whether it is one path with any query, and not a directory.
    pub fn is_path(&self) -> bool {
        self.text.ends_with('?')
    }

    /// Whether this URL begins with it.
    pub(crate) fn covers(&self, host: &Host, path: &Path) -> bool {
        self.host == *host && path.as_str().starts_with(&self.text)
    }

    /// Whether it covers everything that `other` does.
    pub(super) fn contains(&self, other: &Prefix) -> bool {
        self.host == other.host && other.text.starts_with(&self.text)
    }

    /// The scope of a purge that covers it.
    pub(crate) fn scope(&self) -> Scope {
        let host = Some(self.host.clone());
        let scope = match self.is_path() {
            true => {
                Glob::parse(&format!("{}*", self.text)).map(|pattern| Scope::Glob { host, pattern })
            }
            false => Path::parse(&self.text).map(|directory| Scope::Prefix { host, directory }),
        };
        // The start of a canonical path always parses; if not, purging more is safe (R15).
        scope.unwrap_or_else(|_| Scope::Host(self.host.clone()))
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}*", self.host, self.text)
    }
}

#[cfg(test)]
mod tests {
    use model::{Attributes, Effect, LogPosition, Secret, Tags};

    use super::*;
    use crate::{Epochs, Names, PurgeStatus};

    fn prefixes(path: &str) -> Vec<Prefix> {
        let longest = Prefix::of(&Host::parse("x").unwrap(), &Path::parse(path).unwrap());
        std::iter::successors(longest, Prefix::parent).collect()
    }

    #[test]
    fn url_widens_to_path_then_directories_but_never_to_root() {
        let long = format!("/a/{}?q", "b".repeat(BYTES_MAX));
        for (path, expect) in [
            ("/socket.io/?t=1", &["x/socket.io/?*", "x/socket.io/*"][..]),
            ("/a/b/c?d=/e?f", &["x/a/b/c?*", "x/a/b/*", "x/a/*"]),
            ("/a/b", &["x/a/*"]),
            ("/?a", &["x/?*"]),
            ("/a/*/b?c", &["x/a/*"]),
            (&long, &["x/a/*"]),
            ("/a", &[]),
            ("/", &[]),
        ] {
            let found: Vec<String> = prefixes(path).iter().map(Prefix::to_string).collect();
            assert_eq!(found, expect, "{path}");
        }
    }

    #[test]
    fn purge_of_a_prefix_covers_what_the_prefix_covers() {
        let paths = [
            "/a/b?c",
            "/a/b?",
            "/a/b",
            "/a/bc?d",
            "/a/",
            "/a//b?c",
            "/a/%2F/b?c",
            "/a/%/%7?c",
            "/a/.b/..c?d",
            "/?a",
            "/b",
        ];
        let (secret, host) = (Secret::new(1), Host::parse("x").unwrap());
        for prefix in paths.into_iter().flat_map(prefixes) {
            let mut epochs = Epochs::default();
            epochs.purge(&secret, &prefix.scope(), Effect::Hard, LogPosition::new(0, 1));
            for path in paths.map(|path| Path::parse(path).unwrap()) {
                let covers = prefix.covers(&host, &path);
                let distribution = "shop".parse().unwrap();
                let url = Attributes { distribution, host: host.clone(), path };
                let status =
                    epochs.purge_status(&Names::of(&secret, &url, &Tags::NONE), LogPosition::ZERO);
                assert_eq!(status == PurgeStatus::Hard, covers, "{prefix} and {}", url.path);
            }
        }
    }
}
