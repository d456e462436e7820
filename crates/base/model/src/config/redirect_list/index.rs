//! Finds the row for a request: exact sources by a hash, and patterns in a tree of segments.
//!
//! The most specific row wins, so the order in a file does not matter. From left to right, a literal
//! goes before a placeholder, and that before a `*`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;

use serde::{Deserialize, Serialize, Serializer};
use siphasher::sip::SipHasher13;

use super::pattern::{self, Pattern, bare, spelled};
use super::{ListedRedirect, Source, query};
use crate::limits::rules::REDIRECT_WILDCARDS_PER_DIRECTORY_MAX;
use crate::rule::{Target, with_query};
use crate::url::{self, Host, Path};
use crate::wildcard::Wildcard;

/// The rows of a list, sorted by their sources.
#[derive(Clone, Default, Deserialize)]
#[serde(from = "Vec<ListedRedirect>")]
pub struct Redirects {
    rows: Vec<ListedRedirect>,
    /// The hash of each exact source, and the index of its row.
    exact: BTreeSet<(u64, u32)>,
    patterns: Node,
    /// A row that was left out of a full directory.
    crowded: Option<usize>,
}

/// A row that matches a request.
#[derive(Debug)]
pub struct Found<'a> {
    /// The row.
    pub row: &'a ListedRedirect,
    /// Where it leads, unless its status is an error.
    pub location: Option<String>,
}

#[derive(Clone, Default)]
struct Node {
    literals: BTreeMap<String, Node>,
    placeholder: Option<Box<Node>>,
    /// The patterns that end here.
    ends: Vec<Leaf>,
    /// Those with a `*` in the next segment.
    tails: Vec<Leaf>,
}

#[derive(Clone)]
struct Leaf {
    row: usize,
    pattern: Pattern,
    /// With numbers for placeholders.
    target: Option<Target>,
}

/// How specific a row is among those for the same path. Earlier fields count more.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    bytes_before_star: usize,
    bytes_beside_stars: usize,
    query_bytes: usize,
    has_exact_host: bool,
    host_bytes: usize,
    has_same_end: bool,
}

struct Search<'a, 'b> {
    rows: &'a [ListedRedirect],
    host: &'b Host,
    /// In the spelling of the index.
    path: &'b str,
    query: Option<&'b str>,
}

impl Redirects {
    /// The row for a request.
    pub fn find(&self, host: &Host, target: &Path) -> Option<Found<'_>> {
        let path = &*spelled(target.without_query());
        let search = Search { rows: &self.rows, host, path, query: target.query() };
        let exact = |query| {
            let hash = hash(path, query);
            let rows = self.exact.range((hash, 0)..).take_while(|(own, _)| *own == hash);
            let found = rows.filter_map(|(_, row)| search.exact(&self.rows[*row as usize]));
            found.max_by_key(|(rank, _)| *rank).map(|(_, found)| found)
        };
        let with_query = search.query.and_then(|query| exact(Some(query)));
        with_query
            .or_else(|| exact(None))
            .or_else(|| search.below(&self.patterns, path, &mut Vec::new()))
    }

    /// Adds rows that are sorted after its own.
    pub fn extend(&mut self, more: impl IntoIterator<Item = ListedRedirect>) {
        for row in more {
            let path = &row.from.path;
            match Pattern::of(path) {
                Some(pattern) => self.add_pattern(pattern, row.to.as_ref()),
                None => {
                    let hash = hash(&spelled(path.without_query()), path.query());
                    self.exact.insert((hash, self.rows.len() as u32));
                }
            }
            self.rows.push(row);
        }
    }

    pub(super) fn crowded_source(&self) -> Option<&Source> {
        self.crowded.map(|row| &self.rows[row].from)
    }

    fn add_pattern(&mut self, pattern: Pattern, target: Option<&Target>) {
        let mut node = &mut self.patterns;
        for segment in &pattern.segments {
            node = match segment {
                Some(literal) => node.literals.entry(literal.clone()).or_default(),
                None => node.placeholder.get_or_insert_default(),
            };
        }
        let row = self.rows.len();
        let leaves = if pattern.tail.is_empty() { &mut node.ends } else { &mut node.tails };
        if leaves.len() < REDIRECT_WILDCARDS_PER_DIRECTORY_MAX {
            let target = target.map(|it| pattern::numbered(it, &pattern.names).0);
            leaves.push(Leaf { row, pattern, target });
        } else {
            self.crowded = Some(row);
        }
    }
}

