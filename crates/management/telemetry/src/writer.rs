//! Writes the access logs of all distributions.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::time::Duration;

use model::{DistributionName, RealTimeLogConfig};
use ports::{Account, Said};

use crate::directory::Directory;
use crate::line::{Line, Stamp};
use crate::record;
use crate::sheet::Sheet;

/// Bytes of lines in memory that are written before their second is over.
const WAITING_BYTES_MAX: usize = 1024 * 1024;

/// Takes what is sent elsewhere. It must not wait.
pub trait Sink: Send {
    /// Takes the record of a request for a real-time log.
    fn stream(&mut self, log: &RealTimeLogConfig, record: Vec<u8>);
    /// Takes a traced request, which ended then.
    fn trace(&mut self, _account: &Account, _ended: Duration) {}
}

/// The logs that are being written.
pub(crate) struct Writer {
    edge: String,
    /// Where their files are. Without it, lines go to the standard output.
    directory: Option<Directory>,
    sink: Box<dyn Sink>,
    /// The oldest first. During a rollout, each version of `logging` has one.
    sheets: HashMap<DistributionName, Vec<Sheet>>,
    waiting: usize,
    date: Stamp,
    /// Of the last request: a random number, plus the number of requests.
    id: u128,
    dice: RandomState,
    /// Takes files that are complete.
    complete: Sender<PathBuf>,
}

impl Writer {
    pub(crate) fn new(
        edge: String,
        directory: Option<Directory>,
        sink: Box<dyn Sink>,
        complete: Sender<PathBuf>,
    ) -> Writer {
        let (sheets, date) = Default::default();
        let dice = RandomState::new();
        let id = u128::from(dice.hash_one(&edge)) << 64;
        Writer { edge, directory, sink, sheets, waiting: 0, date, id, dice, complete }
    }

    /// Writes down a request that ended then, if its distribution has a log.
    pub(crate) fn add(&mut self, account: &Account, ended: Duration) {
        if account.trace.is_some() {
            self.sink.trace(account, ended);
        }
        let Account { said: Some(said), target: Some(target), .. } = account else { return };
        self.date.turn(ended);
        self.id += 1;
        self.stream(account, said, ended);
        let logging = target.distribution.logging.as_ref().filter(|logging| logging.enabled);
        let Some(logging) = logging else { return };
        let name = &target.distribution.name;
        let sheets = self.sheets.entry(name.clone()).or_default();
        let open = sheets.iter().rposition(|it| it.is_kept(logging) && !it.is_over(ended));
        let at = open.unwrap_or_else(|| {
            let names = (logging.prefix.as_str(), name.as_str());
            let path = self.directory.as_ref().map(|directory| directory.file(names, ended));
            sheets.push(Sheet::new(logging.clone(), path, ended));
            sheets.len() - 1
        });
        let (edge, date, with_cookies) = (&self.edge, &self.date, logging.include_cookies);
        let line = Line { account, said, edge, ended, date, id: self.id, with_cookies };
        self.waiting += sheets[at].add(&line);
    }

    /// Hands over the record for a real-time log, if there is one and the dice say so.
    fn stream(&mut self, account: &Account, said: &Said, ended: Duration) {
        let Some(log) = &said.stream else { return };
        let dice = self.dice.hash_one(self.id) % 100;
        if dice >= u64::from(log.sampling_rate) {
            return;
        }
        let (edge, date, id) = (&self.edge, &self.date, self.id);
        let line = Line { account, said, edge, ended, date, id, with_cookies: true };
        self.sink.stream(log, record::write(log, &line));
    }

    /// Whether the lines in memory should be written at once.
    pub(crate) fn is_full(&self) -> bool {
        self.waiting >= WAITING_BYTES_MAX
    }

    /// Writes everything, and closes the files whose hour was over then. Returns how many lines are
    /// lost, if any, and why.
    pub(crate) fn flush(&mut self, now: Duration) -> Result<(), (u64, io::Error)> {
        self.waiting = 0;
        let all = self.sheets.values_mut().flatten();
        let failed = all.filter_map(|sheet| sheet.flush().err());
        let failed = failed.reduce(|(before, _), (more, error)| (before + more, error));
        let over =
            self.sheets.values_mut().flat_map(|all| all.extract_if(.., |it| it.is_over(now)));
        for path in over.filter_map(Sheet::close) {
            // If nobody compresses it any more, the next process will.
            drop(self.complete.send(path));
        }
        self.sheets.retain(|_, all| !all.is_empty());
        failed.map_or(Ok(()), Err)
    }
}
