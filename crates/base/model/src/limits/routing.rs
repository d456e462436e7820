//! Limits of how viewers are led to edges.
//!
//! An edge measures its viewers' networks, and every node that answers DNS knows what all edges
//! have measured.

/// Networks of which an edge remembers how far they are: 0.4 MiB on each node that answers DNS.
pub const NETWORKS_MAX: usize = 16_384;
/// Connections from a network until its distance counts: one may be an exception.
pub const CONNECTIONS_MIN: usize = 5;
/// Addresses at which viewers reach one edge, so that they fit into gossip.
pub const EDGE_ADDRESSES_MAX: usize = 4;
/// Name servers of a zone: their names must fit into one datagram.
pub const NAME_SERVERS_MAX: usize = 8;
/// Edges between which distances are remembered; those to others are estimated.
pub const EDGES_APART_MAX: usize = 512;
/// Rate limit of DNS answers per second for one network. Beyond it, queries must use TCP, which
/// prevents reflection attacks.
pub const DNS_ANSWERS_MAX: u32 = 1_000;
/// TCP connections of DNS clients at once.
pub const DNS_CONNECTIONS_MAX: usize = 256;
/// TCP connections of DNS clients in one network.
pub const DNS_CONNECTIONS_EACH_MAX: usize = 16;
/// DNS providers of a mesh.
pub const DNS_PROVIDERS_MAX: usize = 20;
/// Domains whose records a mesh keeps at providers: a dead edge costs two log entries for each.
pub const DNS_DOMAINS_MAX: usize = 500;
/// Addresses of one family that a domain gets there, so that an answer fits into a datagram.
pub const DNS_ADDRESSES_MAX: usize = 16;
/// Records of one name that the mesh reads, and so replaces.
pub const DNS_RECORDS_MAX: usize = 100;
