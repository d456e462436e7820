//! The facts that a node publishes about itself in gossip, as short key-value pairs for chitchat.
//!
//! Gossip may be outdated: it only decides which nodes are tried first. Unknown keys are skipped,
//! so that newer nodes can publish more.

mod slow_peer;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use model::limits::origins::ORIGINS_FAILING_MAX;
use model::limits::routing::EDGE_ADDRESSES_MAX;
use model::limits::secrets::CERTIFICATES_LACKING_MAX;
use model::limits::tunnels::TUNNELS_HELD_MAX;
use model::{CertificateName, LogPosition, Need, NodeName, PriceClass, Tier};
use serde::{Deserialize, Serialize};

use crate::regions::PeerRtt;

pub use slow_peer::Slowness;

/// Requests answered by one tier of one node, and how many of them from its own cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// Requests that came to this tier.
    pub requests: u64,
    /// Of these, answered from this node's cache.
    pub hits: u64,
}

/// The canary: nodes pick some of their cache hits, and ask another node whether a purge had
/// covered them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Canary {
    /// Cache hits that were checked since the nodes started.
    pub samples: u64,
    /// Those that an acknowledged purge had covered.
    pub violations: u64,
}

/// Which of the mesh's certificates an edge serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delivery {
    /// Up to which log position it knows them.
    pub as_of: LogPosition,
    /// Those that it cannot serve, by name. If there are [`CERTIFICATES_LACKING_MAX`], it may lack
    /// later ones too.
    pub lacking: Vec<CertificateName>,
}

impl Delivery {
    /// Whether the edge lacks the certificate `name`, which was put into the log at `since`.
    pub fn lacks(&self, name: &CertificateName, since: LogPosition) -> bool {
        let is_full = self.lacking.len() >= CERTIFICATES_LACKING_MAX;
        let is_later = self.lacking.last().is_some_and(|last| name > last);
        since > self.as_of || self.lacking.contains(name) || (is_full && is_later)
    }

    fn written(&self) -> String {
        let names = self.lacking.iter().take(CERTIFICATES_LACKING_MAX).map(ToString::to_string);
        let words = std::iter::once(self.as_of.packed().to_string()).chain(names);
        words.collect::<Vec<_>>().join(" ")
    }

    fn read(value: &str) -> Option<Delivery> {
        let mut words = value.split(' ');
        let as_of = LogPosition::from_packed(words.next()?.parse().ok()?);
        let lacking = words.take(CERTIFICATES_LACKING_MAX).filter_map(|name| name.parse().ok());
        Some(Delivery { as_of, lacking: lacking.collect() })
    }
}

/// How viewers find an edge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Front {
    /// Where they reach it.
    pub addresses: Vec<IpAddr>,
    /// The first price class that includes it.
    pub price_class: PriceClass,
    /// Latitude and longitude, in tenths of a degree.
    pub place: Option<[i16; 2]>,
}

impl Front {
    fn written(&self) -> String {
        let place = self.place.map(|[latitude, longitude]| format!(" {latitude} {longitude}"));
        let addresses = write_addresses(&self.addresses);
        format!("{addresses} {}{}", self.price_class, place.unwrap_or_default())
    }

    fn read(value: &str) -> Option<Front> {
        let mut words = value.split(' ');
        let (addresses, price_class) = (read_addresses(words.next()?), words.next()?.parse().ok()?);
        let mut degrees = words.map_while(|word| word.parse().ok());
        let place = degrees.next().zip(degrees.next()).map(|(one, other)| [one, other]);
        Some(Front { addresses, price_class, place })
    }
}

fn write_addresses(addresses: &[IpAddr]) -> String {
    let addresses = addresses.iter().take(EDGE_ADDRESSES_MAX).map(ToString::to_string);
    addresses.collect::<Vec<_>>().join(",")
}

fn read_addresses(value: &str) -> Vec<IpAddr> {
    value.split(',').filter_map(|one| one.parse().ok()).take(EDGE_ADDRESSES_MAX).collect()
}

/// What viewers demand of an edge, in percent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Strain {
    /// The share of its capacity that is in use.
    pub load: u16,
    /// The share of its responses that are errors.
    pub failing: u16,
}

/// Why a node does not write its log. It does not vote meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogFault {
    /// There is no space; the node continues by itself when there is.
    #[error("the disk under its log is full: free some space, and it continues by itself")]
    Full,
    /// A write takes seconds, or does not return; the node continues by itself when it does.
    #[error("the disk under it hangs: check that disk, and it continues by itself")]
    Hung,
    /// Reading or writing failed for another reason.
    #[error("it cannot write its log: check the disk, then restart the node")]
    Io,
    /// The log lacks something that the node acknowledged.
    #[error("its log on disk has lost entries: it restarts and joins as a new member")]
    Lost,
}

