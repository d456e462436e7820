//! Queries about the traffic history and the request log that each node keeps on disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{DistributionName, NodeName, Prefix};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};
use crate::traffic::{Ended, Wanted};

/// Buckets of [`Totals::latency`].
pub const LATENCY_BUCKETS: usize = 20;
/// The lengths of stored steps in seconds, finest first, and the days for which each is kept.
pub const RETENTION: [(u32, u32); 3] =
    [(60, 2), (3_600, 35), (DAY, model::limits::management::HISTORY_DAYS)];
/// Seconds of a day.
pub const DAY: u32 = 86_400;
/// Requests in one response.
pub const RECORDS_MAX: usize = 1_000;

const LIMITS: Limits = Limits {
    request_bytes: 1024 * 1024,
    response_bytes: model::limits::FRAME_BYTES_MAX,
    timeout: Duration::from_secs(5),
};

/// Results by the id of the database that has counted them. A node also has those of retired ones,
/// so an id may be in several responses.
pub type BySource<T> = BTreeMap<i64, T>;

/// Which traffic is wanted.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Selection {
    /// From when on, in seconds since 1970.
    pub since: u64,
    /// Whose; `None` for all.
    pub sites: Option<BTreeSet<DistributionName>>,
}

/// The totals by the start of their step, which has so many seconds.
#[derive(Serialize, Deserialize)]
pub struct GetSteps(pub Selection, pub u32);
query!("history.steps", GetSteps => BySource<BTreeMap<u64, Totals>>, LIMITS);

/// The values with the most requests, and their numbers of requests and bytes.
#[derive(Serialize, Deserialize)]
pub struct GetRanking(pub Selection, pub Dimension);
query!("history.ranking", GetRanking => BySource<BTreeMap<String, [u64; 2]>>, LIMITS);

/// The sum of each source, and which of them is the node's own.
#[derive(Serialize, Deserialize)]
pub struct GetTotals(pub Selection);
query!("history.totals", GetTotals => (BySource<Totals>, i64), LIMITS);

/// The newest records that meet all conditions, and how many requests of those sites and that time
/// were not recorded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FindRequests {
    /// Time and sites.
    pub selection: Selection,
    /// Status, duration and path.
    pub wanted: Wanted,
    /// The request id.
    pub id: Option<String>,
    /// The viewer's address.
    pub address: Option<Prefix>,
    /// Unless empty, it has met one of these rules, by their stable labels.
    pub rules: BTreeSet<String>,
}
query!("history.requests", FindRequests => (Vec<RequestRecord>, u64), LIMITS);

/// Has a node copy its history to another one, which it names.
#[derive(Serialize, Deserialize)]
pub struct HandOverHistory;
query!("history.hand-over", HandOverHistory => NodeName, LIMITS.with_timeout(Duration::from_secs(280)));

/// A part of such a copy.
#[derive(Serialize, Deserialize)]
pub struct KeepRows(pub Vec<Row>);
query!("history.rows", KeepRows => (), LIMITS.with_timeout(Duration::from_secs(30)));

/// A row of a history in format 1.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Row {
    /// The id of the database that has counted it.
    pub source: i64,
    /// The seconds of its step, or a [`Dimension`].
    pub kind: u32,
    /// When its step began, in seconds since 1970.
    pub began: i64,
    /// Its site, or `*` for all.
    pub site: String,
    /// The encoded counts.
    pub value: Vec<u8>,
}

/// What requests are ranked by. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Dimension {
    /// The site.
    Site = 0,
    /// Host and path.
    Url = 1,
    /// The viewer's country.
    Country = 2,
    /// The host of the `Referer`, if it is another.
    Referrer = 3,
    /// The browser, program or bot.
    Agent = 4,
    /// A rule that has matched.
    Rule = 5,
    /// The node that has answered.
    Node = 6,
}

/// What was counted in some time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<u8>", into = "Vec<u8>")]
pub struct Totals {
    /// Viewers' requests by [outcome](crate::timeline::OUTCOMES).
    pub outcomes: [u64; 8],
    /// The same by status class, from 1xx to 5xx.
    pub statuses: [u64; 5],
    /// The same by [time to first byte](crate::timeline::LATENCY_BOUND).
    pub latency: [u64; LATENCY_BUCKETS],
    /// The sum of all times to first byte.
    pub latency_micros: u64,
    /// Bytes of bodies for viewers.
    pub bytes: u64,
    /// Requests to origins, without health checks.
    pub origin_requests: u64,
    /// Bytes of bodies from origins.
    pub origin_bytes: u64,
    /// Requests that came too fast to be counted.
    pub uncounted: u64,
    /// Errors, refusals and slow requests for which the request log had no room.
    pub unrecorded: u64,
    /// Bytes of QUIC packets for other nodes. They belong to no site.
    pub peer_bytes: u64,
}

/// An error, a refusal or a slow request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestRecord {
    /// Its request id.
    pub id: String,
    /// Its site; empty for an unknown host.
    pub site: String,
    /// With a URL that has no query.
    pub ended: Ended,
    /// The stable labels of the rules that it has met.
    pub rules: Vec<String>,
    /// The browser, program or bot.
    pub agent: String,
}

impl Totals {
    /// Viewers' requests.
    pub fn requests(&self) -> u64 {
        self.outcomes.into_iter().fold(0, u64::saturating_add)
    }

    /// Adds the counts of `other`.
    pub fn add(&mut self, mut other: Totals) {
        self.counters()
            .zip(other.counters())
            .for_each(|(sum, more)| *sum = sum.saturating_add(*more));
    }

    /// In the stored order: a new one goes to the end.
    fn counters(&mut self) -> impl Iterator<Item = &mut u64> {
        let Totals {
            outcomes,
            statuses,
            latency,
            latency_micros,
            bytes,
            origin_requests,
            origin_bytes,
            uncounted,
            unrecorded,
            peer_bytes,
        } = self;
        let single = [latency_micros, bytes, origin_requests, origin_bytes, uncounted, unrecorded];
        outcomes.iter_mut().chain(statuses).chain(latency).chain(single).chain([peer_bytes])
    }
}

/// Each counter in LEB128.
impl From<Totals> for Vec<u8> {
    fn from(mut totals: Totals) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(64);
        for rest in totals.counters() {
            while *rest >= 0x80 {
                bytes.push(*rest as u8 | 0x80);
                *rest >>= 7;
            }
            bytes.push(*rest as u8);
        }
        bytes
    }
}

impl From<Vec<u8>> for Totals {
    fn from(bytes: Vec<u8>) -> Totals {
        let mut totals = Totals::default();
        for (counter, number) in totals.counters().zip(bytes.split_inclusive(|byte| *byte < 0x80)) {
            *counter = number.iter().rev().fold(0, |sum, byte| sum << 7 | u64::from(byte & 0x7f));
        }
        totals
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_keep_their_stored_form() {
        let totals = Totals {
            outcomes: [1; _],
            statuses: [2; _],
            latency: [3; _],
            latency_micros: 300,
            bytes: u64::MAX,
            origin_requests: 4,
            origin_bytes: 5,
            uncounted: 6,
            unrecorded: 7,
            peer_bytes: 8,
        };
        let stored =
            [&[1; 8][..], &[2; 5], &[3; 20], &[0xac, 2], &[0xff; 9], &[1, 4, 5, 6, 7, 8]].concat();
        assert_eq!(Vec::from(totals), stored);
        let of_protocol_7 = stored[..stored.len() - 1].to_vec();
        assert_eq!(Totals::from(of_protocol_7), Totals { peer_bytes: 0, ..totals });
        assert_eq!(Totals::from(stored), totals);
    }
}
