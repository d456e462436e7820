//! Invalidations caused by viewers: a `POST`, `PUT` or `DELETE` without an error invalidates what
//! is cached for its URL (RFC 9111 §4.4). They are recorded apart from operators' purges, because
//! strangers decide how many there are.
//!
//! They are kept in two generations. When the younger one is full, the older one is dropped, and
//! every copy fetched before its end counts as invalidated, which is always safe (rule R15). To
//! keep this rare, an edge logs many URLs with one path or directory as that prefix ([`Widener`]).
//! Until it has applied its viewers' changes, it keeps them as [`Pending`](crate::Pending).

mod prefix;
mod widening;

use model::{DistributionName, Host, Invalidation, LogPosition, Path, Scope, Secret};
use serde::{Deserialize, Serialize};

use crate::epochs::{Names, Purged, names};

pub use prefix::Prefix;
pub use widening::{Room, Widener, Widening};

/// The invalidations in one log command for one distribution. It holds marks (64-bit hashes), so
/// that a long URL costs no more than a short one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    /// The distribution whose content was changed.
    pub distribution: DistributionName,
    /// Marks of URLs.
    pub urls: Vec<u64>,
    /// Marks of cache groups, which are recorded like tags.
    pub tags: Vec<u64>,
    /// Marks of hosts, where an origin names more groups than one command holds.
    pub hosts: Vec<u64>,
}

impl Changed {
    /// The marks of the scopes in `purge`. Those come from the response to a viewer, so they are
    /// URLs, tags or hosts; any other scope would invalidate its whole host.
    pub fn of(secret: &Secret, purge: &Invalidation) -> Changed {
        let distribution = purge.distribution.clone();
        let mut changed =
            Changed { distribution, urls: Vec::new(), tags: Vec::new(), hosts: Vec::new() };
        for scope in &purge.scopes {
            match scope {
                Scope::Url { host, path } => {
                    changed.urls.push(names::url(secret, host.as_ref(), path.as_str()));
                }
                Scope::Tag(tag) => changed.tags.push(tag.mark(secret)),
                Scope::Host(_)
                | Scope::Path { .. }
                | Scope::Prefix { .. }
                | Scope::Glob { .. }
                | Scope::All
                | Scope::Pages => {
                    changed.hosts.push(names::root(secret, scope.host()));
                }
            }
        }
        changed
    }
}

/// The log positions at which viewers last changed each part of a distribution's content.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Changes {
    /// Copies fetched before this position are invalidated: the changes up to it were dropped.
    floor: LogPosition,
    /// Where the younger generation begins. Nodes of earlier versions read it in snapshots.
    began: LogPosition,
    young: Purged<LogPosition>,
    old: Purged<LogPosition>,
    /// The last position with changes, and the number of commands at that position that had any.
    last: (LogPosition, u32),
}

impl Changes {
    /// Records what was changed at `position`; a generation holds up to `max` marks.
    pub(crate) fn note(&mut self, changed: &Changed, position: LogPosition, max: usize) {
        let (last, commands) = self.last;
        self.last = (position, if last == position { commands + 1 } else { 1 });
        self.young.note(&changed.urls, &changed.tags, &changed.hosts, position);
        if self.young.len() >= max {
            self.turn(position);
        }
    }

    /// Makes the younger generation the older one, and drops the previous older one.
    pub(crate) fn turn(&mut self, position: LogPosition) {
        let old = std::mem::replace(&mut self.old, std::mem::take(&mut self.young));
        self.floor = self.floor.max(old.newest());
        self.began = position;
    }

    /// Number of marks.
    pub(crate) fn len(&self) -> usize {
        self.young.len() + self.old.len()
    }

    /// The position of the last change.
    pub(crate) fn newest(&self) -> LogPosition {
        self.last.0
    }

    /// Whether exactly one command changed something at `position`, and none later.
    pub(crate) fn is_only(&self, position: LogPosition) -> bool {
        self.last == (position, 1)
    }

    /// The last position at which a copy with these names was invalidated.
    pub(crate) fn last_change_of(&self, names: &Names<'_>) -> LogPosition {
        let of = |changed: &Purged<LogPosition>| changed.last_purge_of(names);
        self.floor.max(of(&self.young)).max(of(&self.old))
    }

