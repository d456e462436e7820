//! Queries about origins: whether a node reaches one and how fast, and what it has seen of them.

use std::time::Duration;

use model::limits::URL_BYTES_MAX;
use model::playlist::Playlist;
use model::rollout::RolloutId;
use model::{Distribution, DistributionName, NodeName, Origin};
use serde::{Deserialize, Serialize};

use crate::explain::HeaderLines;
use crate::query::{Limits, query};

const LIMITS: Limits = Limits {
    request_bytes: 2 * URL_BYTES_MAX,
    response_bytes: 1024 * 1024,
    timeout: Duration::from_secs(3),
};

/// How long a small request to one origin takes; none if the origin does not respond.
#[derive(Serialize, Deserialize)]
pub struct TimeOrigin {
    /// The distribution that names it.
    pub distribution: DistributionName,
    /// Its id there.
    pub origin: String,
}
query!("origin.time", TimeOrigin => Option<Duration>, LIMITS.with_timeout(Duration::from_secs(40)));

/// Where connections to an origin lead.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Endpoint {
    /// The origin's `domain_name`.
    pub domain_name: String,
    /// One of its ports.
    pub port: u16,
    /// Its `via`.
    pub via: Vec<NodeName>,
}

impl Endpoint {
    /// That of `origin` for viewers with HTTPS.
    pub fn of(origin: &Origin) -> Endpoint {
        Endpoint::with_tls(origin, origin.uses_tls(true))
    }

    /// That of `origin` for requests with or without `tls`.
    pub fn with_tls(origin: &Origin, tls: bool) -> Endpoint {
        let port = if tls { origin.https_port } else { origin.http_port };
        Endpoint { domain_name: origin.domain_name.clone(), port, via: origin.via.clone() }
    }

    /// Whether connections to `origin` may lead here.
    pub fn is_of(&self, origin: &Origin) -> bool {
        self.via == origin.via && uses_tls_at(origin, &self.domain_name, self.port).is_some()
    }
}

/// Names one origin of one site to another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OriginAddress {
    /// The site.
    pub site: DistributionName,
    /// Its version, in a rollout.
    pub version: RolloutId,
    /// The id of the origin.
    pub id: String,
    /// Whether requests use TLS.
    pub tls: bool,
    endpoint: Endpoint,
}

impl OriginAddress {
    /// That of `origin` in `site`.
    pub fn of(site: &Distribution, origin: &Origin, tls: bool) -> OriginAddress {
        OriginAddress {
            site: site.name.clone(),
            version: site.version,
            id: origin.id.clone(),
            tls,
            endpoint: Endpoint::with_tls(origin, tls),
        }
    }

    /// The origin in the receiver's copy of the `site`, if it is the same server there.
    pub fn find_in<'a>(&self, site: &'a Distribution) -> Option<&'a Origin> {
        let origin = site.origin_called(&self.id)?;
        let has_scheme = [origin.uses_tls(false), origin.uses_tls(true)].contains(&self.tls);
        (has_scheme && Endpoint::with_tls(origin, self.tls) == self.endpoint).then_some(origin)
    }
}

/// A node's load on an origin, for the node that divides the adaptive limit. The response is its
/// share, if the origin has a limit; or none at all, if no other node reports.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReportLoad {
    /// The sender.
    pub node: NodeName,
    /// The origin.
    pub origin: OriginAddress,
    /// Whether it is about pages, or about files.
    pub is_pages: bool,
    /// The time by the sender's monotonic clock.
    pub clock_ms: u64,
    /// The fills that await their response.
    pub pending: u32,
    /// Those that wait for their turn.
    pub waiting: u32,
    /// The ages of the oldest pending ones, in milliseconds.
    pub oldest_ms: Vec<u32>,
    /// How long ago each slow fill since the last report began and ended, and whether its latency counts.
    pub ended_ms: Vec<([u32; 2], bool)>,
}
query!("origin.load", ReportLoad => Option<Option<u32>>, LIMITS.with_timeout(Duration::from_secs(1)));

