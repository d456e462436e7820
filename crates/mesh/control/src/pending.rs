//! `Pending`: changes by viewers that an edge has answered, and not applied from the log yet (rule
//! R26). It says which requests they cover, and makes the commands that log them.
//!
//! Its size is bounded however long the log cannot be reached: the distribution with the most marks
//! gives them up for its widened prefixes, or else for the whole distribution.

use std::collections::{BTreeMap, BTreeSet};

use model::limits::{CHANGES_QUEUED_MAX, SCOPES_MAX};
use model::{Attributes, DistributionName, Effect, Guessed, Invalidation, Secret, Tags};

use crate::changes::{Changed, Prefix, url_mark};
use crate::command::Command;
use crate::epochs::names;

/// Changes that are all logged exactly, or all under widened prefixes.
#[derive(Debug, Default)]
pub struct Pending {
    distributions: BTreeMap<DistributionName, Marks>,
    marks: usize,
}

#[derive(Debug, Default)]
struct Marks {
    urls: BTreeSet<u64>,
    tags: BTreeSet<u64>,
    hosts: BTreeSet<u64>,
    /// They are logged as tags, but it is known from its URL which of them a response may have.
    guessed: BTreeSet<u64>,
    /// If there are any, they are logged in place of the URLs, which they all cover.
    prefixes: BTreeSet<Prefix>,
    extent: Extent,
    /// The number of responses that these come from.
    changes: usize,
}

/// What the pending changes of a distribution cover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Extent {
    #[default]
    Marks,
    Prefixes,
    Everything,
}

impl Pending {
    /// Adds what one response invalidates. With `prefix`, that is logged in place of its URLs.
    pub fn add(&mut self, changed: Changed, prefix: Option<Prefix>) {
        let Changed { distribution, urls, tags, hosts } = changed;
        self.change(distribution, Extent::Marks, |marks| {
            marks.urls.extend(urls);
            marks.tags.extend(tags);
            marks.hosts.extend(hosts);
            marks.prefixes.extend(prefix);
            marks.changes += 1;
        });
    }

    /// Adds the `mark` of [`Guessed`] copies. With `prefix`, that is logged in its place.
    pub fn add_guessed(&mut self, name: DistributionName, mark: u64, prefix: Option<Prefix>) {
        self.change(name, Extent::Marks, |marks| {
            marks.guessed.insert(mark);
            marks.prefixes.extend(prefix);
        });
    }

    /// Adds all of `other`.
    pub fn merge(&mut self, other: Pending) {
        for (distribution, added) in other.distributions {
            self.change(distribution, added.extent, |marks| {
                marks.urls.extend(added.urls);
                marks.tags.extend(added.tags);
                marks.hosts.extend(added.hosts);
                marks.guessed.extend(added.guessed);
                marks.prefixes.extend(added.prefixes);
                marks.changes += added.changes;
            });
        }
    }

    /// Drops marks until at most [`CHANGES_QUEUED_MAX`] are left. Returns the distributions that
    /// are now covered as a whole.
    pub fn shrink(&mut self) -> Vec<DistributionName> {
        let mut whole = Vec::new();
        while self.marks > CHANGES_QUEUED_MAX {
            let largest = self.distributions.iter_mut().max_by_key(|(_, marks)| marks.len());
            let Some((name, marks)) = largest else { break };
            self.marks -= marks.len();
            if marks.prefixes.is_empty() {
                marks.extend_to(Extent::Everything);
                whole.push(name.clone());
            } else {
                marks.extend_to(Extent::Prefixes);
            }
        }
        whole
    }

    /// Whether there are no changes.
    pub fn is_empty(&self) -> bool {
        self.distributions.is_empty()
    }

    /// Whether the URL or the guessed copies with this `mark` need no further record.
    pub fn holds(&self, distribution: &DistributionName, mark: u64) -> bool {
        self.distributions.get(distribution).is_some_and(|marks| {
            marks.extent == Extent::Everything
                || marks.urls.contains(&mark)
                || marks.guessed.contains(&mark)
        })
    }

