//! The invalidation map of one distribution: the last log position at which each URL, directory,
//! pattern or tag was purged.
//!
//! It is state, not a log (rule R15): a look-up costs the same however many purges there were.
//! Memory is bounded by raising the floor, a position before which all copies count as purged:
//! over-invalidation is always safe. Hard and soft purges have a map each. Keys are 64-bit hashes
//! (marks), so that purging an 8 KiB URL costs as much as purging `/`. Two URLs with the same mark
//! would be purged together, but only somebody who knows the mesh's secret could find two. URLs,
//! directories and tags have maps of their own, so none can be mistaken for another.

mod marks;
pub(crate) mod names;

use imbl::Vector;
use model::limits::{DIRECTORIES_DEEP_MAX, EPOCHS_MAX, GLOBS_MAX};
use model::tag::{DEFAULT_BEHAVIOR_MARK, PAGES_MARK};
use model::{Effect, Glob, Host, LogPosition, Path, Scope, Secret};
use serde::{Deserialize, Deserializer, Serialize};

pub use names::Names;

use marks::Marks;

/// How one copy is affected by the purges that this node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PurgeStatus {
    /// No purge covers it.
    None,
    /// A soft purge covers it: the copy is stale and must be revalidated.
    Soft,
    /// A hard purge covers it: the copy must never be served again.
    Hard,
}

/// The log positions at which each part of a distribution's content was last purged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Epochs {
    hard: Purged<LogPosition>,
    soft: Purged<LogPosition>,
}

impl Epochs {
    /// Records that `scope` was purged at `position`.
    pub fn purge(&mut self, secret: &Secret, scope: &Scope, effect: Effect, position: LogPosition) {
        match effect {
            Effect::Hard => self.hard.purge(secret, scope, position),
            Effect::Soft => self.soft.purge(secret, scope, position),
        }
    }

    /// Makes every copy fetched before `position` count as purged, and drops the entries that this
    /// covers.
    pub fn raise_floor(&mut self, position: LogPosition) {
        self.hard.raise_floor(position);
        self.soft = Purged::default();
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.hard.len() + self.soft.len()
    }

    /// Whether there are no entries; there may be a floor.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The position before which all copies count as purged with `effect`.
    pub(crate) fn floor(&self, effect: Effect) -> LogPosition {
        match effect {
            Effect::Hard => self.hard.floor,
            Effect::Soft => self.soft.floor,
        }
    }

    /// The effect that most entries have.
    pub(crate) fn commonest_effect(&self) -> Effect {
        if self.hard.len() > self.soft.len() { Effect::Hard } else { Effect::Soft }
    }

    /// The position of the last purge: a copy fetched as of this position or later is covered by
    /// none.
    pub fn newest(&self) -> LogPosition {
        self.hard.newest.max(self.soft.newest)
    }

    /// The position of the last hard purge that covers a copy with these names.
    pub fn last_hard_purge(&self, names: &Names<'_>) -> LogPosition {
        self.hard.last_purge_of(names)
    }

    /// How a copy is affected that was fetched as of the position `as_of`.
    pub fn purge_status(&self, names: &Names<'_>, as_of: LogPosition) -> PurgeStatus {
        if self.hard.covers(names, as_of) {
            PurgeStatus::Hard
        } else if self.soft.covers(names, as_of) {
            PurgeStatus::Soft
        } else {
            PurgeStatus::None
        }
    }
}

/// When each URL, directory, pattern or tag was last purged. `P` is a log position, or anything
/// else that orders events.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Purged<P: Clone> {
    floor: P,
    newest: P,
    urls: Marks<P>,
    directories: Marks<P>,
    /// The depths of these directories, one bit for each.
    depths: u64,
    tags: Marks<P>,
    #[serde(deserialize_with = "globs")]
    globs: Vector<Pattern<P>>,
}

const _: () = assert!(DIRECTORIES_DEEP_MAX <= u64::BITS as usize, "one bit for each depth");

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Pattern<P> {
    host: Option<Host>,
    glob: Glob,
    last: P,
}

/// Reads patterns as a `Vec`: imbl's vector would allocate as many elements as a peer claims to
/// send.
fn globs<'de, P, D>(read: D) -> Result<Vector<Pattern<P>>, D::Error>
where
    P: Clone + Deserialize<'de>,
    D: Deserializer<'de>,
{
    Vec::deserialize(read).map(Vector::from)
}

