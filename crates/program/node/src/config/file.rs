//! The keys of a node's file. Their types, doc comments and `schema` attributes become the reference
//! and the JSON Schema; `tests/reference` checks the defaults and bounds against [`super::Config`].

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use model::bounded::AtLeast;
use model::limits::{CAPACITY_MAX, LEASE_MAX, LEASE_MIN, RECHECK_MAX};
use model::{Bounded, NodeName, Prefix, Region, Tiers};
use serde::Deserialize;
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use super::access_logs::LogsTable;
use super::admin::AdminTable;
use super::cache::CacheTable;
use super::origins::OriginsTable;
use super::purges::PurgeRecords;
use super::raft::RaftTable;
use super::routing::{AnycastTable, DnsTable, RoutingTable};
use super::tcp::TcpTable;
use super::tracing::TracingTable;
use crate::system::advertise::Advertise;
use crate::system::logging::{LogForm, LogLevel};

pub(super) type LeaseSeconds = Bounded<{ LEASE_MIN.as_secs() }, { LEASE_MAX.as_secs() }>;
pub(super) type RecheckSeconds = Bounded<1, { RECHECK_MAX.as_secs() }>;
/// At most a year, so that a clock can add it.
pub(super) type WaitSeconds = Bounded<0, 31_536_000>;

/// The schemas of the file, under the name `File`, and of its tables.
pub fn schemas() -> BTreeMap<String, RefOr<Schema>> {
    let mut schemas = vec![(File::name().into_owned(), File::schema())];
    <File as ToSchema>::schemas(&mut schemas);
    schemas.into_iter().collect()
}