    /// Whether they cover a response for `url` with `tags`. If these are unknown, it may have any.
    pub fn covers(&self, secret: &Secret, url: &Attributes, tags: Option<&Tags>) -> bool {
        let Some(marks) = self.distributions.get(&url.distribution) else { return false };
        let Attributes { host, path, .. } = url;
        match marks.extent {
            Extent::Everything => true,
            Extent::Prefixes => marks.prefixes.iter().any(|prefix| prefix.covers(host, path)),
            Extent::Marks => {
                let has_tag = |tags: &Tags| tags.marks().iter().any(|tag| marks.tags.contains(tag));
                let roots = [Some(host), None].into_iter().filter(|_| !marks.hosts.is_empty());
                let is_guessed = |mark: &u64| marks.guessed.contains(mark);
                let may_be_guessed = || match tags {
                    Some(tags) => tags.marks().iter().any(is_guessed),
                    None => Guessed::marks_of(secret, url).iter().any(is_guessed),
                };
                marks.urls.contains(&url_mark(secret, host, path))
                    || !marks.guessed.is_empty() && may_be_guessed()
                    || !marks.tags.is_empty() && tags.is_none_or(has_tag)
                    || roots.map(|host| names::root(secret, host)).any(|r| marks.hosts.contains(&r))
            }
        }
    }

    /// The distributions with the change of only one response.
    pub fn changed_once(&self) -> BTreeSet<DistributionName> {
        let once = self.distributions.iter().filter(|(_, marks)| marks.changes == 1);
        once.map(|(name, _)| name.clone()).collect()
    }

    /// The commands that log them: one for all marks, and one for each distribution with prefixes.
    /// Prefixes are ordinary purges, since nodes of every version must agree on what is covered.
    pub fn commands(&self, secret: &Secret) -> Vec<Command> {
        let (mut commands, mut exact) = (Vec::new(), Vec::new());
        for (name, marks) in &self.distributions {
            let distribution = name.clone();
            if marks.prefixes.is_empty() {
                let [urls, mut tags, mut hosts] = [&marks.urls, &marks.tags, &marks.hosts]
                    .map(|marks| marks.iter().copied().collect::<Vec<_>>());
                tags.extend(&marks.guessed);
                if marks.extent == Extent::Everything {
                    hosts.push(names::root(secret, None));
                }
                exact.push(Changed { distribution, urls, tags, hosts });
            } else {
                let (scopes, effect) =
                    (marks.prefixes.iter().map(Prefix::scope).collect(), Effect::Hard);
                commands.push(Command::Invalidate(Invalidation { distribution, scopes, effect }));
            }
        }
        commands.extend((!exact.is_empty()).then_some(Command::Change(exact)));
        commands
    }

    /// Lets `add` add to the marks of a distribution, which then cover at least `extent`.
    fn change(&mut self, name: DistributionName, extent: Extent, add: impl FnOnce(&mut Marks)) {
        let marks = self.distributions.entry(name).or_default();
        self.marks -= marks.len();
        add(marks);
        let fits_one_purge = marks.prefixes.len() <= SCOPES_MAX;
        marks.extend_to(if fits_one_purge { extent } else { Extent::Everything });
        self.marks += marks.len();
    }
}

impl Marks {
    fn len(&self) -> usize {
        self.urls.len() + self.tags.len() + self.hosts.len() + self.guessed.len()
    }

