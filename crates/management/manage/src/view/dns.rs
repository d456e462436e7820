//! Requests about the records at DNS providers.

use model::Host;
use model::dns::DnsRecord;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Has the leader read domains at their providers now.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DnsRefresh {
    /// Of more than 20, only those are read that are not in sync.
    #[serde(default)]
    pub domains: Vec<Host>,
    /// Records that are not the mesh's own, and that it may replace. Their domains are read too.
    #[serde(default)]
    pub replace: Vec<DomainRecords>,
}

/// All `A`, `AAAA` and `CNAME` records of a domain.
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
