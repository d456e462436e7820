//! The shards in which threads count and log the requests that they have answered, so that none of
//! them waits for another.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use model::{DistributionName, Logging, Moment, RealTimeLogConfig};
use parking_lot::{Mutex, MutexGuard};
use ports::Account;

use crate::line::{Line, Stamp};
use crate::sheet::hour;
use crate::sums::Sums;
use crate::{format, record};

/// Bytes of log lines that may wait in one shard: those of about a second on a busy core.
const LINES_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The first capacity for those of one log.
const LINES_BYTES_FIRST: usize = 8 * 1024;

/// The same instant on the clock of accounts, and since 1970.
pub(crate) type Now = (Moment, Duration);

static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static THREAD_NUMBER: usize = THREADS.fetch_add(1, Relaxed);
}

/// All shards of a node.
pub(crate) struct Shards(Box<[Padded]>);

/// Two shards never share a cache line.
#[repr(align(128))]
struct Padded(Mutex<Shard>);

pub(crate) struct Shard {
    edge: String,
    /// The start of the round.
    now: Now,
    date: Stamp,
    /// Of the last logged request: a random number, plus the number of requests.
    id: u128,
    sums: Sums,
    logged: Logged,
}

/// What one thread has logged in one round.
#[derive(Default)]
pub(crate) struct Logged {
    /// Sorted by site. During a rollout, each version of `logging` has its own.
    pub(crate) logs: Vec<Lines>,
    /// The records for real-time logs.
    pub(crate) records: Vec<(Arc<RealTimeLogConfig>, Vec<u8>)>,
    /// Requests for which there was no room.
    pub(crate) lost: u64,
    bytes: usize,
}

/// Lines of one access log and one hour.
pub(crate) struct Lines {
    pub(crate) site: DistributionName,
    pub(crate) logging: Logging,
    /// When the first request ended, since 1970.
    pub(crate) ended: Duration,
    pub(crate) text: Vec<u8>,
    pub(crate) count: u64,
}

impl Shards {
    pub(crate) fn new(count: usize, edge: &str, now: Now) -> Shards {
        let shard = |_| Shard {
            edge: edge.to_owned(),
            now,
            date: Stamp::default(),
            id: u128::from(rand::random::<u64>()) << 64,
            sums: Sums::default(),
            logged: Logged::default(),
        };
        Shards((0..count).map(shard).map(Mutex::new).map(Padded).collect())
    }

    /// The shard of this thread.
    pub(crate) fn own(&self) -> MutexGuard<'_, Shard> {
        self.0[THREAD_NUMBER.with(|number| number % self.0.len())].lock()
    }

    /// Ends the round of each shard in turn, and begins its next one at `now`.
    pub(crate) fn take(&self, now: Now) -> impl Iterator<Item = (Sums, Logged)> {
        self.0.iter().map(move |shard| {
            let mut shard = shard.lock();
            shard.now = now;
            (shard.sums.take(), std::mem::take(&mut shard.logged))
        })
    }
}

impl Padded {
    fn lock(&self) -> MutexGuard<'_, Shard> {
        self.0.lock()
    }
}

impl Shard {
    /// Counts a request, and logs it if its site has a log.
    pub(crate) fn add(&mut self, account: Box<Account>, is_watched: bool) {
        let (moment, wall) = self.now;
        let end = account.began.plus(account.took);
        let ended = (wall + end.since(moment)).saturating_sub(moment.since(end));
        self.log(&account, ended);
        self.sums.add(account, ended, is_watched);
    }

    fn log(&mut self, account: &Account, ended: Duration) {
        let Account { said: Some(said), target: Some(target), .. } = account else { return };
        let Shard { edge, date, id, logged, .. } = self;
        if logged.bytes >= LINES_BYTES_MAX {
            logged.lost += 1;
            return;
        }
        date.turn(ended);
        *id += 1;
        let line = Line { account, said, edge, ended, date, id: *id, with_cookies: true };
        if let Some(log) = &said.stream
            && rand::random_range(0..100) < u64::from(log.sampling_rate)
        {
            let record = record::write(log, &line);
            logged.bytes += record.len();
            logged.records.push((log.clone(), record));
        }
        if let Some(logging) = target.distribution.logging.as_ref().filter(|it| it.enabled) {
            let line = Line { with_cookies: logging.include_cookies, ..line };
            logged.add(&target.distribution.name, logging, &line);
        }
    }
}

impl Logged {
    fn add(&mut self, site: &DistributionName, logging: &Logging, line: &Line<'_>) {
        let fits = |it: &Lines| it.logging == *logging && hour(it.ended) >= hour(line.ended);
        let mut at = self.logs.partition_point(|it| it.site < *site);
        while self.logs.get(at).is_some_and(|it| it.site == *site && !fits(it)) {
            at += 1;
        }
        if self.logs.get(at).is_none_or(|it| it.site != *site) {
            let lines = Lines {
                site: site.clone(),
                logging: logging.clone(),
                ended: line.ended,
                text: Vec::with_capacity(LINES_BYTES_FIRST),
                count: 0,
            };
            self.logs.insert(at, lines);
        }
        let Lines { text, count, .. } = &mut self.logs[at];
        let before = text.len();
        format::write(logging.format, line, text);
        *count += 1;
        self.bytes += text.len() - before;
    }
}
