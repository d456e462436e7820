//! What a node remembers on disk: the traffic of each site, and a log of failed requests.
//!
//! The thread of the access logs merges sums in memory (`pending`). Whoever calls [`History::flush`] or
//! a query moves that into two SQLite files, so no thread that counts ever waits for a disk.

mod agents;
mod database;
mod pending;
mod ranking;
mod request_log;
mod rows;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::mem;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use model::DistributionName;
use parking_lot::Mutex;
use ports::Countries;
use wire::history::{
    BySource, DAY, Dimension, FindRequests, RequestRecord, Row, Selection, Totals,
};

use crate::sums::Sums;
use database::Database;
pub use database::HistoryError;
use pending::Pending;

/// The request log has one part in so many of the disk space.
const REQUEST_LOG_SHARE: u64 = 8;
/// Sites that have metrics of their own.
const METRIC_SITES_MAX: usize = 1_000;

/// Where a history is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryOptions {
    /// The directory of its files.
    pub directory: PathBuf,
    /// Their size.
    pub bytes_max: u64,
    /// Whether that is a default which a small volume has lowered. Such a one deletes no totals of
    /// days, and does not shrink the traffic that is there.
    pub is_lowered: bool,
}

/// The history of one node. Methods that return a [`HistoryError`] block, as does `flush`.
pub struct History {
    countries: Arc<dyn Countries>,
    keeps_days: bool,
    pending: Mutex<Pending>,
    /// Requests and bytes of the last second. Workers count here, so it has a lock of its own.
    origins: Mutex<BTreeMap<DistributionName, [u64; 2]>>,
    /// What has left `pending` since the start.
    by_site: Mutex<BTreeMap<String, Totals>>,
    traffic: Mutex<(Database, pending::Minutes)>,
    requests: Mutex<Database>,
    problem: Mutex<Option<String>>,
}

impl History {
    /// Opens no file yet.
    pub fn new(options: &HistoryOptions, countries: Arc<dyn Countries>) -> History {
        let share = options.bytes_max / REQUEST_LOG_SHARE;
        let file = |name| options.directory.join(name);
        let present = file("traffic.sqlite").metadata().ok().filter(|_| options.is_lowered);
        let traffic_bytes = present.map_or(0, |it| it.len()).max(options.bytes_max - share);
        let traffic = Database::new(file("traffic.sqlite"), rows::SCHEMA, traffic_bytes);
        History {
            countries,
            keeps_days: options.is_lowered,
            pending: Mutex::default(),
            origins: Mutex::default(),
            by_site: Mutex::default(),
            traffic: Mutex::new((traffic, HashMap::new())),
            requests: Mutex::new(Database::new(
                file("requests.sqlite"),
                request_log::SCHEMA,
                share,
            )),
            problem: Mutex::default(),
        }
    }

    /// Merges the `sums` of one round.
    pub fn add(&self, sums: &Sums) {
        self.pending.lock().add(sums, &*self.countries);
    }

    /// Counts `requests` to the origins of `site`, and `bytes` from them.
    pub fn add_origin_traffic(&self, site: &DistributionName, requests: u64, bytes: u64) {
        let mut origins = self.origins.lock();
        let sums = origins.entry(site.clone()).or_default();
        *sums = [sums[0] + requests, sums[1] + bytes];
    }

    /// Counts bytes that this node has sent to others until `now`.
    pub fn add_peer_traffic(&self, now: Duration, peer_bytes: u64) {
        if peer_bytes > 0 {
            self.pending.lock().count(None, now, Totals { peer_bytes, ..Totals::default() });
        }
    }

    /// Dates what workers have counted.
    pub(crate) fn end_second(&self, now: Duration) {
        let origins = mem::take(&mut *self.origins.lock());
        let mut pending = self.pending.lock();
        for (site, [origin_requests, origin_bytes]) in origins {
            pending.count(
                Some(&site),
                now,
                Totals { origin_requests, origin_bytes, ..Totals::default() },
            );
        }
    }

    /// Writes what was counted, and deletes what is too old at `now`. `retention` has the sites with
    /// `request_log_seconds`.
    pub fn flush(&self, now: Duration, retention: &[(DistributionName, u32)]) {
        self.end_second(now);
        let now = now.as_secs() as i64;
        // Deleting comes first, since it may make the room for writing.
        let old_traffic = self.expire_traffic(now);
        let old_requests = self.expire_requests(now, retention);
        let result =
            self.write_traffic().and(self.write_requests()).and(old_traffic).and(old_requests);
        let problem = result.err().map(|error| error.to_string());
        let before = mem::replace(&mut *self.problem.lock(), problem.clone());
        if let (None, Some(problem)) = (before, problem) {
            tracing::warn!("the traffic history is incomplete: {problem}");
        }
    }

