//! DNS records at a provider, and what the leader knows about those of each domain.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::url::Host;

/// One DNS record. The log stores it, so its fields never change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DnsRecord {
    /// Its type.
    #[serde(rename = "type")]
    pub kind: RecordType,
    /// An address, a name without its last dot, or text in quotes. An alias has its target's name,
    /// that zone's id, and whether the target's health counts.
    pub value: String,
    /// How the provider answers with it.
    pub mode: RecordMode,
    /// Its TTL.
    pub ttl_seconds: u32,
}

/// The types of records that the mesh reads and writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "UPPERCASE")]
pub enum RecordType {
    /// An IPv4 address.
    A,
    /// An IPv6 address.
    Aaaa,
    /// Another name.
    Cname,
    /// Text, for an ACME challenge.
    Txt,
    /// A name server of a delegated zone.
    Ns,
}

/// How a provider answers with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum RecordMode {
    /// With its value.
    Plain,
    /// With the addresses of Cloudflare's proxy.
    Proxied,
    /// With the addresses of another resource of AWS.
    Alias,
}

/// The records of all domains that sites give to a DNS provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DnsReport {
    /// By their names.
    pub domains: Vec<DomainReport>,
    /// The drained edges.
    pub drained: Vec<DrainedEdge>,
    /// The providers whose credential the leader lacks.
    pub without_credential: Vec<String>,
}

/// The zone that a provider delegates to the mesh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DelegationReport {
    /// Its name.
    pub zone: Host,
    /// The provider of its parent.
    pub provider: String,
    /// Whether domains can become CNAMEs into it.
    pub state: DelegationState,
    /// Why they cannot.
    pub reason: Option<String>,
    /// The nodes that resolvers are sent to.
    pub name_servers: Vec<String>,
    /// The domains that become CNAMEs once an operator has agreed.
    pub proposed: Vec<Host>,
    /// The domains that are CNAMEs, and so reach the nearest edge.
    pub aliased: Vec<Host>,
}

/// How far a delegation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DelegationState {
    /// Name servers are probed, or their records propagate.
    Starting,
    /// It needs the operator. CNAMEs that exist stay.
    Blocked,
    /// The parent refers resolvers to two name servers or more.
    Ready,
    /// `delegate` is gone. Domains get their addresses back, and then the delegation is deleted.
    Ending,
}

/// An edge that is to leave the DNS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainedEdge {
    /// Its name.
    pub node: String,
    /// Its addresses, without those that an edge in service has too.
    pub addresses: Vec<String>,
    /// For how long resolvers may still have these from records that the leader has replaced.
    pub cached_seconds: u64,
}

/// The records of one domain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DomainReport {
    /// Its name.
    pub domain: Host,
    /// Its site; empty for a delegated zone and its name servers.
    pub site: String,
    /// Its provider.
    pub provider: String,
    /// The TTL that the mesh writes.
    pub ttl_seconds: u32,
    /// The values that its records should have.
    pub wanted: Vec<String>,
    /// What the provider had when it was last read or written.
    pub records: Vec<DnsRecord>,
    /// What the mesh has replaced, and can put back.
    pub replaced: Vec<DnsRecord>,
    /// What each name server answers.
    pub name_servers: Vec<NameServerReport>,
    /// Whether these agree.
    pub state: DomainState,
    /// Why they do not.
    pub reason: Option<String>,
    /// Whether that has lasted long enough to be a problem.
    pub is_problem: bool,
    /// Why addresses of edges are left out, and warnings.
    pub notes: Vec<String>,
}

/// What one name server answers for a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NameServerReport {
    /// Its name.
    pub server: String,
    /// The values of its records.
    pub values: Vec<String>,
    /// Why it gave none.
    pub error: Option<String>,
}

/// How far the records of a domain are from the wanted ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DomainState {
    /// The mesh has written nothing yet.
    Waiting,
    /// All name servers give the wanted addresses.
    InSync,
    /// A change has not reached all name servers.
    Propagating,
    /// The mesh changes nothing, since most edges look dead or none is healthy.
    Held,
    /// The mesh changes nothing, since the records are not its own.
    Foreign,
    /// The provider cannot be read or written.
    Failed,
}

impl DnsRecord {
    /// A plain record, with `value` in the form in which records are compared.
    pub fn new(kind: RecordType, value: &str, ttl_seconds: u32) -> DnsRecord {
        let value = match (kind, value.parse::<IpAddr>()) {
            (RecordType::Txt, _) if value.starts_with('"') => value.to_owned(),
            (RecordType::Txt, _) => format!("\"{value}\""),
            (_, Ok(address)) => address.to_string(),
            (_, Err(_)) => value.trim_end_matches('.').to_ascii_lowercase(),
        };
        DnsRecord { kind, value, mode: RecordMode::Plain, ttl_seconds }
    }

    /// The records for `addresses`, sorted.
    pub fn of_addresses(addresses: &BTreeSet<IpAddr>, ttl_seconds: u32) -> Vec<DnsRecord> {
        crate::sort::distinct(addresses.iter().map(|address| {
            let kind = if address.is_ipv4() { RecordType::A } else { RecordType::Aaaa };
            DnsRecord::new(kind, &address.to_string(), ttl_seconds)
        }))
    }

    /// The values of `records`.
    pub fn values(records: &[DnsRecord]) -> impl Iterator<Item = &str> {
        records.iter().map(|it| it.value.as_str())
    }

    /// The addresses with which name servers answer for `records`, as far as these tell.
    pub fn addresses(records: &[DnsRecord]) -> BTreeSet<IpAddr> {
        let plain = records.iter().filter(|it| it.mode == RecordMode::Plain);
        plain.filter_map(|it| it.value.parse().ok()).collect()
    }

    /// Whether `records` have it, with any TTL.
    pub fn is_among(&self, records: &[DnsRecord]) -> bool {
        records
            .iter()
            .any(|it| (it.kind, &it.value, it.mode) == (self.kind, &self.value, self.mode))
    }

    /// Whether both lists have the same records, with any TTL.
    pub fn are_alike(one: &[DnsRecord], other: &[DnsRecord]) -> bool {
        one.iter().all(|it| it.is_among(other)) && other.iter().all(|it| it.is_among(one))
    }
}

impl RecordType {
    /// The types that decide where viewers go.
    pub const OF_ADDRESSES: &[RecordType] = &[RecordType::A, RecordType::Aaaa, RecordType::Cname];

    /// Its name in a zone file.
    pub const fn as_str(self) -> &'static str {
        match self {
            RecordType::A => "A",
            RecordType::Aaaa => "AAAA",
            RecordType::Cname => "CNAME",
            RecordType::Txt => "TXT",
            RecordType::Ns => "NS",
        }
    }

    /// The type with this name, unless the mesh has no use for it.
    pub fn named(name: &str) -> Option<RecordType> {
        let mut all = RecordType::OF_ADDRESSES.iter().chain([&RecordType::Txt, &RecordType::Ns]);
        all.find(|kind| kind.as_str().eq_ignore_ascii_case(name)).copied()
    }
}

impl fmt::Display for DnsRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DnsRecord { kind, value, mode, ttl_seconds } = self;
        match mode {
            RecordMode::Plain => write!(f, "{} {value} (TTL {ttl_seconds} s)", kind.as_str()),
            RecordMode::Proxied => write!(f, "{} {value} (proxied)", kind.as_str()),
            RecordMode::Alias => {
                let target = value.split(' ').next().unwrap_or_default();
                write!(f, "{} alias of {target}", kind.as_str())
            }
        }
    }
}
