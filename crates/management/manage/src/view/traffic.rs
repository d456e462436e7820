//! The requests of viewers in all of the mesh: figures, what is wrong, and requests as they end.

use std::collections::BTreeMap;
use std::time::Duration;

use follow::nodes::Responses;
use model::traffic::{Counts, Rank, RuleCounts};
use model::{DistributionName, NodeName, Region};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use wire::query::QueryError;
use wire::traffic::{Ended, Figures, ID_MARK, RULES_MARK};

/// URLs that are listed.
const URLS_MAX: usize = 50;

/// Which figures are wanted.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TrafficQuery {
    /// The time window in minutes: 1 to 60.
    #[serde(default = "five")]
    #[param(default = 5, minimum = 1, maximum = 60)]
    pub minutes: u32,
    /// The order of URLs.
    #[serde(default)]
    #[param(inline, default = "requests")]
    pub by: Rank,
    /// Only this site.
    #[param(value_type = Option<String>)]
    pub distribution: Option<DistributionName>,
}

fn five() -> u32 {
    5
}

/// The requests of all viewers. An answer that lacks nodes names them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Traffic {
    /// What is wrong now, whatever the time window, the likeliest cause first.
    pub troubles: Vec<Trouble>,
    /// The last 100 changes of the last hour, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<SettingChange>,
    /// Whether earlier changes of that hour may be missing.
    #[serde(default)]
    pub changes_truncated: bool,
    /// The last hour, oldest first: each of the last minutes, and before that five at a time.
    pub periods: Vec<Volume>,
    /// The wanted minutes in sum.
    pub mesh: Volume,
    /// The totals by region.
    pub regions: Vec<Volume>,
    /// The totals by node.
    pub nodes: Vec<Volume>,
    /// The totals by site. What a node has beyond 1,000 of them is listed as `(others)`.
    pub distributions: Vec<Volume>,
    /// Each node since it was started, for who asks again and again.
    pub totals: Vec<Volume>,
    /// The heaviest URLs of these minutes.
    pub urls: Vec<HeavyUrl>,
    /// The rules that have matched in these minutes, the busiest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<RuleCounts>,
    /// Whether there were more URLs than these.
    #[serde(default)]
    pub urls_truncated: bool,
    /// Requests of these minutes that came too fast to be counted: all figures lack them.
    #[serde(default)]
    pub uncounted_requests: u64,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// Something that is wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Trouble {
    /// Stays the same for as long as it lasts.
    #[serde(default)]
    #[schema(examples("origin/shop/web"))]
    pub id: String,
    /// What it is, and where.
    #[schema(examples("the origin web of shop fails"))]
    pub what: String,
    /// Since when, in seconds since 1970, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// The site, if it is the problem of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distribution: Option<String>,
    /// What viewers get, and what was last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(examples("20 of 120 requests failed, most often with 500 at /cart"))]
    pub detail: Option<String>,
}

/// A change of settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SettingChange {
    /// When it was ordered, in seconds since 1970.
    pub at: u64,
    /// What was changed.
    #[schema(examples("site shop: version 4", "drain node edge-1"))]
    pub what: String,
}

/// Requests in figures. Those of a moment, a region, a node or a site have its name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Volume {
    /// Whose they are.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// When they began, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began: Option<u64>,
    /// Requests of viewers.
    pub requests: u64,
    /// Responses with a status from 500 to 599.
    pub errors: u64,
    /// Responses that took longer than a second to begin.
    pub slow: u64,
    /// Requests that an edge answered from its cache.
    pub hits: u64,
    /// Requests to origins.
    pub origin_requests: u64,
    /// Bytes of bodies.
    pub bytes: u64,
    /// The p50 time to first byte, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<u64>,
    /// The p95 time to first byte, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_p95_ms: Option<u64>,
    /// The node's CPU usage, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<u16>,
}

/// A URL with its requests, misses, bytes, errors or slow responses, whichever was wanted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HeavyUrl {
    /// The URL without scheme and query.
    #[schema(examples("shop.example/style.css"))]
    pub url: String,
    /// How many.
    pub count: u64,
}

/// Requests that have ended since the last such question.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Requests {
    /// In the order of their end.
    pub requests: Vec<EndedRequest>,
    /// How many there were besides.
    pub missed: u64,
    /// Nodes that have too many watches for this one: their requests are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub busy: Vec<String>,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// A request of a viewer whose response has ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EndedRequest {
    /// When, in milliseconds since 1970.
    pub at_ms: u64,
    /// The edge that answered.
    pub node: String,
    /// The viewer's address.
    pub viewer: String,
    /// The method.
    pub method: String,
    /// The URL.
    pub url: String,
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// How long it took.
    pub took_ms: f64,
    /// How the edge came by the response.
    #[schema(examples("hit", "miss", "failed"))]
    pub outcome: String,
    /// Why it was not stored, or why the request failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The rules that it has met.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<String>,
    /// Its request id. A hit may have none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// Its site; only in the request log.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub distribution: String,
    /// Its browser, program or bot; only in the request log.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub agent: String,
}

/// Errors, refusals and slow requests that the edges have kept.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RequestLog {
    /// The newest 1,000, in the order of their end.
    pub requests: Vec<EndedRequest>,
    /// Whether there may be older ones.
    pub truncated: bool,
    /// Those of these sites and this time that came too fast to be kept, whatever the other filters.
    pub unrecorded: u64,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// Which requests are wanted: those that meet all conditions.