    /// Whether the younger generation has the URL with this mark.
    pub(crate) fn holds(&self, url: u64) -> bool {
        self.young.holds(url)
    }

    /// The memory for further changes, if a generation holds `capacity` marks.
    pub(crate) fn room(&self, capacity: usize, edges: usize) -> Room {
        Room { capacity, free: capacity.saturating_sub(self.young.len()), floor: self.floor, edges }
    }
}

/// The mark of a URL.
pub fn url_mark(secret: &Secret, host: &Host, path: &Path) -> u64 {
    names::url(secret, Some(host), path.as_str())
}

#[cfg(test)]
mod tests {
    use model::{Attributes, Effect, Tags};

    use super::*;

    const SECRET: Secret = Secret::new(42);

    fn at(index: u64) -> LogPosition {
        LogPosition::new(0, index)
    }

    fn changed(scopes: &[&str]) -> Changed {
        let scopes = scopes.iter().map(|scope| match scope.strip_prefix('#') {
            Some(tag) => Scope::Tag(model::Tag::parse(tag).unwrap()),
            None => Scope::parse(scope).unwrap(),
        });
        let distribution = "shop".parse().unwrap();
        let purge = Invalidation { distribution, scopes: scopes.collect(), effect: Effect::Hard };
        Changed::of(&SECRET, &purge)
    }

    fn attributes(path: &str) -> Attributes {
        Attributes {
            distribution: "shop".parse().unwrap(),
            host: Host::parse("x").unwrap(),
            path: Path::parse(path).unwrap(),
        }
    }

    fn last(changes: &Changes, path: &str, tag: &str) -> LogPosition {
        let (attributes, tags) = (attributes(path), Tags::of(&SECRET, [tag].into_iter()));
        changes.last_change_of(&Names::of(&SECRET, &attributes, &tags))
    }

    #[test]
    fn a_change_covers_its_url_its_groups_and_nothing_else() {
        let mut changes = Changes::default();
        changes.note(&changed(&["https://x/a", "#group"]), at(5), 100);
        assert_eq!(last(&changes, "/a", "-"), at(5));
        assert_eq!(last(&changes, "/b", "group"), at(5));
        assert_eq!(last(&changes, "/b", "-"), LogPosition::ZERO);
        changes.note(&changed(&["https://x/*"]), at(6), 100);
        assert_eq!(last(&changes, "/b/c", "-"), at(6));
    }

    #[test]
    fn a_full_generation_drops_the_one_before_and_no_old_copy_becomes_valid() {
        let mut changes = Changes::default();
        for index in 1..=100 {
            changes.note(&changed(&[&format!("https://x/{index}")]), at(index), 10);
            assert!(changes.len() < 20, "{}", changes.len());
            for known in 1..=index {
                let last = last(&changes, &format!("/{known}"), "-");
                assert!(
                    last >= at(known),
                    "changed at {known}, but only copies before {last} are invalidated"
                );
            }
        }
        // The last ten changes are recorded one by one: copies fetched since then are valid.
        assert_eq!(last(&changes, "/never", "-"), at(90));
    }

    #[test]
    fn room_is_that_of_the_younger_generation() {
        let mut changes = Changes::default();
        (1..=23).for_each(|index| {
            changes.note(&changed(&[&format!("https://x/{index}")]), at(index), 10);
        });
        assert_eq!(changes.room(10, 1), Room { capacity: 10, free: 7, floor: at(10), edges: 1 });
        let holds = |path| {
            let Attributes { host, path, .. } = attributes(path);
            changes.holds(url_mark(&SECRET, &host, &path))
        };
        assert_eq!(["/23", "/20", "/new"].map(holds), [true, false, false]);
    }

    #[test]
    fn a_change_knows_whether_it_is_the_only_one_at_its_position() {
        let mut changes = Changes::default();
        changes.note(&changed(&["https://x/a"]), at(5), 100);
        assert!(changes.is_only(at(5)) && !changes.is_only(at(4)));
        changes.note(&changed(&["https://x/b"]), at(5), 100);
        assert!(!changes.is_only(at(5)));
        changes.note(&changed(&["https://x/c"]), at(6), 100);
        assert!(changes.is_only(at(6)) && !changes.is_only(at(5)));
    }
}