impl LogFault {
    /// What it means for the node. One whose disk hangs still votes while the others need that.
    pub const fn effect(self) -> &'static str {
        match self {
            LogFault::Hung => "cannot write its log",
            LogFault::Full | LogFault::Io | LogFault::Lost => "does not vote",
        }
    }

    /// Its name in gossip and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            LogFault::Full => "disk_full",
            LogFault::Hung => "disk_hangs",
            LogFault::Io => "io_error",
            LogFault::Lost => "lost",
        }
    }

    /// The fault with this name. One that only a newer program knows counts as an I/O error.
    pub fn named(name: &str) -> LogFault {
        let mut known = [LogFault::Full, LogFault::Hung, LogFault::Lost].into_iter();
        known.find(|fault| fault.as_str() == name).unwrap_or(LogFault::Io)
    }
}

/// A lease's age is rounded up to a multiple of this, since every change of a fact costs the whole
/// mesh a little.
const LEASE_GRAIN_MS: u128 = 500;
/// More do not fit into one value.
const LACKS_MAX: usize = 19;

/// A node's facts about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The log position that it has applied.
    pub applied: LogPosition,
    /// Whether it votes in the Raft group.
    pub votes: bool,
    /// Whether it has `raft.distance = "lan"`.
    pub has_lan_timings: bool,
    /// Bytes that it can cache, unless its `capacity` is set.
    pub cache_bytes: Option<u64>,
    /// The term in which it leads, if it does.
    pub leads: Option<u64>,
    /// Requests in flight, in coarse steps.
    pub load: u64,
    /// The address for viewers.
    pub http: Option<SocketAddr>,
    /// The port at which viewers reach it with TLS, if they can. Older programs do not publish it.
    pub https_port: Option<u16>,
    /// The address for operators.
    pub admin: Option<SocketAddr>,
    /// The address of its machine, if it advertises one that a peer has seen.
    pub private: Option<SocketAddr>,
    /// Its RTTs to some of its peers.
    pub rtts: Vec<PeerRtt>,
    /// Served requests for each tier, in rank order.
    pub served: [Served; 3],
    /// How old its lease is, if it holds one.
    pub lease: Option<Duration>,
    /// The result of checking hits again.
    pub canary: Canary,
    /// The newest protocol that it supports, once it has started.
    pub protocol: Option<u16>,
    /// When its certificate expires, in seconds since 1970.
    pub certificate_expires: Option<u64>,
    /// Which of the mesh's certificates it serves, if it is an edge with HTTPS.
    pub certificates: Option<Delivery>,
    /// The origins that fail at this node: a hash of each address, and the number of the fault.
    pub failing: Vec<(u32, u8)>,
    /// How viewers find it, if it is an edge.
    pub front: Option<Front>,
    /// What they demand of it.
    pub strain: Strain,
    /// Where it answers DNS queries, if it does.
    pub name_server: Vec<IpAddr>,
    /// Why it does not write its log, if it does not.
    pub log_fault: Option<LogFault>,
    /// The [marks](crate::tunnel::mark) of the tunnels whose connectors it holds.
    pub tunnels: Vec<u32>,
    /// The peers that it avoids.
    pub slow_peers: Vec<(NodeName, Slowness)>,
    /// What sites may need, and it does not have.
    pub lacks: Vec<Need>,
}

