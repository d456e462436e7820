//! Leads viewers to edges: what this node measures for that, and what it answers as a name server.
//!
//! The decisions are in `placement::routing`.

pub(crate) mod measurements;
pub(crate) mod watch;
pub(crate) mod addresses;
pub(crate) mod guide;
pub(crate) mod names;
pub(crate) mod learn;
pub(crate) mod paths;

use std::sync::Arc;

use guide::Guide;
use measurements::Measurements;

/// Knows the way to edges, as this node sees it.
#[derive(Clone)]
pub(crate) struct Routing {
    /// What this node has measured.
    pub(crate) measurements: Arc<Measurements>,
    /// Where it would send viewers.
    pub(crate) guide: Arc<Guide>,
    /// What became of DNS queries.
    pub(crate) queries: Arc<dns::Counts>,
}
