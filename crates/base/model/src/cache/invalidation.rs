//! Invalidations: what a purge covers, what it does, and how far it has come.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::glob::Glob;
use crate::name::{DistributionName, Invalid};
use crate::tag::{DEFAULT_BEHAVIOR, Tag};
use crate::url::{Host, Path, Url, spelling};

/// What a purge covers within one site. Without a host it covers every host of the
/// site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Scope {
    /// One URL, query included, with all its variants.
    Url {
        /// Only this host.
        host: Option<Host>,
        /// Path and query.
        path: Path,
    },
    /// Every URL below a directory, whatever its query.
    Prefix {
        /// Only this host.
        host: Option<Host>,
        /// Ends with `/`.
        directory: Path,
    },
    /// Every URL that matches a pattern.
    Glob {
        /// Only this host.
        host: Option<Host>,
        /// Path and query, with `*` for any characters.
        pattern: Glob,
    },
    /// Everything that carries a tag.
    Tag(Tag),
    /// Everything of one host.
    Host(Host),
    /// Everything of the site.
    All,
    /// Everything of the site but its versioned files.
    Pages,
    /// One path with any query or none.
    Path {
        /// Only this host.
        host: Option<Host>,
        /// It has no query.
        path: Path,
    },
}

impl Scope {
    /// Parses a path (`/a.css`), a pattern with `*` anywhere in it (`/img/*`, `/*.jpg`), or either
    /// as a [`Url`].
    pub fn parse(given: &str) -> Result<Scope, Invalid> {
        let (host, path) = if given.trim_start().starts_with('/') {
            (None, Path::from_input(given)?)
        } else if Url::is_absolute(given) {
            let url = Url::parse(given)?;
            (Some(url.authority.host), url.path)
        } else {
            let expected = "a path starting with /, a pattern such as /img/* or /*.jpg, \
                or a URL such as https://shop.example/";
            return Err(Invalid::new("purge path", given, expected));
        };
        match (path.as_str(), host) {
            ("/*", None) => Ok(Scope::All),
            ("/*", Some(host)) => Ok(Scope::Host(host)),
            (text, host) if text.contains('*') => Ok(Scope::pattern(host, Glob::parse(text)?)),
            (_, host) => Ok(Scope::Url { host, path }),
        }
    }

    /// The other scopes that an operator means with this one: its path as other clients escape it,
    /// and for a pattern such as `/*.css` the same with any query.
    ///
    /// They are added before a purge enters the log, so an entry covers the same in every version.
    pub fn implied(&self) -> BTreeSet<Scope> {
        let host = || self.host().cloned();
        // What does not parse is too long to be requested.
        let others = |path: &Path| {
            let others = spelling::others(path.as_str(), false);
            others.into_iter().filter_map(|other| Path::parse(&other).ok())
        };
        let mut implied: BTreeSet<Scope> = match self {
            Scope::Url { path, .. } => {
                others(path).map(|path| Scope::Url { host: host(), path }).collect()
            }
            Scope::Path { path, .. } => {
                others(path).map(|path| Scope::Path { host: host(), path }).collect()
            }
            Scope::Prefix { directory, .. } => others(directory)
                .map(|directory| Scope::Prefix { host: host(), directory })
                .collect(),
            Scope::Glob { pattern, .. } => spelling::others(&pattern.to_string(), true)
                .into_iter()
                .filter_map(|other| Glob::parse(&other).ok())
                .chain([pattern.clone()])
                .flat_map(|pattern| pattern.with_any_query().into_iter().chain([pattern]))
                .map(|pattern| Scope::pattern(host(), pattern))
                .collect(),
            Scope::Tag(_) | Scope::Host(_) | Scope::All | Scope::Pages => BTreeSet::new(),
        };
        implied.remove(self);
        implied
    }

    /// A pattern whose only star comes after its last slash is a directory, which costs less.
    fn pattern(host: Option<Host>, pattern: Glob) -> Scope {
        match pattern.directory() {
            Some(directory) => Scope::Prefix { host, directory },
            None => Scope::Glob { host, pattern },
        }
    }

    /// The same scope with every run of slashes in its path merged into one.
    pub fn with_slashes_merged(&self) -> Scope {
        let mut merged = self.clone();
        match &mut merged {
            Scope::Url { path, .. } | Scope::Path { path, .. } => {
                *path = path.with_slashes_merged()
            }
            Scope::Prefix { directory, .. } => *directory = directory.with_slashes_merged(),
            Scope::Glob { pattern, .. } => *pattern = pattern.with_slashes_merged(),
            Scope::Tag(_) | Scope::Host(_) | Scope::All | Scope::Pages => {}
        }
        merged
    }

    /// The same scope on every host.
    pub fn on_all_hosts(&self) -> Scope {
        let mut widened = self.clone();
        match &mut widened {
            Scope::Url { host, .. }
            | Scope::Path { host, .. }
            | Scope::Prefix { host, .. }
            | Scope::Glob { host, .. } => {
                *host = None;
            }
            Scope::Host(_) => return Scope::All,
            Scope::Tag(_) | Scope::All | Scope::Pages => {}
        }
        widened
    }