impl Facts {
    /// The facts as pairs; a missing value is the empty string.
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        let number = |given: Option<u64>| given.map(|n| n.to_string()).unwrap_or_default();
        let address = |given: Option<SocketAddr>| given.map(|a| a.to_string()).unwrap_or_default();
        let served = Tier::ALL.map(|tier| {
            let Served { requests, hits } = self.served[tier as usize];
            format!("{hits}/{requests}")
        });
        let lease = |age: Duration| {
            let grains = age.as_millis().div_ceil(LEASE_GRAIN_MS);
            (grains * LEASE_GRAIN_MS).to_string()
        };
        let Canary { samples, violations } = self.canary;
        vec![
            ("applied", self.applied.packed().to_string()),
            ("votes", u8::from(self.votes).to_string()),
            ("lan", number(self.has_lan_timings.then_some(1))),
            ("cache", number(self.cache_bytes)),
            ("leads", number(self.leads)),
            ("load", self.load.to_string()),
            ("http", address(self.http)),
            ("https", number(self.https_port.map(u64::from))),
            ("admin", address(self.admin)),
            ("private", address(self.private)),
            ("peer-rtts", PeerRtt::write_all(&self.rtts)),
            ("served", served.join(" ")),
            ("lease", self.lease.map(lease).unwrap_or_default()),
            ("canary", format!("{violations}/{samples}")),
            ("protocol", number(self.protocol.map(u64::from))),
            ("certificate", number(self.certificate_expires)),
            ("certificates", self.certificates.as_ref().map(Delivery::written).unwrap_or_default()),
            ("failing", write_failing(&self.failing)),
            ("front", self.front.as_ref().map(Front::written).unwrap_or_default()),
            ("strain", format!("{} {}", self.strain.load, self.strain.failing)),
            ("dns", write_addresses(&self.name_server)),
            ("log", self.log_fault.map_or("", LogFault::as_str).to_owned()),
            ("tunnels", write_tunnels(&self.tunnels)),
            ("slow", slow_peer::write(&self.slow_peers)),
            ("lacks", self.lacks.iter().take(LACKS_MAX).map(|it| format!("{it} ")).collect()),
        ]
    }

    /// Reads the facts of a peer; an invalid value counts as missing.
    pub fn read<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Facts {
        let mut facts = Facts::default();
        for (key, value) in pairs {
            match key {
                "applied" => {
                    facts.applied = LogPosition::from_packed(value.parse().unwrap_or_default());
                }
                "votes" => facts.votes = value == "1",
                "lan" => facts.has_lan_timings = value == "1",
                "cache" => facts.cache_bytes = value.parse().ok(),
                "leads" => facts.leads = value.parse().ok(),
                "load" => facts.load = value.parse().unwrap_or_default(),
                "http" => facts.http = value.parse().ok(),
                "https" => facts.https_port = value.parse().ok(),
                "admin" => facts.admin = value.parse().ok(),
                "private" => facts.private = value.parse().ok(),
                "peer-rtts" => facts.rtts = PeerRtt::read_all(value),
                "served" => facts.served = read_served(value),
                "lease" => facts.lease = value.parse().ok().map(Duration::from_millis),
                "canary" => facts.canary = read_canary(value),
                "protocol" => facts.protocol = value.parse().ok(),
                "certificates" => facts.certificates = Delivery::read(value),
                "failing" => facts.failing = read_failing(value),
                "front" => facts.front = Front::read(value),
                "strain" => facts.strain = read_strain(value),
                "dns" => facts.name_server = read_addresses(value),
                "log" => facts.log_fault = (!value.is_empty()).then(|| LogFault::named(value)),
                "tunnels" => facts.tunnels = read_tunnels(value),
                "slow" => facts.slow_peers = slow_peer::read(value),
                "lacks" => facts.lacks = value.split(' ').filter_map(Need::parse).collect(),
                "certificate" => facts.certificate_expires = value.parse().ok(),
                _ => {}
            }
        }
        facts
    }
}

fn write_failing(failing: &[(u32, u8)]) -> String {
    let failing = failing.iter().take(ORIGINS_FAILING_MAX);
    failing.map(|(mark, fault)| format!("{mark:08x}{fault:x}")).collect::<Vec<_>>().join(" ")
}

fn read_failing(value: &str) -> Vec<(u32, u8)> {
    let one = |word: &str| {
        let (mark, fault) = word.split_at_checked(8)?;
        Some((u32::from_str_radix(mark, 16).ok()?, u8::from_str_radix(fault, 16).ok()?))
    };
    value.split(' ').filter_map(one).take(ORIGINS_FAILING_MAX).collect()
}

fn write_tunnels(marks: &[u32]) -> String {
    marks.iter().take(TUNNELS_HELD_MAX).map(|mark| format!("{mark:06x}")).collect()
}

fn read_tunnels(value: &str) -> Vec<u32> {
    let mark = |at: usize| u32::from_str_radix(value.get(6 * at..6 * at + 6)?, 16).ok();
    (0..TUNNELS_HELD_MAX).map_while(mark).collect()
}

fn read_strain(value: &str) -> Strain {
    let (load, failing) = value.split_once(' ').unwrap_or_default();
    let [load, failing] = [load, failing].map(|number| number.parse().unwrap_or_default());
    Strain { load, failing }
}

fn read_served(value: &str) -> [Served; 3] {
    let mut served = [Served::default(); 3];
    for (slot, word) in served.iter_mut().zip(value.split(' ')) {
        let (hits, requests) = word.split_once('/').unwrap_or_default();
        slot.hits = hits.parse().unwrap_or_default();
        slot.requests = requests.parse().unwrap_or_default();
    }
    served
}

