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
use crate::name::Invalid;
use crate::rule::{Target, with_query};
use crate::url::{self, Host, Path};
use crate::wildcard::Wildcard;

/// Bytes of a segment's start by which patterns are indexed.
const START_BYTES_MAX: usize = 100;
/// Patterns of a file that the index cannot tell apart. A request is compared with each.
const FILE_LEAVES_MAX: usize = 20_000;

/// Where the rows of a list come from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ListKind {
    /// The log. Which lists are crowded is a verdict of the state machine, and so cannot change.
    Stored,
    File,
}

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

/// One of all rows that match a request.
#[derive(Debug)]
pub struct Match<'a> {
    /// The row's place in the list.
    pub index: usize,
    /// Where it leads, if it has a target.
    pub location: Option<String>,
    /// The names and values of the placeholders in its path. That of a `*` is `splat`.
    pub values: Vec<(&'a str, String)>,
}

#[derive(Clone, Default)]
struct Node {
    literals: BTreeMap<String, Node>,
    placeholder: Option<Box<Node>>,
    /// The patterns that end here.
    ends: Vec<Leaf>,
    /// Those with a `*` in the next segment.
    tails: Vec<Leaf>,
    /// Only in the list of a file: `placeholder` and `tails` of the patterns whose next segment
    /// begins with this text.
    by_start: BTreeMap<String, Node>,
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
            let found = self.exact_rows(path, query).filter_map(|it| search.exact(&self.rows[it]));
            found.max_by_key(|(rank, _)| *rank).map(|(_, found)| found)
        };
        let with_query = search.query.and_then(|query| exact(Some(query)));
        with_query
            .or_else(|| exact(None))
            .or_else(|| search.below(&self.patterns, path, &mut Vec::new()))
    }

    /// All rows for a request, in no order.
    pub fn find_all(&self, host: &Host, target: &Path) -> Vec<Match<'_>> {
        let path = &*spelled(target.without_query());
        let search = Search { rows: &self.rows, host, path, query: target.query() };
        let with_query = search.query.into_iter().flat_map(|it| self.exact_rows(path, Some(it)));
        let exact = with_query.chain(self.exact_rows(path, None)).filter_map(|index| {
            let (_, Found { location, .. }) = search.exact(&self.rows[index])?;
            Some(Match { index, location, values: Vec::new() })
        });
        let mut all = Vec::from_iter(exact);
        search.all_below(&self.patterns, path, &mut Vec::new(), &mut all);
        all
    }

    /// Adds rows that are sorted after its own.
    pub fn extend(&mut self, more: impl IntoIterator<Item = ListedRedirect>) {
        for row in more {
            let pattern = Pattern::of(&row.from.path);
            self.add(row, pattern, ListKind::Stored);
        }
    }

    /// Adds a row to a list that keeps the order of its file, and is not stored. A `:name` within a
    /// segment is a placeholder too if `is_placeholder` accepts the text before it and the name.
    /// Returns a placeholder of the target that gets no value.
    pub fn push(
        &mut self,
        row: ListedRedirect,
        is_placeholder: &mut dyn FnMut(&str, &str) -> bool,
    ) -> Result<Option<String>, Invalid> {
        let pattern = Pattern::parse(&row.from.path, is_placeholder)
            .map_err(|expected| Invalid::new("source", row.from.path.as_str(), expected))?;
        let names = pattern.as_ref().map_or(&[][..], |it| &it.names);
        let unknown = row.to.as_ref().and_then(|to| pattern::numbered(to, names).1);
        self.add(row, pattern, ListKind::File);
        Ok(unknown)
    }

    /// A source that was left out, since too many have a wildcard in its directory.
    pub fn crowded_source(&self) -> Option<&Source> {
        self.crowded.map(|row| &self.rows[row].from)
    }

    /// The rows whose exact sources have the same hash.
    fn exact_rows(&self, path: &str, query: Option<&str>) -> impl Iterator<Item = usize> {
        let hash = hash(path, query);
        let rows = self.exact.range((hash, 0)..).take_while(move |(own, _)| *own == hash);
        rows.map(|(_, row)| *row as usize)
    }

    fn add(&mut self, row: ListedRedirect, pattern: Option<Pattern>, kind: ListKind) {
        let path = &row.from.path;
        match pattern {
            Some(pattern) => self.add_pattern(pattern, row.to.as_ref(), kind),
            None => {
                let hash = hash(&spelled(path.without_query()), path.query());
                self.exact.insert((hash, self.rows.len() as u32));
            }
        }
        self.rows.push(row);
    }

    fn add_pattern(&mut self, pattern: Pattern, target: Option<&Target>, kind: ListKind) {
        let mut node = &mut self.patterns;
        let mut starts = pattern.starts().map(|it| it.filter(|_| kind == ListKind::File));
        for segment in &pattern.segments {
            node = match segment {
                Some(literal) => node.literals.entry(literal.clone()).or_default(),
                None => {
                    node.with_start(starts.next().flatten()).placeholder.get_or_insert_default()
                }
            };
        }
        let node = node.with_start(starts.next().flatten());
        drop(starts);
        let row = self.rows.len();
        let leaves = if pattern.tail.is_empty() { &mut node.ends } else { &mut node.tails };
        let leaves_max = match kind {
            ListKind::Stored => REDIRECT_WILDCARDS_PER_DIRECTORY_MAX,
            ListKind::File => FILE_LEAVES_MAX,
        };
        if leaves.len() < leaves_max {
            let target = target.map(|it| pattern::numbered(it, &pattern.names).0);
            leaves.push(Leaf { row, pattern, target });
        } else {
            self.crowded = Some(row);
        }
    }
}

