//! What is wrong with a mesh, and where: found in the figures that its nodes have of the last hour.
//!
//! A cause is named, and not what follows from it: while an origin fails, errors and slow responses
//! are no news, and an overloaded node is not counted when its region is judged.

mod refusals;
mod setup;

use std::fmt;
use std::time::Duration;

use model::Region;
use model::origin::ORIGIN_ID;
use model::sort;
use model::traffic::{Counts, Period, Refusals, Times};

pub use refusals::Refused;
pub use setup::{CertificateError, OriginDetail, Setup, SlowNode};

/// Requests of a minute from which shares are computed.
const REQUESTS_MIN: u64 = 20;
/// One request in so many is too many.
const ONE_IN: u64 = 20;
/// Responses that take less than this are never called slow.
const NOTICED: Duration = Duration::from_millis(300);
/// The load of an overloaded node, in percent.
const LOAD_MAX: u16 = 90;
/// Troubles of one kind that are named, where there can be one for each site.
const NAMED_MAX: usize = 5;

/// What one node says.
#[derive(Clone, Debug)]
pub struct Figures<'a> {
    /// Its name.
    pub node: &'a str,
    /// Its region.
    pub region: &'a Region,
    /// The last hour, oldest first; `None` if it does not answer. A node that has just started has
    /// no period yet.
    pub periods: Option<&'a [Period]>,
    /// What it has refused lately, if it says so.
    pub refusals: Option<&'a Refusals>,
    /// The origins that fail, as it sees them.
    pub outages: &'a [Outage],
    /// The functions that fail again and again, and since when, in seconds since 1970.
    pub functions: &'a [(String, u64)],
}

/// An origin that fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// Its distribution.
    pub distribution: String,
    /// Its id.
    pub origin: String,
    /// Since when, in seconds since 1970.
    pub since: u64,
}

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// An origin fails; with its address and the cause, if they are known.
    Origin(Outage, Option<String>),
    /// A function of a site fails again and again.
    Function {
        /// Its name.
        name: String,
        /// Since when, in seconds since 1970.
        since: u64,
    },
    /// A node needs more than its machine can do.
    Overload {
        /// The node.
        node: String,
        /// Since when, in seconds since 1970.
        since: u64,
    },
    /// Responses of a region, or of all, take long.
    Slow {
        /// The region; none if it is several.
        region: Option<Region>,
        /// Since when, in seconds since 1970.
        since: u64,
    },
    /// A node does not answer, or none of a region.
    Silence(String),
    /// A certificate cannot be ordered or served.
    Certificate(CertificateError),
    /// Edges without a countries file refuse all viewers of sites with a geo restriction.
    NoCountries {
        /// The edges.
        edges: Vec<String>,
        /// The distributions.
        distributions: Vec<String>,
    },
    /// Nodes avoid a slow peer.
    SlowNode(SlowNode),
    /// Shoal itself refuses many requests.
    Refused(Refused),
    /// So many more troubles of one kind are not named.
    More(usize, &'static str),
    /// Viewers get errors, and no origin is known to fail.
    Errors {
        /// Since when, in seconds since 1970.
        since: u64,
    },
}

impl Trouble {
    /// Stays the same for as long as it lasts.
    pub fn id(&self) -> String {
        match self {
            Trouble::Origin(it, _) => format!("origin/{}/{}", it.distribution, it.origin),
            Trouble::Function { name, .. } => format!("function/{name}"),
            Trouble::Overload { node, .. } => format!("cpu/{node}"),
            Trouble::Slow { region: Some(region), .. } => format!("slow/{region}"),
            Trouble::Slow { region: None, .. } => "slow".into(),
            Trouble::Silence(who) => format!("down/{}", who.replace("the region ", "region/")),
            Trouble::Certificate(it) => format!("certificate/{}", it.name),
            Trouble::NoCountries { .. } => "countries".into(),
            Trouble::SlowNode(it) => format!("slow-node/{}", it.node),
            Trouble::Refused(Refused { cause, .. }) => {
                format!("refused/{}/{}", cause.distribution.as_deref().unwrap_or("*"), cause.detail)
            }
            Trouble::More(_, kind) => format!("more/{kind}"),
            Trouble::Errors { .. } => "errors".into(),
        }
    }