/// The settings of a node.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    /// Name of the node, here or as `--name`. Its certificate is `NAME.pem` in `tls_dir`.
    #[schema(value_type = Option<String>)]
    pub(super) name: Option<NodeName>,
    /// Region of the node. Default: that of its certificate, with which it must agree. A new node
    /// finds one by RTT.
    #[schema(value_type = Option<String>)]
    pub(super) region: Option<Region>,
    /// Any of `edge`, `regional` and `shield`. Default: those of its certificate, with which they
    /// must agree.
    #[schema(value_type = Option<Vec<String>>)]
    pub(super) tiers: Option<Tiers>,
    /// `HOST:PORT` of running nodes through which it joins.
    #[serde(default)]
    pub(super) seeds: Vec<String>,
    /// Directory for the Raft log and the node's identity. Default: `shoal-data/NAME`.
    #[schema(value_type = Option<String>)]
    pub(super) data_dir: Option<PathBuf>,
    /// Directory with `NAME.pem`, `NAME.key` and `ca.pem`. Default: `DATA_DIR/tls`.
    #[schema(value_type = Option<String>)]
    pub(super) tls_dir: Option<PathBuf>,
    /// Whether the node forms a new mesh. Only for the first node.
    #[schema(default = false)]
    pub(super) bootstrap: Option<bool>,
    /// File with a secret that all nodes share, with which they get their certificates from a seed.
    #[schema(value_type = Option<String>)]
    pub(super) join_secret_file: Option<PathBuf>,
    /// Share of objects that the node owns, where an average node has 100. Default: in proportion
    /// to the size of its cache.
    pub(super) capacity: Option<Bounded<1, { CAPACITY_MAX as u64 }>>,
    /// Folders and Unix sockets by the name of their site, such as `docs = "/srv/docs"` or
    /// `app = "unix:/run/app.sock"`. Only that site reaches one, as the origin `local://SITE`.
    #[serde(default)]
    pub(super) local_origins: BTreeMap<String, String>,
    /// What the folder of a site serves besides, such as `docs = [".net", "/srv/uploads"]`: names
    /// that begin with a dot, and places outside to which its links may lead.
    #[serde(default)]
    pub(super) local_origins_allow: BTreeMap<String, Vec<String>>,
    /// Traffic between nodes, and leases.
    #[serde(default)]
    pub(super) mesh: MeshTable,
    /// The HTTP port, and limits for viewers.
    #[serde(default)]
    pub(super) http: HttpTable,
    /// The HTTPS port, and certificates in files.
    #[serde(default)]
    pub(super) https: HttpsTable,
    /// Connections to origins.
    #[serde(default)]
    pub(super) origins: OriginsTable,
    /// TCP connections to viewers and origins.
    #[serde(default)]
    pub(super) tcp: TcpTable,
    /// The admin API.
    #[serde(default)]
    pub(super) admin: AdminTable,
    /// Memory and disks of the cache.
    #[serde(default)]
    pub(super) cache: CacheTable,
    /// Raft timeouts and snapshots.
    #[serde(default)]
    pub(super) raft: RaftTable,
    /// The node's own log, on standard error.
    #[serde(default)]
    pub(super) log: LogTable,
    /// Access logs of sites, and the traffic history.
    #[serde(default)]
    pub(super) logs: LogsTable,
    /// OpenTelemetry traces.
    #[serde(default)]
    pub(super) tracing: TracingTable,
    /// How viewers are routed to this edge.
    #[serde(default)]
    pub(super) routing: RoutingTable,
    /// The name server. Without this table, the node answers no DNS queries.
    pub(super) dns: Option<DnsTable>,
    /// Addresses for `shoal announce`.
    #[serde(default)]
    pub(super) anycast: AnycastTable,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct MeshTable {
    /// UDP address for all traffic between nodes. Default: port 7400 of all addresses.
    #[schema(value_type = Option<String>)]
    pub(super) listen: Option<SocketAddr>,
    /// `HOST:PORT` at which peers reach the node, if not at `listen`. The host may be a DNS name.
    #[schema(value_type = Option<String>)]
    pub(super) advertise: Option<Advertise>,
    /// How long a node may serve from its cache without contact with the mesh. Only read when the
    /// mesh is formed.
    #[schema(default = 10)]
    pub(super) lease_seconds: Option<LeaseSeconds>,
    /// How long a node without a lease reuses a revalidation; at most the lease. Only read when the
    /// mesh is formed.
    #[schema(default = 1)]
    pub(super) recheck_seconds: Option<RecheckSeconds>,
    /// Purge records in the mesh from which on the quota of each site applies. Set it on
    /// all voters.
    #[schema(default = 3000000)]
    pub(super) purge_records: Option<PurgeRecords>,
    /// Newest protocol version to use with peers, for upgrades in two steps. Default: the newest.
    pub(super) protocol: Option<u16>,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct HttpTable {
    /// TCP address for HTTP/1.1 and HTTP/2 without TLS. Default: port 8080 of all addresses.
    #[schema(value_type = Option<String>)]
    pub(super) listen: Option<SocketAddr>,
    /// IP addresses at which viewers reach this edge, for DNS answers. Default: that of `listen`.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 4)]
    pub(super) advertise: Vec<IpAddr>,
    /// MaxMind database, or CSV table of prefixes or ranges, with the countries of viewers.
    #[schema(value_type = Option<String>)]
    pub(super) countries_file: Option<PathBuf>,
    /// Prefixes of proxies that name the viewer's address and scheme, such as `10.0.0.0/8`.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub(super) trusted_proxies: Vec<Prefix>,
    /// Whether the `X-Forwarded-Host` of trusted proxies chooses the site. They must always set it.
    #[serde(default)]
    #[schema(default = false)]
    pub(super) trust_forwarded_host: bool,
    /// Whether trusted proxies begin each connection with a PROXY protocol header.
    #[serde(default)]
    #[schema(default = false)]
    pub(super) proxy_protocol: bool,
    /// Open connections of viewers.
    #[schema(default = 10000)]
    pub(super) connections_max: Option<AtLeast<1>>,
    /// Open connections of one viewer address. Default: a tenth of `connections_max`.
    pub(super) connections_per_viewer_max: Option<AtLeast<1>>,
    /// Concurrent cache misses of one viewer address at one site. Further ones wait.
    #[schema(default = 128)]
    pub(super) fetches_per_viewer_max: Option<AtLeast<1>>,
    /// Event streams, long polls and long downloads of one viewer address, in addition to its
    /// fetches.
    #[schema(default = 256)]
    pub(super) streams_per_viewer_max: Option<AtLeast<1>>,
    /// How long running responses may take to finish at a stop or restart.
    #[schema(default = 30)]
    pub(super) drain_seconds: Option<WaitSeconds>,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct HttpsTable {
    /// TCP address for HTTPS, and UDP address for HTTP/3. Default: no HTTPS.
    #[schema(value_type = Option<String>)]
    pub(super) listen: Option<SocketAddr>,
    /// The port that viewers connect to, if not that of `listen`.
    pub(super) public_port: Option<Bounded<1, 65_535>>,
    /// Program that sets DNS records for ACME challenges, which wildcard certificates need.
    #[schema(value_type = Option<String>)]
    pub(super) dns_hook: Option<PathBuf>,
    /// Certificates of this node, in addition to those of the mesh.
    #[serde(default)]
    pub(super) certificate: Vec<CertificateTable>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CertificateTable {
    /// PEM file with the certificate and its issuers. It is read again when it changes.
    #[schema(value_type = String)]
    pub(super) chain: PathBuf,
    /// PEM file with the private key.
    #[schema(value_type = String)]
    pub(super) key: PathBuf,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct LogTable {
    /// Lines of text, or one JSON object per line.
    #[schema(default = "text")]
    pub(super) form: Option<LogForm>,
    /// Each level includes those before it. `requests` adds a line for each request.
    #[schema(default = "info")]
    pub(super) level: Option<LogLevel>,
}