impl<P: Copy + Ord + Default> Purged<P> {
    /// Records that `scope` was purged at `position`.
    pub fn purge(&mut self, secret: &Secret, scope: &Scope, position: P) {
        self.newest = self.newest.max(position);
        match scope {
            Scope::All => self.raise_floor(position),
            Scope::Pages => self.tags.insert(PAGES_MARK, position),
            Scope::Url { host, path } => {
                self.urls.insert(names::url(secret, host.as_ref(), path.as_str()), position);
            }
            Scope::Path { host, path } => {
                self.urls.insert(names::any_query(secret, host.as_ref(), path), position);
            }
            Scope::Prefix { host, directory } => {
                self.purge_directory(secret, host.as_ref(), directory, position);
            }
            Scope::Host(host) => self.purge_directory(secret, Some(host), &Path::root(), position),
            Scope::Tag(tag) => self.tags.insert(tag.mark(secret), position),
            Scope::Glob { host, pattern } => self.match_glob(secret, host, pattern, position),
        }
        if self.len() > EPOCHS_MAX {
            self.raise_floor(position);
        }
    }

    /// Records that these URLs, these tags, and everything on these hosts were purged at
    /// `position`.
    pub(crate) fn note(&mut self, urls: &[u64], tags: &[u64], hosts: &[u64], position: P) {
        self.newest = self.newest.max(position);
        urls.iter().for_each(|url| self.urls.insert(*url, position));
        tags.iter().for_each(|tag| self.tags.insert(*tag, position));
        hosts.iter().for_each(|host| self.directories.insert(*host, position));
        self.depths |= u64::from(!hosts.is_empty());
    }

    /// Whether a purge of exactly the URL or tag with this mark is recorded.
    pub(crate) fn holds(&self, mark: u64) -> bool {
        self.urls.get(mark).is_some() || self.tags.get(mark).is_some()
    }

    /// When the last purge was.
    pub(crate) fn newest(&self) -> P {
        self.newest
    }

    fn purge_directory(&mut self, secret: &Secret, host: Option<&Host>, path: &Path, last: P) {
        let (mark, depth) = names::directory(secret, host, path);
        let last = self.directories.get(mark).map_or(last, |known| known.max(last));
        self.directories.insert(mark, last);
        self.depths |= 1 << depth;
    }

    /// Records a pattern. If there are too many, the oldest is widened to its directory.
    fn match_glob(&mut self, secret: &Secret, host: &Option<Host>, glob: &Glob, last: P) {
        self.globs.retain(|known| known.host != *host || known.glob != *glob);
        self.globs.push_back(Pattern { host: host.clone(), glob: glob.clone(), last });
        if self.globs.len() > GLOBS_MAX
            && let Some(Pattern { host, glob, last }) = self.globs.pop_front()
        {
            self.purge_directory(secret, host.as_ref(), &glob.widened(), last);
        }
    }

    /// Makes everything before `position` count as purged, and drops all entries.
    pub fn raise_floor(&mut self, position: P) {
        let (floor, newest) = (self.floor.max(position), self.newest.max(position));
        *self = Purged { floor, newest, ..Purged::default() };
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.urls.len() + self.directories.len() + self.tags.len() + self.globs.len()
    }

    /// Whether there are no entries; there may be a floor.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether a purge after `as_of` covers a copy.
    pub fn covers(&self, names: &Names<'_>, as_of: P) -> bool {
        as_of < self.newest && as_of < self.last_purge_of(names)
    }

    /// When the last purge was that covers a copy with these names. Costs 2 × (2 + depths with
    /// purged directories) + tags look-ups, and [`GLOBS_MAX`] pattern matches at most.
    pub fn last_purge_of(&self, names: &Names<'_>) -> P {
        let globs = self.globs.iter().filter(|pattern| pattern.matches(names));
        let marks = [
            self.urls.latest(names.urls()),
            self.directories.latest(names.directories(self.depths)),
            self.tags.latest(names.tags.marks().iter().copied()),
            self.tags.get(PAGES_MARK).filter(|_| !names.tags.is_versioned()),
            self.tags.get(DEFAULT_BEHAVIOR_MARK).filter(|_| !names.tags.is_by_pattern()),
        ];
        let purges = marks.into_iter().flatten().chain(globs.map(|pattern| pattern.last));
        purges.fold(self.floor, P::max)
    }
}

impl<P> Pattern<P> {
    fn matches(&self, names: &Names<'_>) -> bool {
        let attributes = names.attributes;
        let same_host = self.host.as_ref().is_none_or(|host| *host == attributes.host);
        same_host && self.glob.matches(&attributes.path)
    }
}

#[cfg(test)]
mod tests;
