//! What is wrong with a mesh now, and where. `top`, `status`, the console, metrics and notifications
//! all have this list, and only displays cut it.
//!
//! A cause is named, and not what follows from it: the errors of a site whose origin fails are a
//! detail of that. But nothing of one site hides a problem of another.

mod errors;
mod refusals;
mod setup;
mod slowness;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use model::origin::ORIGIN_ID;
use model::traffic::{Counts, Period, Refusals};
use model::{DistributionName, Region};
use wire::site_errors::{SiteErrors, WINDOW_SECONDS};

use crate::view;
use errors::ErrorRun;
pub use refusals::Refused;
pub use setup::{CertificateError, OriginDetail, Rollback, Setup, SiteSetup, SlowNode};

/// Requests of a minute from which shares are computed.
const REQUESTS_MIN: u64 = 20;
/// One request in so many is too many.
const ONE_IN: u64 = 20;
/// The load of an overloaded node, in percent.
const LOAD_MAX: u16 = 90;
/// Names in one sentence.
const NAMED_MAX: usize = 5;
/// An origin counts as answering for so long after a response.
const ANSWERING_SECONDS: u64 = 120;
/// Errors in a row that are no chance, even if one request in six fails.
const DOWN_ERRORS_MIN: u32 = 6;
/// How long an automatic rollback is listed.
const ROLLBACK_SECONDS: u64 = 300;
/// For so long after it, nodes still report the origin of the candidate as failing.
const CANDIDATE_SECONDS: u64 = 40;

/// The judgement of a mesh.
#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    /// What is wrong, the causes that explain most first.
    pub problems: Vec<view::Trouble>,
    /// Of the sites that nodes have reported on, those whose origins have lately answered, and when, in
    /// seconds since 1970. For the others, the lack of a problem may be a lack of requests.
    pub answering: BTreeMap<String, u64>,
    /// The sites whose origins have only failed for the latest requests.
    pub down: BTreeSet<String>,
    /// The sites that have had errors beyond those listed, and too few good requests since.
    pub doubtful: BTreeSet<String>,
    /// The nodes that do not answer.
    pub silent: Vec<String>,
}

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
    /// This minute and the one before, by site.
    pub sites: &'a [(String, Counts)],
    /// Its counts for the sites that have errors at any node.
    pub errors: &'a [(DistributionName, SiteErrors)],
    /// What it has refused lately, if it says so.
    pub refusals: Option<&'a Refusals>,
    /// The origins that fail, as it sees them.
    pub outages: Vec<Outage>,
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
        /// The site that has most of these responses, if one has.
        site: Option<String>,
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
    /// A rollout was rolled back automatically.
    Rollback(Rollback),
    /// Viewers of this site get errors, and no cause is known.
    Errors(String),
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
            Trouble::Rollback(Rollback { site, id, .. }) => format!("rollback/{site}/{id}"),
            Trouble::Errors(site) => format!("errors/{site}"),
        }
    }

    /// Since when it is like that, in seconds since 1970, if that is known.
    pub fn since(&self) -> Option<u64> {
        match self {
            Trouble::Origin(outage, _) => Some(outage.since),
            Trouble::Function { since, .. }
            | Trouble::Overload { since, .. }
            | Trouble::Slow { since, .. }
            | Trouble::Rollback(Rollback { at: since, .. }) => Some(*since),
            Trouble::Silence(_)
            | Trouble::SlowNode(_)
            | Trouble::Certificate(_)
            | Trouble::NoCountries { .. }
            | Trouble::Refused(_)
            | Trouble::Errors(_) => None,
        }
    }

    fn site(&self) -> Option<&str> {
        match self {
            Trouble::Origin(Outage { distribution: site, .. }, _)
            | Trouble::Rollback(Rollback { site, .. })
            | Trouble::Errors(site) => Some(site),
            Trouble::Slow { site, .. } => site.as_deref(),
            Trouble::Refused(refused) => refused.cause.distribution.as_deref(),
            Trouble::Function { .. }
            | Trouble::Overload { .. }
            | Trouble::Silence(_)
            | Trouble::SlowNode(_)
            | Trouble::Certificate(_)
            | Trouble::NoCountries { .. } => None,
        }
    }

    /// Whether it is why viewers of the site `name` get errors. An origin is not while another one
    /// of its group works.
    fn explains(
        &self,
        name: &str,
        site: &SiteSetup,
        run: Option<&ErrorRun>,
        all: &[Trouble],
    ) -> bool {
        let fails = |id: &String| {
            all.iter().any(|it| matches!(it, Trouble::Origin(it, _) if it.distribution == name && it.origin == *id))
        };
        match self {
            Trouble::Origin(outage, _) => {
                let mut groups = site.groups.iter().filter(|it| it.contains(&outage.origin));
                outage.distribution == name && groups.all(|members| members.iter().all(fails))
            }
            Trouble::Function { name, .. } => {
                site.functions.contains(name) && run.is_some_and(|it| it.is_of_function)
            }
            Trouble::Refused(it) => it.cause.status >= 500 && self.site() == Some(name),
            _ => false,
        }
    }

    fn view(&self) -> view::Trouble {
        view::Trouble {
            id: self.id(),
            what: self.to_string(),
            since: self.since(),
            distribution: self.site().map(str::to_owned),
            detail: None,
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
                "viewers of {} have no country on {}, so a geo restriction or a block of \
                 countries refuses all of them: run `shoal import countries FILE`",
                few(distributions),
                few(edges)
            ),
            Trouble::Refused(refused) => refused.fmt(f),
            Trouble::Rollback(Rollback { id, site, reason, .. }) => {
                write!(f, "rollout {id} of {site} is rolled back ({reason})")
            }
            Trouble::Errors(site) => write!(f, "viewers of {site} get errors"),
        }
    }
}

