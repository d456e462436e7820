//! Leads viewers to edges: what this node measures for that, and what it answers as a name server.
//!
//! The decisions are in `placement::routing`.

pub(crate) mod measurements;
pub(crate) mod probes;
pub(crate) mod records;
pub(crate) mod addresses;
pub(crate) mod guide;
pub(crate) mod names;
pub(crate) mod learn;
pub(crate) mod paths;

use std::sync::Arc;

use dns_records::DnsRecords;
use guide::Guide;
use measurements::Measurements;
use records::RecordsPort;

/// Knows the way to edges, as this node sees it.
#[derive(Clone)]
pub(crate) struct Routing {
    /// What this node has measured.
    pub(crate) measurements: Arc<Measurements>,
    /// Where it would send viewers.
    pub(crate) guide: Arc<Guide>,
    /// Judges edges, and keeps the records at DNS providers while this node leads.
    pub(crate) records: Arc<DnsRecords>,
    /// What that knows of this node.
    pub(crate) port: Arc<RecordsPort>,
    /// What became of DNS queries.
    pub(crate) queries: Arc<dns::Counts>,
}