impl Node {
    fn with_start(&mut self, start: Option<&str>) -> &mut Node {
        match start.and_then(|it| it.get(..it.len().min(START_BYTES_MAX))) {
            Some(start) => self.by_start.entry(start.to_owned()).or_default(),
            None => self,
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

    /// The same for all rows, which are added to `all`.
    fn all_below(
        &self,
        node: &'a Node,
        rest: &'b str,
        segments: &mut Vec<&'b str>,
        all: &mut Vec<Match<'a>>,
    ) {
        let after = rest.get(1..).unwrap_or_default();
        let (segment, deeper) = after.split_at(after.find('/').unwrap_or(after.len()));
        let ends = if after.is_empty() { &node.ends[..] } else { &[] };
        all.extend(ends.iter().chain(&node.tails).filter_map(|leaf| {
            let (_, Found { location, .. }, captures) = self.leaf(leaf, after, segments)?;
            let names = leaf.pattern.names.iter().map(String::as_str);
            let values = names.zip(captures.into_iter().map(str::to_owned)).collect();
            Some(Match { index: leaf.row, location, values })
        }));
        if let Some(next) = node.literals.get(segment).filter(|_| !after.is_empty()) {
            self.all_below(next, deeper, segments, all);
        }
        if let Some(next) = node.placeholder.as_ref().filter(|_| !segment.is_empty()) {
            segments.push(segment);
            self.all_below(next, deeper, segments, all);
            segments.pop();
        }
        let longest = if node.by_start.is_empty() { 0 } else { segment.len().min(START_BYTES_MAX) };
        for next in (1..=longest).filter_map(|bytes| node.by_start.get(segment.get(..bytes)?)) {
            self.all_below(next, rest, segments, all);
        }
    }

    fn best(&self, leaves: &[Leaf], rest: &'b str, captures: &[&'b str]) -> Option<Found<'a>> {
        let found = leaves.iter().filter_map(|leaf @ Leaf { row, pattern, .. }| {
            let (mut rank, found, _) = self.leaf(leaf, rest, captures)?;
            rank.bytes_before_star = pattern.tail.first().map_or(0, String::len);
            rank.bytes_beside_stars = pattern.tail.iter().map(String::len).sum();
            Some(((rank, Reverse(*row)), found))
        });
        found.max_by_key(|(rank, _)| *rank).map(|(_, found)| found)
    }

    /// With the captures of the path.
    fn leaf(
        &self,
        Leaf { row, pattern, target }: &Leaf,
        rest: &'b str,
        segments: &[&'b str],
    ) -> Option<(Rank, Found<'a>, Vec<&'b str>)> {
        let captures = pattern.captures(segments, rest)?;
        let numbered = [&[self.path], &captures[..]].concat();
        let (rank, found) = self.judge(&self.rows[*row], target.as_ref(), Some(&numbered))?;
        Some((rank, found, captures))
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
        let location = location.map(|it| {
            let query = row.keep_query.then(|| query::beyond(&it, query));
            with_query(it, query.as_deref())
        });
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