/// Whether `origin` speaks TLS at this address; `None` if it is not asked there.
pub fn uses_tls_at(origin: &Origin, domain_name: &str, port: u16) -> Option<bool> {
    let port_of = |tls| if tls { origin.https_port } else { origin.http_port };
    let mut schemes = [origin.uses_tls(false), origin.uses_tls(true)].into_iter();
    schemes.find(|tls| port_of(*tls) == port && origin.domain_name == domain_name)
}

/// Whether the node can connect to an origin by itself.
#[derive(Serialize, Deserialize)]
pub struct ProbeOrigin(pub Endpoint);
query!("origin.probe", ProbeOrigin => bool, LIMITS);

/// The RTT from the node to an origin, or to where that is reached; none if it is not.
#[derive(Serialize, Deserialize)]
pub struct GetOriginRtt(pub Endpoint);
query!("origin.rtt", GetOriginRtt => Option<Duration>, LIMITS);

/// The origins to which the node cannot connect, although another one can.
#[derive(Serialize, Deserialize)]
pub struct GetFallbacks;
query!("origin.fallbacks", GetFallbacks => Vec<Fallback>, LIMITS.with_timeout(Duration::from_millis(900)));

/// An origin that a node reaches only through another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fallback {
    /// The origin.
    pub endpoint: Endpoint,
    /// The node that connects to it.
    pub through: NodeName,
}

/// An origin that is overloaded, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overload {
    /// The distribution that names it.
    pub distribution: String,
    /// Its id there.
    pub origin: String,
    /// The cache misses that the node sends at once.
    pub limit: u32,
    /// Those that wait for their turn.
    pub waiting: u32,
}

/// Has an edge fill its cache, and those above it, with the content of this URL.
#[derive(Serialize, Deserialize)]
pub struct Warm(pub String, pub HeaderLines);
query!("origin.warm.2", Warm => Warmed, Limits {
    response_bytes: model::limits::FRAME_BYTES_MAX,
    timeout: Duration::from_secs(120),
    ..crate::explain::LIMITS
});

/// The result of [`Warm`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warmed {
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// Whether the edge had it already.
    pub was_cached: bool,
    /// Why it is not in the cache now, or empty.
    pub problem: String,
    /// Whether it may succeed in a moment, when the origin gets fewer requests.
    pub try_again: bool,
    /// What it names, if it is a playlist.
    pub playlist: Option<Playlist>,
}

/// One origin. All numbers count since the nodes started.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OriginStatus {
    /// The site that names it.
    pub distribution: String,
    /// Its id there.
    pub origin: String,
    /// Its server.
    pub server: String,
    /// The id of its pool, if it is in one. The first member has the pool's figures for the tiers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Whether it is drained.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drained: bool,
    /// The shields that ask it: `all`, `off`, or a region. For `auto`, the region that is chosen.
    pub shield: String,
    /// Requests for its content, and how many of them reached it.
    pub requests: OriginRequests,
    /// Requests that all nodes may have in progress, if there is a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests_max: Option<u32>,
    /// Requests in progress.
    pub under_way: u64,
    /// Requests that wait for their turn.
    pub waiting: u64,
    /// The p50 time to first byte of recent responses, in milliseconds, at the slowest node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<f64>,
    /// The p95 time to first byte of recent responses, at the slowest node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_p95_ms: Option<f64>,
    /// Whether a node reports it as failing, as `troubles` of the traffic then do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failing: bool,
    /// The nodes that avoid it at the moment, since it fails.
    pub avoided_by: Vec<AvoidedBy>,
}

/// Requests for the content of an origin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OriginRequests {
    /// Of viewers.
    pub viewers: u64,
    /// Of edges to regional nodes.
    pub regionals: u64,
    /// To shields.
    pub shields: u64,
    /// To the origin itself.
    pub origin: u64,
    /// Of these, how many failed.
    pub failed: u64,
    /// Requests that were refused since `requests_max` was reached.
    pub refused: u64,
    /// The share of viewers' requests that the origin was spared, from 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spared: Option<f64>,
}

/// A node that avoids an origin.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AvoidedBy {
    /// The node.
    pub node: String,
    /// `open`: it sends no requests for a moment. `half-open`: it sends a few, to find out whether
    /// the origin works again.
    pub state: String,
    /// Why.
    pub reason: String,
}