    /// Since when it is like that, in seconds since 1970, if that is known.
    pub fn since(&self) -> Option<u64> {
        match self {
            Trouble::Origin(outage, _) => Some(outage.since),
            Trouble::Function { since, .. }
            | Trouble::Overload { since, .. }
            | Trouble::Slow { since, .. }
            | Trouble::Errors { since } => Some(*since),
            Trouble::Silence(_)
            | Trouble::SlowNode(_)
            | Trouble::Certificate(_)
            | Trouble::NoCountries { .. }
            | Trouble::Refused(_)
            | Trouble::More(..) => None,
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Trouble::Origin(Outage { distribution, origin, .. }, detail) => {
                let id = if origin == ORIGIN_ID { String::new() } else { format!("{origin} ") };
                write!(f, "the origin {id}of {distribution} fails")?;
                detail.iter().try_for_each(|detail| write!(f, " ({detail})"))
            }
            Trouble::Function { name, .. } => write!(f, "the function {name} fails"),
            Trouble::Overload { node, .. } => write!(f, "{node} is overloaded"),
            Trouble::Slow { region: Some(region), .. } => {
                write!(f, "responses are slow in {region}")
            }
            Trouble::Slow { region: None, .. } => f.write_str("responses are slow"),
            Trouble::Silence(who) => write!(f, "{who} does not answer"),
            Trouble::SlowNode(SlowNode { node, reason, avoided_by }) => {
                write!(
                    f,
                    "the node {node} is slow ({reason}), and is avoided by {}",
                    few(avoided_by)
                )
            }
            Trouble::Certificate(error) => error.fmt(f),
            Trouble::NoCountries { edges, distributions } => write!(
                f,
                "viewers of {} have no country on {}, so a geo restriction refuses all of them \
                 and no rule matches a country: set http.countries_file there",
                few(distributions),
                few(edges)
            ),
            Trouble::Refused(refused) => refused.fmt(f),
            Trouble::More(count, what) => write!(f, "and {count} more {what}"),
            Trouble::Errors { .. } => f.write_str("viewers get errors"),
        }
    }
}