/// Judges the mesh at `now`, in seconds since 1970.
pub fn diagnose(nodes: &[Figures<'_>], setup: &Setup, now: u64) -> Diagnosis {
    let rollbacks = setup.rollbacks.iter().filter(|it| now < it.at + ROLLBACK_SECONDS);
    let mut troubles = outages(nodes, setup, now);
    troubles.extend(functions(nodes));
    troubles.extend(rollbacks.cloned().map(Trouble::Rollback));
    troubles.extend(silent(nodes));
    let mut others = Vec::new();
    for node in nodes {
        match since(&[node], |period| period.load >= LOAD_MAX) {
            Some(since) => troubles.push(Trouble::Overload { node: node.node.to_owned(), since }),
            None => others.push(node),
        }
    }
    troubles.extend(setup.slow_nodes.iter().cloned().map(Trouble::SlowNode));
    troubles.extend(setup.troubles());
    troubles.extend(refusals::many(nodes, &troubles).into_iter().map(Trouble::Refused));
    troubles.extend(slowness::slow(&others, &troubles));

    let runs = error_runs(nodes, setup, now);
    let mut problems = Vec::from_iter(troubles.iter().map(Trouble::view));
    add_errors(&mut problems, &troubles, &runs, setup, now);
    if by_site(&Vec::from_iter(nodes)).len() > 1 {
        for slow in problems.iter_mut().filter(|it| it.kind() == "slow") {
            slow.detail = slow.distribution.as_ref().map(|site| format!("Most are of {site}"));
        }
    }
    let is_listed =
        |site: &str| problems.iter().any(|it| it.id.strip_prefix("errors/") == Some(site));
    let doubtful = runs.keys().filter(|site| !is_listed(site)).map(|it| (*it).to_owned());
    let doubtful = doubtful.collect();
    let answering = answering(nodes, now);
    let silent = nodes.iter().filter(|node| node.periods.is_none());
    Diagnosis {
        problems: [setup.causes.clone(), problems, setup.warnings.clone()].concat(),
        down: down(nodes, &answering),
        answering,
        doubtful,
        silent: silent.map(|node| node.node.to_owned()).collect(),
    }
}

fn answering(nodes: &[Figures<'_>], now: u64) -> BTreeMap<String, u64> {
    let mut all = BTreeMap::new();
    let sites = nodes.iter().flat_map(|node| node.errors);
    for (name, errors) in sites.filter(|(_, it)| now < it.answered_at + ANSWERING_SECONDS) {
        let latest: &mut u64 = all.entry(name.to_string()).or_default();
        *latest = errors.answered_at.max(*latest);
    }
    all
}

fn down(nodes: &[Figures<'_>], answering: &BTreeMap<String, u64>) -> BTreeSet<String> {
    let mut errors = BTreeMap::<_, u32>::new();
    for (name, site) in nodes.iter().flat_map(|node| node.errors) {
        let answered_at = answering.get(name.as_str()).unwrap_or(&site.answered_at);
        let later = site.steps.iter().filter(|it| it.began > *answered_at);
        *errors.entry(name).or_default() += later.map(|it| it.errors).sum::<u32>();
    }
    errors.retain(|_, errors| *errors >= DOWN_ERRORS_MIN);
    errors.into_keys().map(ToString::to_string).collect()
}

/// The present runs of errors, by site. Those of a candidate have ended with its rollback.
fn error_runs<'a>(nodes: &[Figures<'a>], setup: &Setup, now: u64) -> BTreeMap<&'a str, ErrorRun> {
    let mut sites = BTreeMap::<_, Vec<_>>::new();
    for (name, errors) in nodes.iter().flat_map(|node| node.errors) {
        sites.entry(name.as_str()).or_default().push(errors);
    }
    let runs = sites.into_iter().filter_map(|(name, nodes)| {
        let from = now.saturating_sub(WINDOW_SECONDS).max(setup.rolled_back_at(name));
        Some((name, ErrorRun::of(&nodes, from)?))
    });
    runs.collect()
}