#[derive(Clone, Debug, Default)]
pub struct RequestFilter {
    /// Status, duration and path.
    pub wanted: wire::traffic::Wanted,
    /// The site.
    pub distribution: Option<DistributionName>,
    /// The viewer's address.
    pub address: Option<model::Prefix>,
    /// A rule that they have met.
    pub rule: Option<String>,
}

impl Traffic {
    /// What the nodes said.
    pub(crate) fn of(
        told: Vec<(NodeName, Region, Figures)>,
        minutes: u32,
        now: Duration,
    ) -> Traffic {
        let since = (now.as_secs() / 60 + 1).saturating_sub(u64::from(minutes)) * 60;
        let (mut all, mut distributions, mut urls) = (Sums::new(), Sums::new(), BTreeMap::new());
        let (mut regions, mut periods) = (Sums::new(), BTreeMap::<u64, Counts>::new());
        let (mut nodes, mut totals) = (Vec::new(), Vec::new());
        for (name, region, figures) in &told {
            let mut recent = Counts::default();
            for period in &figures.periods {
                periods.entry(period.began).or_default().add(&period.counts);
                if period.began >= since {
                    recent.add(&period.counts);
                }
            }
            let load = figures.periods.iter().rev().nth(1).or(figures.periods.last());
            let load = load.map(|period| period.load);
            nodes.push(Volume { load, ..Volume::of(name.as_str(), &recent) });
            totals.push(Volume::of(name.as_str(), &figures.total));
            all.entry(String::new()).or_default().add(&recent);
            regions.entry(region.to_string()).or_default().add(&recent);
            for (name, counts) in &figures.distributions {
                distributions.entry(name.clone()).or_default().add(counts);
            }
            for (url, count) in &figures.urls {
                *urls.entry(url.clone()).or_insert(0) += count;
            }
        }
        let period = |(began, counts)| Volume { began: Some(began), ..Volume::of("", &counts) };
        Traffic {
            periods: periods.into_iter().map(period).collect(),
            mesh: volumes(all).pop().unwrap_or_default(),
            regions: volumes(regions),
            nodes,
            distributions: volumes(distributions),
            totals,
            urls_truncated: urls.len() > URLS_MAX,
            urls: heaviest(urls),
            ..Traffic::default()
        }
    }
}

/// Counts by name.
type Sums = BTreeMap<String, Counts>;

fn volumes(sums: Sums) -> Vec<Volume> {
    sums.iter().map(|(name, counts)| Volume::of(name, counts)).collect()
}

fn heaviest(urls: BTreeMap<String, u64>) -> Vec<HeavyUrl> {
    let mut urls: Vec<_> = urls.into_iter().map(|(url, count)| HeavyUrl { url, count }).collect();
    urls.sort_by_key(|url| std::cmp::Reverse(url.count));
    urls.truncate(URLS_MAX);
    urls
}

impl Trouble {
    pub(crate) fn new(id: String, what: String) -> Trouble {
        Trouble { id, what, ..Trouble::default() }
    }

    pub(crate) fn of_site(self, name: &str) -> Trouble {
        Trouble { distribution: Some(name.to_owned()), ..self }
    }

    /// The first part of its id.
    pub(crate) fn kind(&self) -> &str {
        self.id.split('/').next().unwrap_or_default()
    }
}

impl Volume {
    fn of(name: &str, counts: &Counts) -> Volume {
        let latency = |share| counts.times.within(share).map(|time| time.as_millis() as u64);
        Volume {
            name: name.to_owned(),
            began: None,
            requests: counts.requests,
            errors: counts.errors,
            slow: counts.times.slow(),
            hits: counts.hits,
            origin_requests: counts.fetches,
            bytes: counts.bytes,
            latency_ms: latency(0.5),
            latency_p95_ms: latency(0.95),
            load: None,
        }
    }
}

impl Requests {
    pub(crate) fn of(responses: Responses<(Vec<Ended>, u64)>) -> Requests {
        let mut all = Requests::default();
        for (node, response) in responses {
            match response {
                Ok((ended, missed)) => {
                    all.requests.extend(ended.into_iter().map(|one| EndedRequest::of(&node, one)));
                    all.missed += missed;
                }
                Err(QueryError::Busy) => all.busy.push(node.into()),
                Err(_) => all.silent.push(node.into()),
            }
        }
        all.requests.sort_by_key(|request| request.at_ms);
        all
    }
}

impl EndedRequest {
    pub(crate) fn of(node: &NodeName, ended: Ended) -> EndedRequest {
        let Ended { at_ms, viewer, method, url, status, bytes, took, outcome, detail } = ended;
        let took_ms = took.as_micros() as f64 / 1_000.0;
        let node = node.to_string();
        let (detail, rules) = detail.split_once(RULES_MARK).unwrap_or((&detail, ""));
        let (detail, id) = detail.split_once(ID_MARK).unwrap_or((detail, ""));
        EndedRequest {
            at_ms,
            node,
            viewer,
            method,
            url,
            status,
            bytes,
            took_ms,
            outcome,
            detail: detail.into(),
            rules: rules.split_terminator(',').map(Into::into).collect(),
            id: id.into(),
            distribution: String::new(),
            agent: String::new(),
        }
    }
}