    /// The host named, if one was.
    pub fn host(&self) -> Option<&Host> {
        match self {
            Scope::Url { host, .. }
            | Scope::Path { host, .. }
            | Scope::Prefix { host, .. }
            | Scope::Glob { host, .. } => host.as_ref(),
            Scope::Host(host) => Some(host),
            Scope::Tag(_) | Scope::All | Scope::Pages => None,
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(host) = self.host() {
            write!(f, "https://{host}")?;
        }
        match self {
            Scope::Url { path, .. } | Scope::Path { path, .. } => write!(f, "{path}"),
            Scope::Prefix { directory, .. } => write!(f, "{directory}*"),
            Scope::Glob { pattern, .. } => write!(f, "{pattern}"),
            Scope::Tag(tag) if tag.as_str() == DEFAULT_BEHAVIOR => {
                f.write_str("the default behavior")
            }
            Scope::Tag(tag) => write!(f, "tag {tag}"),
            Scope::Host(_) | Scope::All => f.write_str("/*"),
            Scope::Pages => f.write_str("all but versioned files"),
        }
    }
}

/// What a purge does to the content it covers. `hard`: removes it. `soft`: marks it as stale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Effect {
    /// The content is removed: it is never served again, not even after a 304 from the origin.
    #[default]
    Hard,
    /// The content becomes stale: it is revalidated, and meanwhile served only where stale content
    /// may be (RFC 5861).
    Soft,
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Effect::Hard => "hard",
            Effect::Soft => "soft",
        })
    }
}

/// One purge: a batch of scopes of one site, one entry in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invalidation {
    /// The site whose content is purged.
    pub distribution: DistributionName,
    /// What is purged; at most [`crate::limits::SCOPES_MAX`] scopes.
    pub scopes: Vec<Scope>,
    /// Whether the content is removed or becomes stale.
    #[serde(default)]
    pub effect: Effect,
}

/// How far a command has come. `committed`: it is in the log, on disk at a majority of the voters.
/// `applied`: every live node has applied it. `fenced`: no node, not even an unreachable one, can
/// still serve the content that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// The command is in the log, on disk at a majority of the voters.
    Committed,
    /// Every live node has applied it.
    Applied,
    /// No node, not even an unreachable one, can still serve the old content.
    Fenced,
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Level::Committed => "committed",
            Level::Applied => "applied",
            Level::Fenced => "fenced",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_purge_path_reads_as_cloudfront_users_write_it() {
        for (given, expect) in [
            ("/a.css", "/a.css"),
            ("/img/*", "/img/*"),
            ("/*", "/*"),
            ("/img/2026-*", "/img/2026-*"),
            ("/*/thumb/*.jpg", "/*/thumb/*.jpg"),
            ("https://Shop.Example:443/a?b=c", "https://shop.example/a?b=c"),
            ("http://shop.example/img/*", "https://shop.example/img/*"),
            ("https://shop.example/*", "https://shop.example/*"),
            ("HTTPS://shop.example", "https://shop.example/"),
            ("shop.example/my café/*#top", "https://shop.example/my%20caf%C3%A9/*"),
            (" /{a} # as curl sends it", "/{a}"),
        ] {
            assert_eq!(Scope::parse(given).unwrap().to_string(), expect);
        }
        assert_eq!(Scope::parse("/*"), Ok(Scope::All));
        assert!(matches!(Scope::parse("/a/*"), Ok(Scope::Prefix { .. })));
        assert!(matches!(Scope::parse("/a/b*"), Ok(Scope::Glob { .. })));
        assert!(matches!(Scope::parse("/a?b/*"), Ok(Scope::Glob { .. })));
        assert!(matches!(Scope::parse("https://x/*"), Ok(Scope::Host(_))));
    }

    #[test]
    fn scope_implies_other_spellings_and_pattern_any_query() {
        for (given, expect) in [
            ("/a.css", vec![]),
            ("/img/*", vec![]),
            ("/img/a*", vec![]),
            ("/*.css?v=1", vec![]),
            ("/*.css", vec!["/*.css?*"]),
            ("/1*2*3*4*5*6*7*8*.css", vec!["/1*2*3*4*5*6*7*8*"]),
            ("http://x/a@2x.png", vec!["https://x/a%402x.png"]),
            ("/%40me/*", vec!["/@me/*"]),
            ("/*@2x.png", vec!["/*%402x.png", "/*%402x.png?*", "/*@2x.png?*"]),
        ] {
            let implied = Scope::parse(given).unwrap().implied();
            assert_eq!(implied.iter().map(Scope::to_string).collect::<Vec<_>>(), expect, "{given}");
        }
    }

    #[test]
    fn slashes_are_merged_wherever_a_purge_names_a_path() {
        for (given, expect) in [
            ("/a//b?c=//", "/a/b?c=//"),
            ("/a//*", "/a/*"),
            ("http://x//a//*.jpg", "https://x/a/*.jpg"),
            ("/*", "/*"),
        ] {
            let merged = Scope::parse(given).unwrap().with_slashes_merged();
            assert_eq!(merged.to_string(), expect, "{given}");
        }
    }

    #[test]
    fn anything_but_a_path_is_refused() {
        for bad in ["", "a.css", "img/a.css", "*", "*.css", "https://", "ftp://x/y", "/a\n/b"] {
            assert!(Scope::parse(bad).is_err(), "{bad}");
        }
    }
}