/// Makes the errors of each site the detail of their cause, or else a problem of their own.
/// `problems` are the views of `troubles`.
fn add_errors(
    problems: &mut Vec<view::Trouble>,
    troubles: &[Trouble],
    runs: &BTreeMap<&str, ErrorRun>,
    setup: &Setup,
    now: u64,
) {
    for (name, site) in &setup.sites {
        let run = runs.get(name.as_str());
        let change = site.last_change.as_ref().map(|(at, what)| {
            let age = Duration::from_secs(now.saturating_sub(*at));
            format!("Last change, {} ago: {what}", model::duration::format(age, [100, 100, 48]))
        });
        let detail = Vec::from_iter(run.map(ToString::to_string).into_iter().chain(change));
        let detail = Some(detail.join(". ")).filter(|it| !it.is_empty());
        // A function that fails for several sites is the cause for the first.
        let cause = troubles.iter().zip(problems.iter_mut()).find(|(trouble, problem)| {
            problem.detail.is_none() && trouble.explains(name, site, run, troubles)
        });
        match (cause, run.filter(|it| it.is_problem(now))) {
            (Some((Trouble::Function { .. }, cause)), _) => {
                cause.distribution = Some(name.clone());
                cause.detail = Some(format!("In {name}: {}", detail.unwrap_or_default()));
            }
            (Some((_, cause)), _) => cause.detail = detail,
            (None, Some(run)) => {
                let errors = Trouble::Errors(name.clone()).view();
                problems.push(view::Trouble { since: run.since(now), detail, ..errors });
            }
            (None, None) => {}
        }
    }
}

/// This minute and the one before, at all `nodes`.
fn by_site<'a>(nodes: &[&Figures<'a>]) -> BTreeMap<&'a str, Counts> {
    let mut sums = BTreeMap::<_, Counts>::new();
    for (name, counts) in nodes.iter().flat_map(|node| node.sites) {
        sums.entry(name.as_str()).or_default().add(counts);
    }
    sums
}

/// The first of `names`, and how many more there are.
pub(crate) fn few(names: &[String]) -> String {
    match names.split_at_checked(NAMED_MAX) {
        Some((named, more @ [_, ..])) => format!("{} and {} more", named.join(", "), more.len()),
        Some((_, [])) | None => names.join(", "),
    }
}

/// The failing origins; each once, since the first node has seen it.
fn outages(nodes: &[Figures<'_>], setup: &Setup, now: u64) -> Vec<Trouble> {
    let mut all: Vec<&Outage> = nodes.iter().flat_map(|node| &node.outages).collect();
    all.retain(|it| {
        let rolled_back = setup.rolled_back_at(&it.distribution);
        rolled_back == 0 || now >= rolled_back + CANDIDATE_SECONDS
    });
    all.sort_by_key(|outage| (&outage.distribution, &outage.origin, outage.since));
    all.dedup_by_key(|outage| (&outage.distribution, &outage.origin));
    all.into_iter().map(|it| Trouble::Origin(it.clone(), setup.describe(it))).collect()
}

/// The failing functions; each once, since the first node has seen it.
fn functions(nodes: &[Figures<'_>]) -> Vec<Trouble> {
    let mut all: Vec<&(String, u64)> = nodes.iter().flat_map(|node| node.functions).collect();
    all.sort();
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
    names.sort();
    names.dedup();
    names.into_iter().map(Trouble::Silence).collect()
}

fn is_many(some: u64, counts: &Counts) -> bool {
    counts.requests >= REQUESTS_MIN && some * ONE_IN > counts.requests
}

/// Since when the nodes together have been in this state without a break, if they are now. While
/// the last period is too young to tell, the one before it does.
fn since(nodes: &[&Figures<'_>], mut is_so: impl FnMut(&Period) -> bool) -> Option<u64> {
    let mut all: Vec<Period> =
        nodes.iter().filter_map(|node| node.periods).flatten().copied().collect();
    all.sort_by_key(|period| period.began);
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