impl<'a, 'b> Search<'a, 'b> {
    fn exact(&self, row: &'a ListedRedirect) -> Option<(Rank, Found<'a>)> {
        let is_same = bare(&spelled(row.from.path.without_query())) == bare(self.path);
        is_same.then(|| self.judge(row, row.to.as_ref(), None))?
    }

    /// `rest` is empty, or begins with a slash.
    fn below(&self, node: &Node, rest: &'b str, captures: &mut Vec<&'b str>) -> Option<Found<'a>> {
        let after = rest.get(1..).unwrap_or_default();
        let (segment, deeper) = after.split_at(after.find('/').unwrap_or(after.len()));
        let mut found = match after {
            "" => self.best(&node.ends, after, captures),
            _ => node.literals.get(segment).and_then(|next| self.below(next, deeper, captures)),
        };
        if let Some(next) =
            node.placeholder.as_ref().filter(|_| found.is_none() && !segment.is_empty())
        {
            captures.push(segment);
            found = self.below(next, deeper, captures);
            captures.pop();
        }
        found.or_else(|| self.best(&node.tails, after, captures))
    }

    fn best(&self, leaves: &[Leaf], rest: &'b str, captures: &[&'b str]) -> Option<Found<'a>> {
        let found = leaves.iter().filter_map(|Leaf { row, pattern, target }| {
            let stars = pattern.stars(rest)?;
            let captures = [&[self.path], captures, &stars].concat();
            let (mut rank, found) =
                self.judge(&self.rows[*row], target.as_ref(), Some(&captures))?;
            rank.bytes_before_star = pattern.tail.first().map_or(0, String::len);
            rank.bytes_beside_stars = pattern.tail.iter().map(String::len).sum();
            Some(((rank, Reverse(*row)), found))
        });
        found.max_by_key(|(rank, _)| *rank).map(|(_, found)| found)
    }

    /// Compares host and query with a row whose path matches, with `captures` if it is a pattern.
    fn judge(
        &self,
        row: &'a ListedRedirect,
        target: Option<&Target>,
        captures: Option<&[&str]>,
    ) -> Option<(Rank, Found<'a>)> {
        let Source { path, host } = &row.from;
        let host = host.as_ref().map(Host::as_str);
        if host.is_some_and(|own| !Wildcard::Star.matches(own, self.host.as_str())) {
            return None;
        }
        let (values, query) = match path.query() {
            Some(own) => query::matched(own, self.query)?,
            None => (Vec::new(), self.query.unwrap_or_default().to_owned()),
        };
        let values = values.iter().map(String::as_str);
        let captures = Vec::from_iter(captures.unwrap_or_default().iter().copied().chain(values));
        let location = target.map(|it| it.expand(&captures, None));
        let has_same_end = path.without_query().ends_with('/') == self.path.ends_with('/');
        let is_here =
            |location: &str| url::split(location).2.split(['?', '#']).next() == Some(self.path);
        // A row that only adds or removes the final slash is not for its own target.
        let is_own_target = !has_same_end
            && !path.as_str().contains('*')
            && target.is_some_and(Target::is_path)
            && location.as_deref().is_some_and(is_here);
        let location = location.map(|it| with_query(it, row.keep_query.then_some(&query)));
        let rank = Rank {
            query_bytes: path.query().map_or(0, str::len),
            has_exact_host: host.is_some_and(|it| !it.contains('*')),
            host_bytes: host.map_or(0, str::len),
            has_same_end,
            ..Rank::default()
        };
        (!is_own_target).then_some((rank, Found { row, location }))
    }
}

fn hash(path: &str, query: Option<&str>) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(bare(path).as_bytes());
    if query.is_some() {
        query::essential(query).iter().for_each(|it| (&it.name, &it.value).hash(&mut hasher));
    }
    hasher.finish()
}

impl From<Vec<ListedRedirect>> for Redirects {
    fn from(mut rows: Vec<ListedRedirect>) -> Redirects {
        rows.sort_by(|one, other| one.from.cmp(&other.from));
        let mut all = Redirects { rows: Vec::with_capacity(rows.len()), ..Redirects::default() };
        all.extend(rows);
        all
    }
}

impl Deref for Redirects {
    type Target = [ListedRedirect];
    fn deref(&self) -> &[ListedRedirect] {
        &self.rows
    }
}

impl PartialEq for Redirects {
    fn eq(&self, other: &Redirects) -> bool {
        self.rows == other.rows
    }
}

impl Eq for Redirects {}

impl Serialize for Redirects {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.rows.serialize(serializer)
    }
}

impl fmt::Debug for Redirects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows.fmt(f)
    }
}