    /// Covers at least `extent` from now on, and drops what that includes.
    fn extend_to(&mut self, extent: Extent) {
        self.extent = self.extent.max(extent);
        if self.extent >= Extent::Prefixes {
            (self.urls, self.tags, self.hosts, self.guessed) = Default::default();
        }
        if self.extent == Extent::Everything {
            self.prefixes.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{Host, Path, Scope, Tag};

    use super::*;

    const SECRET: Secret = Secret::new(42);

    fn url(distribution: &str, path: &str) -> Attributes {
        let (host, path) = (Host::parse("x").unwrap(), Path::parse(path).unwrap());
        Attributes { distribution: distribution.parse().unwrap(), host, path }
    }

    fn changed(distribution: &str, scope: Scope) -> Changed {
        let (distribution, scopes) = (distribution.parse().unwrap(), vec![scope]);
        Changed::of(&SECRET, &Invalidation { distribution, scopes, effect: Effect::Hard })
    }

    fn of_url(distribution: &str, path: &str) -> Changed {
        changed(distribution, Scope::parse(&format!("https://x{path}")).unwrap())
    }

    fn many(count: usize) -> Changed {
        Changed { urls: (0..count as u64).collect(), ..of_url("shop", "/") }
    }

    fn prefix(path: &str) -> Option<Prefix> {
        let Attributes { host, path, .. } = url("shop", path);
        Prefix::of(&host, &path)
    }

    fn covers(pending: &Pending, distribution: &str, path: &str) -> bool {
        pending.covers(&SECRET, &url(distribution, path), Some(&Tags::NONE))
    }

    #[test]
    fn pending_changes_cover_their_urls_groups_and_hosts_only() {
        let mut pending = Pending::default();
        pending.add(of_url("shop", "/a"), None);
        assert!(covers(&pending, "shop", "/a"));
        assert!(!covers(&pending, "shop", "/a?b") && !covers(&pending, "blog", "/a"));
        let other = url("shop", "/b");
        assert!(!pending.covers(&SECRET, &other, None));
        pending.add(changed("shop", Scope::Tag(Tag::parse("g").unwrap())), None);
        let tagged = |tag| Tags::of(&SECRET, [tag].into_iter());
        assert!(pending.covers(&SECRET, &other, Some(&tagged("g"))));
        assert!(!pending.covers(&SECRET, &other, Some(&tagged("h"))));
        assert!(pending.covers(&SECRET, &other, None), "its response may be in the group");
        pending.add(of_url("shop", "/*"), None);
        assert!(covers(&pending, "shop", "/b"));
    }

    #[test]
    fn one_command_names_each_mark_once() {
        let mut pending = Pending::default();
        for distribution in ["shop", "blog", "shop"] {
            pending.add(of_url(distribution, "/a"), None);
        }
        let expect = Command::Change(vec![of_url("blog", "/a"), of_url("shop", "/a")]);
        assert_eq!(pending.commands(&SECRET), [expect]);
        assert_eq!(pending.changed_once(), ["blog".parse().unwrap()].into());
    }

    #[test]
    fn widened_change_is_logged_as_prefix_but_covers_only_its_url_here() {
        let mut pending = Pending::default();
        pending.add(of_url("shop", "/io/?t=1"), prefix("/io/?t=1"));
        assert!(covers(&pending, "shop", "/io/?t=1") && !covers(&pending, "shop", "/io/?t=2"));
        pending.add(many(CHANGES_QUEUED_MAX), prefix("/io/?t"));
        assert!(pending.shrink().is_empty());
        assert_eq!(pending.marks, 0);
        assert!(covers(&pending, "shop", "/io/?t=2") && !covers(&pending, "shop", "/io/a.js"));
        let commands = pending.commands(&SECRET);
        let [Command::Invalidate(purge)] = &commands[..] else { panic!("{commands:?}") };
        assert_eq!(purge.scopes, [Scope::parse("https://x/io/?*").unwrap()]);
    }

    #[test]
    fn above_the_limit_only_the_largest_distribution_is_covered_whole() {
        let mut pending = Pending::default();
        pending.add(of_url("blog", "/a"), None);
        pending.add(many(CHANGES_QUEUED_MAX - 1), None);
        assert!(pending.shrink().is_empty() && !covers(&pending, "shop", "/b"));
        pending.add(of_url("shop", "/a"), None);
        assert_eq!(pending.shrink(), ["shop".parse().unwrap()]);
        let mut merged = Pending::default();
        merged.merge(pending);
        assert!(covers(&merged, "shop", "/b") && !covers(&merged, "blog", "/b"));
        let expect = Command::Change(vec![of_url("blog", "/a"), changed("shop", Scope::All)]);
        assert_eq!(merged.commands(&SECRET), [expect]);
    }

    #[test]
    fn more_prefixes_than_one_purge_takes_cover_the_distribution() {
        let mut pending = Pending::default();
        for number in 0..=SCOPES_MAX {
            assert!(!covers(&pending, "shop", "/b"));
            let path = format!("/{number}/a");
            pending.add(of_url("shop", &path), prefix(&path));
        }
        assert!(covers(&pending, "shop", "/b"));
        let expect = Command::Change(vec![changed("shop", Scope::All)]);
        assert_eq!(pending.commands(&SECRET), [expect]);
    }
}
