//! Requests about the records at DNS providers.

use model::Host;
use model::dns::{DelegationReport, DnsRecord, DnsReport};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The records at DNS providers, and the zone that one of them delegates to the mesh.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DnsStatus {
    /// The records.
    #[serde(flatten)]
    pub records: DnsReport,
    /// The zone, if there is one.
    #[serde(default)]
    pub delegation: Option<DelegationReport>,
}

/// Has the leader read domains at their providers now.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DnsRefresh {
    /// The names of a delegation are read with them.
    #[serde(default)]
    pub domains: Vec<Host>,
    /// Records that are not the mesh's own, and that it may replace. Their domains are read too.
    #[serde(default)]
    pub replace: Vec<DomainRecords>,
    /// Domains that may become CNAMEs into the delegated zone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alias: Vec<Host>,
}

/// All `A`, `AAAA` and `CNAME` records of a domain, or the `NS` records of a delegated zone.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DomainRecords {
    /// The domain.
    pub domain: Host,
    /// As `GET /v1/dns` lists them.
    pub records: Vec<DnsRecord>,
}

/// Puts the records back that the mesh has replaced.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DnsRestore {
    /// A domain that no site gives to a provider any more.
    pub domain: Host,
}
