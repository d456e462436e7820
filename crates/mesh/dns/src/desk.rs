//! What the tasks for UDP and TCP share: the zone, the rate limit, and the counts of queries.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use tokio::time::Instant;

use crate::answer::{Fate, Transport, respond};
use crate::pace::Pace;
use crate::sites::Sites;
use crate::zone::Zone;

/// What became of all queries.
#[derive(Debug, Default)]
pub struct Counts {
    answered: AtomicU64,
    refused: AtomicU64,
    truncated: AtomicU64,
    malformed: AtomicU64,
}

impl Counts {
    /// The numbers of queries that were answered, refused, sent to TCP, and invalid.
    pub fn read(&self) -> [u64; 4] {
        [&self.answered, &self.refused, &self.truncated, &self.malformed]
            .map(|count| count.load(Relaxed))
    }
}

/// Where queries are answered.
pub(crate) struct Desk {
    zone: Zone,
    sites: Arc<dyn Sites>,
    counts: Arc<Counts>,
    pub(crate) pace: Pace,
    began: Instant,
}

impl Desk {
    pub(crate) fn new(zone: Zone, sites: Arc<dyn Sites>, counts: Arc<Counts>) -> Desk {
        Desk { zone, sites, counts, pace: Pace::default(), began: Instant::now() }
    }

    /// The number of the present second.
    pub(crate) fn second(&self) -> u32 {
        self.began.elapsed().as_secs() as u32
    }

    /// Answers one query, and counts it.
    pub(crate) fn answer(
        &self,
        query: &[u8],
        from: IpAddr,
        transport: Transport,
    ) -> Option<Vec<u8>> {
        let (response, fate) = respond(&self.zone, &*self.sites, query, (from, transport))?;
        let count = match fate {
            Fate::Answered => &self.counts.answered,
            Fate::Refused => &self.counts.refused,
            Fate::Truncated => &self.counts.truncated,
            Fate::Malformed => &self.counts.malformed,
        };
        count.fetch_add(1, Relaxed);
        Some(response)
    }
}
