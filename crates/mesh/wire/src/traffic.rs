//! Queries about the requests of viewers, sent while an operator watches.

use std::collections::BTreeSet;
use std::time::Duration;

use model::DistributionName;
use model::behavior::PathPattern;
use model::evidence::Evidence;
use model::traffic::{Counts, Period, Rank};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// Remembered requests in one response.
pub const SAMPLES_MAX: usize = 3_000;

const LIMITS: Limits = Limits {
    request_bytes: 16 * 1024,
    response_bytes: 1024 * 1024,
    // Under one second, so that a dead node does not stall `shoal top`.
    timeout: Duration::from_millis(900),
};

/// Figures of the last minutes, for a node of 0.6. It would report one without them as down.
#[derive(Serialize, Deserialize)]
pub struct GetFigures {
    /// How many minutes.
    pub minutes: u32,
    /// By what URLs are ranked.
    pub by: Rank,
}
query!("traffic.figures", GetFigures => Figures, LIMITS);
const _: () = assert!(!model::protocol::has::<8>(model::protocol::OLDEST));

/// Why the keys of an issuer could not be fetched.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyError {
    /// The site whose rule needs them.
    pub site: String,
    /// The URL that failed, without its query.
    pub url: String,
    /// What happened.
    pub cause: String,
}

/// The requests that have ended since the last query for this watch, and how many more there were.
/// The first query starts the watch; a node with too many watches is busy.
#[derive(Serialize, Deserialize)]
pub struct GetEnded {
    /// A random id, chosen by the sender.
    pub watch: u64,
    /// Which requests.
    pub wanted: Wanted,
}

/// [`GetEnded`] for these sites, or for all if there are none. Scoped watches have limits of their own.
#[derive(Serialize, Deserialize)]
pub struct GetEndedOfSites {
    pub query: GetEnded,
    pub sites: BTreeSet<DistributionName>,
    /// Whether the caller's token is limited to sites.
    pub is_scoped: bool,
}
query!("traffic.ended-of-sites", GetEndedOfSites => (Vec<Ended>, u64), Limits { request_bytes: 1024 * 1024, ..LIMITS });

/// One page of the requests that the node remembers, up to [`SAMPLES_MAX`].
#[derive(Serialize, Deserialize)]
pub struct GetEvidence {
    /// The number of the last sample of the previous page.
    pub after: Option<u32>,
    /// If there are more in all, only those for some URLs are returned.
    pub all_max: u32,
}
query!("traffic.evidence", GetEvidence => Evidence, LIMITS);

/// Which requests are watched: those that fit all of this.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// The lowest and the highest status.
    pub status: Option<(u16, u16)>,
    /// The least time that they took.
    pub slower: Duration,
    /// Their path without the query.
    pub path: Option<PathPattern>,
}

/// What became of the calls of a function since the node was started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    /// All calls.
    pub calls: u64,
    /// Those without a valid result.
    pub failures: u64,
    /// The processor time of all calls, in microseconds.
    pub micros: u64,
}

/// What one node did for a traced request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    /// The request that caused it; 0 if there is none.
    pub parent: u64,
    /// The request that it caused at the next hop, and who got that: a node, or the origin.
    pub next: Option<(u64, String)>,
    /// The tier in which the node was asked.
    pub tier: String,
    /// The status of its response.
    pub status: u16,
    /// How it came by the response, as in metrics.
    pub outcome: String,
    /// The time until the response began.
    pub head: Duration,
    /// The time until it had ended.
    pub took: Duration,
}

/// The figures of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    /// All requests since the node was started, for who asks again and again.
    pub total: Counts,
    /// The last hour, oldest first.
    pub periods: Vec<Period>,
    /// The wanted minutes, by distribution.
    pub distributions: Vec<(String, Counts)>,
    /// The URLs that stand out in the wanted minutes, and their weight.
    pub urls: Vec<(String, u64)>,
    /// The origins that fail: distribution, id, and since when, in seconds since 1970.
    pub outages: Vec<(String, String, u64)>,
    /// The functions that fail again and again, and since when, in seconds since 1970.
    pub functions: Vec<(String, u64)>,
}

/// A request of a viewer that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// When, in milliseconds since 1970.
    pub at_ms: u64,
    /// The viewer's address.
    pub viewer: String,
    /// The method.
    pub method: String,
    /// The URL.
    pub url: String,
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// How long it took.
    pub took: Duration,
    /// How the node came by the response, as in metrics.
    pub outcome: String,
    /// Why it was not stored, or why the request failed. [`RULES_MARK`] may follow.
    pub detail: String,
}

/// In [`Ended::detail`], it stands before the names of the rules that matched, which commas
/// separate.
pub const RULES_MARK: &str = " rules=";
/// Likewise before the request id, which comes before the rules.
pub const ID_MARK: &str = " id=";
