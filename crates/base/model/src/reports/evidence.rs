//! What a node remembers of some of its viewers' requests, so that they can be replayed under other
//! settings.
//!
//! URLs, values and viewers are only kept as hashes. The names of directories, query strings,
//! cookies and header fields are kept as text, since advice names them.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use crate::behavior::PathPattern;
use crate::name::DistributionName;
use crate::url::{Host, Path};

/// The longest name that is kept.
const NAME_BYTES_MAX: usize = 64;

/// Requests of one node's viewers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// Of all URLs, one in `2^halvings` is in the sample.
    pub halvings: u32,
    /// The hashes of very popular URLs, which are in the sample in any case.
    pub popular: Vec<u64>,
    /// How much content the node may keep.
    pub room: Room,
    /// The areas, by the number that samples have for them.
    pub areas: Vec<(u32, Area)>,
    /// The parts of keys, by the number that samples have for them. Some may be missing.
    pub parts: Vec<(u32, KeyPart)>,
    /// The requests, oldest first.
    pub samples: Vec<Sample>,
}

impl Evidence {
    /// The same with the requests that came after it.
    pub fn with(mut self, next: Evidence) -> Evidence {
        self.samples.extend(next.samples);
        Evidence { samples: self.samples, ..next }
    }
}

/// How many bytes of content a node may keep.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Room {
    /// In memory.
    pub memory_bytes: u64,
    /// On its disks.
    pub disk_bytes: u64,
}

/// URLs that settings can tell apart: those of one cache behavior in one directory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Area {
    /// The distribution.
    pub distribution: DistributionName,
    /// The pattern of the behavior; none if it is the default.
    pub pattern: Option<PathPattern>,
    /// The first directory of the path, such as `/img/`; `/` for files that are in none.
    pub directory: String,
}

impl Area {
    /// The number of the area with these parts.
    pub fn number(
        distribution: &DistributionName,
        pattern: Option<&PathPattern>,
        directory: &str,
    ) -> u32 {
        number(&(distribution, pattern, directory))
    }
}

/// A part of the cache key besides host and path.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum KeyPart {
    /// The query strings with this name.
    Query(String),
    /// The cookies with this name.
    Cookie(String),
    /// A header field that the cache policy lists.
    Header(String),
    /// A header field that the origin names in `Vary`.
    Vary(String),
    /// Everything else.
    Rest,
}

/// A number for a name, which is the same on all nodes.
pub fn number(name: &impl Hash) -> u32 {
    let mut hasher = SipHasher13::new();
    name.hash(&mut hasher);
    hasher.finish() as u32
}

impl KeyPart {
    /// The part of this `kind` with this name, if that is short enough to be kept.
    pub fn named(kind: fn(String) -> KeyPart, name: &[u8]) -> KeyPart {
        match std::str::from_utf8(name) {
            Ok(name) if name.len() <= NAME_BYTES_MAX => kind(name.to_owned()),
            Ok(_) | Err(_) => KeyPart::Rest,
        }
    }
}

/// One request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// When it arrived, in milliseconds since 1970.
    pub at_ms: u64,
    /// How many requests the node had answered before, in the sample or not. It starts over after
    /// the largest number.
    pub number: u32,
    /// How many of these were in the same area.
    pub before: Counts,
    /// The hash of host and path. By its first bits, URLs are chosen for the sample.
    pub stem: u64,
    /// The number of its area.
    pub area: u32,
    /// The parts of its cache key: the number of each, and the hash of its value.
    pub values: Box<[(u32, u32)]>,
    /// The hash of what tells viewers apart; 0 if the request has neither cookies nor credentials.
    pub viewer: u32,
    /// What became of it.
    pub outcome: Outcome,
    /// How many requests with the same key were answered from the cache within a second.
    pub repeated: u32,
    /// The hash of what the origin sent, if this request has brought it.
    pub content: Option<u64>,
    /// The size of the body in bytes.
    pub bytes: u32,
    /// The age of the response, in milliseconds.
    pub age_ms: u32,
    /// How long the response may be served from a cache.
    pub shelf_life: ShelfLife,
}

/// Numbers of requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Those that the edge answered from its cache.
    pub hits: u32,
    /// The others.
    pub others: u32,
}

/// What became of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The edge answered it from its cache.
    Hit,
    /// The edge had to ask.
    Miss,
    /// The viewer got an error with this status, since the origin failed.
    Failure(u16),
}

/// How long a response may be served from a cache, and what prevents that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShelfLife {
    /// For how many milliseconds it is fresh; if there is an obstacle, without that.
    pub fresh_ms: u32,
    /// For how many milliseconds it may be served after that, while it is refreshed.
    pub stale_ms: u32,
    /// Whether the origin or an entry of `origin_responses` has said for how long it is fresh.
    pub is_stated: bool,
    /// Why it was not kept.
    pub obstacle: Option<Obstacle>,
}

/// Why a response was not kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Obstacle {
    /// The origin says `private` or `no-store`.
    Private,
    /// The request had a cookie that is not in the key, and the origin does not say for how long
    /// the response is fresh.
    Cookie,
    /// Another reason, which no setting should change.
    Other,
    /// The response sets a cookie.
    SetCookie,
}

/// The hash of a URL without its query.
#[inline]
pub fn stem(host: &Host, path: &Path) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(host.as_str().as_bytes());
    hasher.write(path.without_query().as_bytes());
    hasher.finish()
}

/// Whether a URL with this `stem` is among one in `2^halvings`.
pub fn is_sampled(stem: u64, halvings: u32) -> bool {
    stem.leading_zeros() >= halvings
}

/// The first directory of a path: `/img/` of `/img/a/b.png`, and `/` of `/a.html`.
#[inline]
pub fn directory(path: &Path) -> &str {
    let path = path.as_str();
    let mut start = path.bytes().take(NAME_BYTES_MAX).enumerate().skip(1);
    match start.find(|(_, byte)| matches!(byte, b'/' | b'?')) {
        Some((end, b'/')) => &path[..=end],
        Some(_) | None => "/",
    }
}

/// Whole milliseconds, as samples have them: up to 50 days.
pub fn milliseconds(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_has_one_first_directory() {
        for (path, expect) in [
            ("/", "/"),
            ("/a.html", "/"),
            ("/a.html?b=/c/d", "/"),
            ("/img/", "/img/"),
            ("/img/a/b.png?c", "/img/"),
            ("//a", "//"),
        ] {
            assert_eq!(directory(&Path::parse(path).unwrap()), expect, "{path}");
        }
        let long = format!("/{}/a", "x".repeat(NAME_BYTES_MAX));
        assert_eq!(directory(&Path::parse(&long).unwrap()), "/");
    }

    #[test]
    fn a_halved_sample_is_a_part_of_the_one_before() {
        let host = Host::parse("shop.example").unwrap();
        let stem = |at: u32| stem(&host, &Path::parse(&format!("/{at}?a={at}")).unwrap());
        let chosen = |halvings| (0..4_096).filter(move |at| is_sampled(stem(*at), halvings));
        for halvings in 0..5 {
            let expect = 4_096 >> halvings;
            let count = chosen(halvings).count();
            assert!(count.abs_diff(expect) <= expect / 4, "{count} of 4,096 after {halvings}");
            assert!(chosen(halvings + 1).all(|at| is_sampled(stem(at), halvings)));
        }
    }
}