fn read_canary(value: &str) -> Canary {
    let (violations, samples) = value.split_once('/').unwrap_or_default();
    Canary {
        samples: samples.parse().unwrap_or_default(),
        violations: violations.parse().unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_are_read_as_they_were_published() {
        let facts = Facts {
            applied: LogPosition::new(2, 40),
            votes: true,
            has_lan_timings: true,
            cache_bytes: Some(1 << 40),
            leads: Some(3),
            load: 10,
            http: "127.0.0.1:80".parse().ok(),
            https_port: Some(443),
            admin: None,
            private: "10.0.0.7:7400".parse().ok(),
            rtts: vec![PeerRtt { peer: 7, rtt: Duration::from_millis(90) }],
            served: [Served { requests: 10, hits: 7 }, Served::default(), Served::default()],
            lease: Some(Duration::from_millis(1500)),
            canary: Canary { samples: 12, violations: 1 },
            protocol: Some(3),
            certificate_expires: Some(1_800_000_000),
            certificates: Delivery::read("7 blog shop"),
            failing: vec![(7, 0), (u32::MAX, 5)],
            front: Some(Front {
                addresses: vec![[192, 0, 2, 1].into(), "2001:db8::1".parse().unwrap()],
                price_class: PriceClass::Class200,
                place: Some([501, -87]),
            }),
            strain: Strain { load: 64, failing: 5 },
            name_server: vec![[192, 0, 2, 53].into()],
            log_fault: Some(LogFault::Full),
            slow_peers: [Slowness::Latency(90), Slowness::Throughput(800)]
                .map(|it| ("node-3".parse().unwrap(), it))
                .into(),
            tunnels: vec![1, 0xff_ffff],
            lacks: vec![Need::Countries, Need::NodeKey, Need::Key(7)],
        };
        let pairs = facts.pairs();
        assert_eq!(Facts::read(pairs.iter().map(|(key, value)| (*key, value.as_str()))), facts);
    }

    #[test]
    fn an_edge_that_lacks_many_certificates_may_lack_all_later_ones() {
        let lacks = |said: &str, name: &str, since| {
            let said = Delivery::read(said).unwrap();
            said.lacks(&name.parse().unwrap(), LogPosition::new(0, since))
        };
        for (said, name, since, expect) in [
            ("7", "shop", 7, false),
            ("7", "shop", 8, true),
            ("7 blog shop", "shop", 7, true),
            ("7 blog shop", "zoo", 7, false),
            ("7 a b c e", "d", 7, false),
            ("7 a b c e", "zoo", 7, true),
        ] {
            assert_eq!(lacks(said, name, since), expect, "{said}: {name}");
        }
        let lacking = ["a", "b", "c", "d", "e"].map(|name| name.parse().unwrap()).into();
        let many = Delivery { as_of: LogPosition::new(0, 7), lacking };
        assert_eq!(many.written(), "7 a b c d");
    }

    #[test]
    fn as_many_failing_origins_are_named_as_fit() {
        let failing = vec![(u32::MAX, 5); ORIGINS_FAILING_MAX + 1];
        let pairs = Facts { failing, ..Facts::default() }.pairs();
        let (_, value) = pairs.iter().find(|(key, _)| *key == "failing").unwrap();
        assert!(value.len() <= 256);
        assert_eq!(read_failing(value).len(), ORIGINS_FAILING_MAX);
    }

    #[test]
    fn an_edge_without_a_place_is_read_as_such() {
        let front = Front { addresses: vec![[192, 0, 2, 1].into()], ..Front::default() };
        assert_eq!(Front::read(&front.written()), Some(front));
        assert_eq!(Front::read(""), None);
    }

    #[test]
    fn the_age_of_a_lease_is_rounded_up() {
        for (age, said) in [(0, "0"), (1, "500"), (500, "500"), (501, "1000")] {
            let facts = Facts { lease: Some(Duration::from_millis(age)), ..Facts::default() };
            assert!(facts.pairs().contains(&("lease", said.to_owned())), "{age}");
        }
        assert!(Facts::default().pairs().contains(&("lease", String::new())));
    }

    #[test]
    fn an_invalid_value_counts_as_missing() {
        let said = [
            ("applied", "x"),
            ("served", "9"),
            ("http", "nowhere"),
            ("new", "thing"),
            ("lease", "-1"),
        ];
        assert_eq!(Facts::read(said), Facts::default());
    }
}
