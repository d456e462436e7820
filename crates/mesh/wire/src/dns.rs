//! Queries about the records at DNS providers. All need protocol 7, as a provider does.

use std::net::IpAddr;
use std::time::Duration;

use model::dns::DnsReport;
use model::origin::SecretValue;
use model::{Host, LogPosition, NodeName};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// The longest time for which the leader waits for providers after a [`GetDnsReport`].
pub const READ_WAIT: Duration = Duration::from_secs(10);

const LIMITS: Limits = Limits {
    request_bytes: 256 * 1024,
    response_bytes: 256 * 1024,
    timeout: Duration::from_secs(3),
};

/// Gives a voter credentials. It keeps those whose digest a provider has, and says whether all were
/// such. No query hands them out again.
#[derive(Serialize, Deserialize)]
pub struct KeepDnsCredentials(pub Vec<SecretValue>);
query!("dns.keep_credentials", KeepDnsCredentials => bool, LIMITS);

/// Has a node connect to these edges, each at one of the addresses that it publishes.
#[derive(Default, Serialize, Deserialize)]
pub struct ProbeEdges(pub Vec<(NodeName, IpAddr)>);
query!("dns.probe", ProbeEdges => Probed, LIMITS);

/// The response to [`ProbeEdges`].
#[derive(Serialize, Deserialize)]
pub struct Probed {
    /// For each address, whether HTTP and HTTPS answer; `None` if the node does not know it.
    pub reached: Vec<Option<[bool; 2]>>,
    /// A hash of the domains that the node knows to have a provider.
    pub domains_hash: u64,
    /// Those for which it has no certificate, and the same for the sites in the mesh's own zone.
    /// Sorted.
    pub without_certificate: Vec<Host>,
}

/// Has a node ask these edges for the delegated zone, over UDP and TCP. Needs protocol 8, as
/// `delegate` does. The response says for each whether it answers.
#[derive(Serialize, Deserialize)]
pub struct ProbeNameServers(pub Vec<(NodeName, IpAddr)>);
query!("dns.probe_name_servers", ProbeNameServers => Vec<Option<bool>>, LIMITS);

/// Asks the leader about all domains. The response is `None` if the node does not lead.
#[derive(Serialize, Deserialize)]
pub struct GetDnsReport {
    /// The domains that it should read at their providers first.
    pub read: Vec<Host>,
    /// What it must have applied for that.
    pub after: LogPosition,
}
query!("dns.report", GetDnsReport => Option<DnsReport>, Limits {
    response_bytes: model::limits::FRAME_BYTES_MAX - 1024,
    ..LIMITS.with_timeout(Duration::from_secs(READ_WAIT.as_secs() + 3))
});

/// Asks the leader to add or remove the value of an ACME challenge. The edge repeats it until the
/// response says that all name servers have the value.
#[derive(Serialize, Deserialize)]
pub struct SetChallenge {
    /// The domain that is ordered.
    pub host: Host,
    /// The text of the record.
    pub value: String,
    /// Whether the record should exist.
    pub is_wanted: bool,
}
query!("dns.challenge", SetChallenge => Result<bool, String>, LIMITS);

/// Asks the leader to put the records back that it has replaced for a domain. The response has
/// the version of the domain's entry after that.
#[derive(Serialize, Deserialize)]
pub struct RestoreRecords(pub Host);
query!("dns.restore", RestoreRecords => Result<LogPosition, String>, LIMITS.with_timeout(Duration::from_secs(60)));
