//! `[routing]`, `[dns]` and `[anycast]` in a node's file: how viewers find this edge, and whether
//! this node tells them.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use dns::Zone;
use model::bounded::AtLeast;
use model::limits::routing::EDGE_ADDRESSES_MAX;
use model::{Bounded, Host, PriceClass};
use placement::routing::{Place, Terms};
use serde::Deserialize;
use utoipa::ToSchema;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RoutingTable {
    /// Latitude and longitude, in degrees.
    #[schema(value_type = Option<Vec<f32>>, min_items = 2, max_items = 2)]
    location: Option<[f32; 2]>,
    /// The lowest price class that includes this edge: `100`, `200` or `"all"`.
    #[schema(default = 100)]
    price_class: Option<EdgeClass>,
    /// Bandwidth of the uplink. Without it, only connections count as load.
    uplink_mbps: Option<AtLeast<1>>,
    /// Weights of the costs by which edges are ranked. Default: `{ as_path = 0.3, latency = 0.4,
    /// capacity = 0.2, health = 0.1 }`.
    weights: Option<WeightsTable>,
    /// Program that reads and writes the records of a `[[dns_provider]]` of the kind `program`. Every
    /// regional and shield needs it.
    #[schema(value_type = Option<String>)]
    pub(super) dns_program: Option<PathBuf>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(untagged)]
enum EdgeClass {
    Number(u32),
    Word(String),
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct WeightsTable {
    /// Weight of the length of the AS path.
    #[schema(minimum = 0)]
    as_path: f32,
    /// Weight of the RTT to the viewer.
    #[schema(minimum = 0)]
    latency: f32,
    /// Weight of the edge's load.
    #[schema(minimum = 0)]
    capacity: f32,
    /// Weight of the edge's health.
    #[schema(minimum = 0)]
    health: f32,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct DnsTable {
    /// UDP and TCP address.
    #[schema(value_type = String)]
    listen: SocketAddr,
    /// The zone in which `NAME.ZONE` resolves to edges for the site `NAME`.
    #[schema(value_type = String)]
    zone: Host,
    /// Names of the name servers, as the parent zone has them.
    #[serde(default)]
    #[schema(max_items = 8)]
    nameservers: Vec<String>,
    /// TTL of the answers.
    #[schema(default = 20)]
    // With a longer one, viewers would stay with a dead edge.
    ttl_seconds: Option<Bounded<1, 3_600>>,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AnycastTable {
    /// Anycast addresses with their prefix length, such as `198.51.100.1/24`.
    #[serde(default)]
    announce: Vec<String>,
}

/// How viewers find this edge, and by what this node compares edges.
#[derive(Clone, Debug)]
pub(crate) struct RoutingSettings {
    /// What viewers dial. If there are none, the address at which it listens.
    pub(crate) addresses: Vec<IpAddr>,
    /// Latitude and longitude.
    pub(crate) location: Option<[f32; 2]>,
    /// The first price class that includes it.
    pub(crate) price_class: PriceClass,
    /// What its uplink can send.
    pub(crate) uplink_mbps: Option<u64>,
    /// What counts how much.
    pub(crate) weights: Terms,
}

/// How this node answers DNS queries.
#[derive(Clone, Debug)]
pub(crate) struct DnsSettings {
    /// Address for UDP and TCP.
    pub(crate) listen: SocketAddr,
    /// The zone, for the name server.
    pub(crate) zone: Zone,
    /// The number of its name servers.
    pub(crate) name_servers: usize,
    /// The same zone, for the mesh.
    pub(crate) names: model::Zone,
}

impl RoutingTable {
    /// Checks the table, and the addresses from `http.advertise`.
    pub(super) fn settings(self, addresses: Vec<IpAddr>) -> anyhow::Result<RoutingSettings> {
        if let Some(address) = addresses.iter().find(|address| address.is_unspecified()) {
            bail!("http.advertise: {address} given, expected an address that viewers can reach");
        }
        let count = addresses.len();
        ensure!(
            count <= EDGE_ADDRESSES_MAX,
            "http.advertise: {count} addresses given, expected {EDGE_ADDRESSES_MAX} at most"
        );
        if let Some([latitude, longitude]) = self.location {
            Place::at(latitude, longitude).with_context(|| {
                format!(
                    "routing.location: [{latitude}, {longitude}] given, expected degrees of \
                     latitude and longitude, such as [50.1, 8.7]"
                )
            })?;
        }
        let class = self.price_class.map(|given| match given {
            EdgeClass::Number(number) => number.to_string(),
            EdgeClass::Word(word) => word,
        });
        let class = class.as_deref().unwrap_or("100").parse();
        Ok(RoutingSettings {
            addresses,
            location: self.location,
            price_class: class.context("routing.price_class")?,
            uplink_mbps: self
                .uplink_mbps
                .map(|it| it.checked("routing.uplink_mbps"))
                .transpose()?,
            weights: self.weights.map_or(Ok(Terms::WEIGHTS), WeightsTable::weights)?,
        })
    }
}

impl WeightsTable {
    fn weights(self) -> anyhow::Result<Terms> {
        let WeightsTable { as_path, latency, capacity, health } = self;
        let all = [as_path, latency, capacity, health];
        let is_valid = |weight: &f32| weight.is_finite() && *weight >= 0.0;
        if !all.iter().all(is_valid) || all.iter().all(|weight| *weight == 0.0) {
            bail!("routing.weights: {all:?} given, expected 0 or more, and one above 0");
        }
        Ok(Terms { as_path, latency, capacity, health })
    }
}

impl DnsTable {
    /// Checks the table.
    pub(super) fn settings(self) -> anyhow::Result<DnsSettings> {
        let DnsTable { listen, zone, nameservers, ttl_seconds } = self;
        let ttl = ttl_seconds.map_or(Ok(20), |it| it.checked("dns.ttl_seconds"))?;
        let known = Zone::new(zone.as_str(), &nameservers, ttl);
        let (names, name_servers) =
            (model::Zone { name: zone, ttl_seconds: ttl }, nameservers.len());
        let zone = known.context("[dns] zone and nameservers")?;
        Ok(DnsSettings { listen, zone, name_servers, names })
    }
}

impl AnycastTable {
    /// The addresses to announce, each with the length of its network.
    pub(super) fn addresses(&self) -> anyhow::Result<Vec<(IpAddr, u8)>> {
        let read = |given: &String| {
            let (address, length) = given.split_once('/')?;
            let (address, length): (IpAddr, u8) = (address.parse().ok()?, length.parse().ok()?);
            let most = if address.is_ipv4() { 32 } else { 128 };
            ((1..=most).contains(&length) && !address.is_unspecified()).then_some((address, length))
        };
        let expected = |given| {
            format!(
                "anycast.announce: {given:?} given, expected an address such as 198.51.100.1/24"
            )
        };
        self.announce.iter().map(|given| read(given).with_context(|| expected(given))).collect()
    }
}
