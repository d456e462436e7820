//! Writes the access logs of all distributions.

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::time::Duration;

use model::{DistributionName, RealTimeLogConfig};
use ports::Account;

use crate::directory::Directory;
use crate::shard::{Lines, Logged};
use crate::sheet::Sheet;
use crate::sums::Sums;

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
    /// Where their files are. Without it, lines go to the standard output.
    directory: Option<Directory>,
    sink: Box<dyn Sink>,
    /// The oldest first. During a rollout, each version of `logging` has one.
    sheets: HashMap<DistributionName, Vec<Sheet>>,
    waiting: usize,
    /// Takes files that are complete.
    complete: Sender<PathBuf>,
}

impl Writer {
    pub(crate) fn new(
        directory: Option<Directory>,
        sink: Box<dyn Sink>,
        complete: Sender<PathBuf>,
    ) -> Writer {
        Writer { directory, sink, sheets: HashMap::new(), waiting: 0, complete }
    }

    /// Takes the lines, records and traces of one round.
    pub(crate) fn add(&mut self, sums: &Sums, logged: Logged) {
        for traced in sums.sample.iter().filter(|it| it.account.trace.is_some()) {
            self.sink.trace(&traced.account, traced.ended);
        }
        logged.records.into_iter().for_each(|(log, record)| self.sink.stream(&log, record));
        logged.logs.into_iter().for_each(|lines| self.add_lines(lines));
    }

    fn add_lines(&mut self, Lines { site, logging, ended, text, count }: Lines) {
        let sheets = self.sheets.entry(site.clone()).or_default();
        let open = sheets.iter().rposition(|it| it.is_kept(&logging) && !it.is_over(ended));
        let at = open.unwrap_or_else(|| {
            let names = (logging.prefix.as_str(), site.as_str());
            let path = self.directory.as_ref().map(|directory| directory.file(names, ended));
            sheets.push(Sheet::new(logging, path, ended));
            sheets.len() - 1
        });
        sheets[at].add(&text, count);
        self.waiting += text.len();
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