    /// Why it is incomplete, as of the last flush.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// The totals since the start, for metrics.
    pub fn by_site(&self) -> BTreeMap<String, Totals> {
        let pending = self.pending.lock();
        let mut written = self.by_site.lock();
        // A site that has had a series of its own must keep it.
        add_by_site(&mut written, &pending.minutes, |_| Totals::default());
        let mut all = written.clone();
        add_by_site(&mut all, &pending.minutes, |totals| totals);
        all
    }

    /// The totals in steps of so many `seconds`.
    pub fn steps(
        &self,
        of: &Selection,
        seconds: u32,
    ) -> Result<BySource<BTreeMap<u64, Totals>>, HistoryError> {
        self.read_traffic(|db| rows::steps(db, of, seconds))
    }

    /// The values with the most requests, with their requests and bytes.
    pub fn ranking(
        &self,
        of: &Selection,
        by: Dimension,
    ) -> Result<BySource<BTreeMap<String, [u64; 2]>>, HistoryError> {
        self.read_traffic(|db| rows::ranking(db, of, by))
    }

    /// The sum of each source, and which of them is this node's.
    pub fn totals(&self, of: &Selection) -> Result<(BySource<Totals>, i64), HistoryError> {
        self.read_traffic(|db| rows::totals(db, of))
    }

    /// Searches the request log.
    pub fn find(&self, query: &FindRequests) -> Result<(Vec<RequestRecord>, u64), HistoryError> {
        let totals = self.totals(&query.selection).ok();
        let unrecorded = totals.and_then(|(sums, own)| Some(sums.get(&own)?.unrecorded));
        // The next flush reports the error.
        let _ = self.write_requests();
        let found = self.requests.lock().transact(|db| request_log::find(db, query))?;
        Ok((found, unrecorded.unwrap_or_default()))
    }

    /// The next rows `after` one, of the steps that began `since` then.
    pub fn export(&self, after: &Row, since: u64) -> Result<Vec<Row>, HistoryError> {
        self.read_traffic(|db| rows::export(db, after, since as i64))
    }

    /// Keeps the rows of other nodes.
    pub fn import(&self, more: &[Row]) -> Result<(), HistoryError> {
        self.traffic.lock().0.grow(
            |db| rows::import(db, more),
            |db| rows::evicted(db, self.keeps_days),
            rows::delete,
        )
    }

    fn expire_traffic(&self, now: i64) -> Result<(), HistoryError> {
        let (traffic, _) = &mut *self.traffic.lock();
        let yesterday = now - now % i64::from(DAY) - i64::from(DAY);
        traffic.in_batches(|db| rows::expired(db, now), rows::delete)?;
        traffic.in_batches(|db| rows::unfinished(db, yesterday), rows::finish)?;
        traffic.transact(|db| rows::note_finished(db, yesterday))?;
        traffic.check()
    }

    fn expire_requests(
        &self,
        now: i64,
        retention: &[(DistributionName, u32)],
    ) -> Result<(), HistoryError> {
        let expired = |db: &_| request_log::expired(db, now, retention);
        while self.requests.lock().in_batches(expired, request_log::delete)? > 0 {}
        self.requests.lock().check()
    }

    fn read_traffic<T>(
        &self,
        read: impl FnOnce(&rusqlite::Connection) -> rusqlite::Result<T>,
    ) -> Result<T, HistoryError> {
        // What is stored can be read from a full disk too, and the next flush reports the error.
        let _ = self.write_traffic();
        self.traffic.lock().0.transact(read)
    }

    /// Totals that cannot be written are tried again; rankings are dropped.
    fn write_traffic(&self) -> Result<(), HistoryError> {
        let (traffic, unwritten) = &mut *self.traffic.lock();
        let mut pending = self.pending.lock();
        add_by_site(&mut self.by_site.lock(), &pending.minutes, |totals| totals);
        let Pending { minutes, days, records, .. } = mem::take(&mut *pending);
        pending.records = records;
        drop(pending);
        minutes.into_iter().for_each(|(key, totals)| pending::add_to(unwritten, key, totals));
        let written = traffic.grow(
            |db| rows::add(db, unwritten, days),
            |db| rows::evicted(db, self.keeps_days),
            rows::delete,
        );
        if written.is_ok() {
            *unwritten = HashMap::new();
        }
        written
    }

    /// Requests that cannot be written are dropped. A large deletion delays this, but no totals.
    fn write_requests(&self) -> Result<(), HistoryError> {
        let mut requests = self.requests.lock();
        let records = mem::take(&mut self.pending.lock().records);
        requests.grow(
            |db| request_log::add(db, &records),
            request_log::evicted,
            request_log::delete,
        )
    }
}

fn add_by_site(
    sums: &mut BTreeMap<String, Totals>,
    minutes: &pending::Minutes,
    value: fn(Totals) -> Totals,
) {
    for (site, totals) in
        minutes.iter().filter_map(|((_, site), it)| Some((site.as_ref()?.as_str(), it)))
    {
        let has_own = sums.len() < METRIC_SITES_MAX || sums.contains_key(site);
        sums.entry(if has_own { site } else { "(others)" }.to_owned())
            .or_default()
            .add(value(*totals));
    }
}