/// What is wrong now, the causes that explain most first.
pub fn diagnose(nodes: &[Figures<'_>], setup: &Setup) -> Vec<Trouble> {
    let mut troubles = outages(nodes, setup);
    troubles.extend(functions(nodes));
    let has_outage = !troubles.is_empty();
    troubles.extend(silent(nodes));
    let (mut busy, mut others) = (Vec::new(), Vec::new());
    for node in nodes {
        match since(&[node], |period| period.load >= LOAD_MAX) {
            Some(since) => busy.push(Trouble::Overload { node: node.node.to_owned(), since }),
            None => others.push(node),
        }
    }
    let has_overload = !busy.is_empty();
    troubles.extend(busy);
    troubles.extend(first(setup.slow_nodes.iter().cloned().map(Trouble::SlowNode), "slow nodes"));
    troubles.extend(setup.troubles());
    let refused = refusals::many(nodes, &troubles);
    let refuses_with_errors = refused.iter().any(|one| one.cause.status >= 500);
    troubles.extend(first(refused.into_iter().map(Trouble::Refused), "causes of refusals"));
    if !has_outage {
        troubles.extend(slow(&others));
        let fails = |period: &Period| is_many(period.counts.errors, &period.counts);
        let errors = since(&others, fails).filter(|_| !has_overload && !refuses_with_errors);
        troubles.extend(errors.map(|since| Trouble::Errors { since }));
    }
    troubles
}

/// The first of `all`, and how many more of this kind there are.
fn first(mut all: impl Iterator<Item = Trouble>, kind: &'static str) -> Vec<Trouble> {
    let mut named: Vec<_> = all.by_ref().take(NAMED_MAX).collect();
    named.extend(Some(all.count()).filter(|more| *more > 0).map(|more| Trouble::More(more, kind)));
    named
}

/// The first of `names`, and how many more there are.
fn few(names: &[String]) -> String {
    match names.split_at_checked(NAMED_MAX) {
        Some((named, more @ [_, ..])) => format!("{} and {} more", named.join(", "), more.len()),
        Some((_, [])) | None => names.join(", "),
    }
}

/// The failing origins; each once, since the first node has seen it.
fn outages(nodes: &[Figures<'_>], setup: &Setup) -> Vec<Trouble> {
    let mut all: Vec<&Outage> = nodes.iter().flat_map(|node| node.outages).collect();
    sort::by_key(&mut all, |outage| (&outage.distribution, &outage.origin, outage.since));
    all.dedup_by_key(|outage| (&outage.distribution, &outage.origin));
    all.into_iter().map(|it| Trouble::Origin(it.clone(), setup.describe(it))).collect()
}

/// The failing functions; each once, since the first node has seen it.
fn functions(nodes: &[Figures<'_>]) -> Vec<Trouble> {
    let mut all: Vec<&(String, u64)> = nodes.iter().flat_map(|node| node.functions).collect();
    sort::ascending(&mut all);
    all.dedup_by_key(|(name, _)| name.as_str());
    let trouble = |(name, since): &(String, u64)| {
        let (name, since) = (name.clone(), *since);
        Trouble::Function { name, since }
    };
    all.into_iter().map(trouble).collect()
}

/// The regions of which no node answers, and other nodes that do not.
fn silent(nodes: &[Figures<'_>]) -> Vec<Trouble> {
    let is_silent = |node: &&Figures<'_>| node.periods.is_none();
    let is_region_silent = |region: &Region| {
        let mut there = nodes.iter().filter(|node| node.region == region);
        there.all(|node| is_silent(&node))
    };
    let name = |node: &Figures<'_>| match is_region_silent(node.region) {
        true => format!("the region {}", node.region),
        false => node.node.to_owned(),
    };
    let mut names: Vec<String> = nodes.iter().filter(is_silent).map(name).collect();
    sort::ascending(&mut names);
    names.dedup();
    names.into_iter().map(Trouble::Silence).collect()
}

/// The slow regions, or one trouble for all of them.
fn slow(nodes: &[&Figures<'_>]) -> Vec<Trouble> {
    let mut regions: Vec<&Region> = nodes.iter().map(|node| node.region).collect();
    sort::ascending(&mut regions);
    regions.dedup();
    let find = |region: &&Region| {
        let there: Vec<_> = nodes.iter().copied().filter(|node| node.region == *region).collect();
        Some(((*region).clone(), since(&there, slower())?))
    };
    let found: Vec<_> = regions.iter().filter_map(find).collect();
    match found.len() {
        several @ 2.. if several * 2 > regions.len() => {
            let since = found.iter().map(|(_, since)| *since).min().unwrap_or_default();
            vec![Trouble::Slow { region: None, since }]
        }
        _ => {
            let slow = |(region, since)| Trouble::Slow { region: Some(region), since };
            found.into_iter().map(slow).collect()
        }
    }
}

/// Whether a period is slow: too many wait for more than a second, or responses that are not cached
/// take much longer than in the good periods before.
fn slower() -> impl FnMut(&Period) -> bool {
    let mut usual = Times::default();
    move |Period { counts, .. }| {
        let [now, before] = [&counts.miss_times, &usual].map(|times| times.within(0.95));
        let is_known = usual.count().min(counts.miss_times.count()) >= REQUESTS_MIN;
        let is_unusual = is_known
            && now.zip(before).is_some_and(|(now, before)| now >= NOTICED && now > 2 * before);
        let is_slow = is_unusual || is_many(counts.times.slow(), counts);
        if !is_slow {
            usual.join(&counts.miss_times);
        }
        is_slow
    }
}

pub(crate) fn is_many(some: u64, counts: &Counts) -> bool {
    counts.requests >= REQUESTS_MIN && some * ONE_IN > counts.requests
}

/// Since when the nodes together have been in this state without a break, if they are now. While
/// the last period is too young to tell, the one before it does.
fn since(nodes: &[&Figures<'_>], mut is_so: impl FnMut(&Period) -> bool) -> Option<u64> {
    let mut all: Vec<Period> =
        nodes.iter().filter_map(|node| node.periods).flatten().copied().collect();
    sort::by_key(&mut all, |period| period.began);
    let last = all.last()?.began;
    let mut since = None;
    for same in all.chunk_by(|one, other| one.began == other.began) {
        let mut counts = Counts::default();
        same.iter().for_each(|period| counts.add(&period.counts));
        let load = same.iter().map(|period| period.load).max().unwrap_or_default();
        let period = Period { began: same[0].began, counts, load };
        let is_young = period.began == last && counts.requests < REQUESTS_MIN;
        if is_so(&period) {
            since = since.or(Some(period.began));
        } else if !is_young {
            since = None;
        }
    }
    since
}

#[cfg(test)]
mod tests;
