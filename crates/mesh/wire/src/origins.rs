//! Queries about origins: what a node has seen of them, and how fast it reaches one.

use std::time::Duration;

use model::limits::URL_BYTES_MAX;
use model::limits::origins::ORIGINS_REPORT_BYTES_MAX;
use model::rollout::RolloutId;
use model::{Distribution, DistributionName, NodeName, Origin};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits = Limits {
    request_bytes: 2 * URL_BYTES_MAX,
    response_bytes: ORIGINS_REPORT_BYTES_MAX,
    timeout: Duration::from_secs(3),
};

/// What the node has seen of each origin of each distribution.
#[derive(Serialize, Deserialize)]
pub struct GetOrigins;
query!("origin.report", GetOrigins => Vec<Seen>, LIMITS);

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

/// The sites for which the node has a folder or socket.
#[derive(Serialize, Deserialize)]
pub struct GetLocalOrigins;
query!("origin.local", GetLocalOrigins => Vec<String>, LIMITS.with_timeout(Duration::from_secs(1)));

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

/// The origins for which the node has an adaptive limit that cache misses wait for.
#[derive(Serialize, Deserialize)]
pub struct GetOverloads;
query!("origin.overloads", GetOverloads => Vec<Overload>, LIMITS.with_timeout(Duration::from_millis(900)));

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
pub struct Warm(pub String);
query!("origin.warm", Warm => Warmed, LIMITS.with_timeout(Duration::from_secs(120)));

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
}

/// What one node has seen of one origin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// The distribution that names it.
    pub distribution: String,
    /// Its id there.
    pub origin: String,
    /// Requests for its content that the node got, by the tier in which it was asked.
    pub asked: [u64; 3],
    /// Requests that the node sent to it.
    pub sent: u64,
    /// Of these, how many failed.
    pub failed: u64,
    /// Requests that were refused since the limit was reached.
    pub refused: u64,
    /// Requests in progress.
    pub under_way: u32,
    /// Requests that wait for their turn.
    pub waiting: u32,
    /// How many the node may have in progress, if there is a limit.
    pub share: Option<u32>,
    /// Why the node avoids it, if it does.
    pub trouble: Option<Trouble>,
    /// The time within which half of the recent responses began, and nearly all of them.
    pub latency: Option<[Duration; 2]>,
}

/// An open breaker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trouble {
    /// Whether a few requests are sent, to find out whether the origin works again.
    pub is_half_open: bool,
    /// What is wrong, as one word.
    pub fault: String,
}

#[cfg(test)]
mod tests {
    use model::limits::NAME_BYTES_MAX;
    use model::limits::origins::ORIGINS_WATCHED_MAX;

    use super::*;
    use crate::codec;

    #[test]
    fn the_longest_report_fits() {
        let seen = Seen {
            distribution: "d".repeat(NAME_BYTES_MAX),
            origin: "o".repeat(NAME_BYTES_MAX),
            share: Some(1),
            trouble: Some(Trouble { is_half_open: true, fault: "connect-timeout".into() }),
            latency: Some([Duration::MAX; 2]),
            ..Seen::default()
        };
        let report = codec::encode(&vec![seen; ORIGINS_WATCHED_MAX + 1]);
        assert!(report.len() <= LIMITS.response_bytes);
    }
}
