//! Progress of long runs. It goes to standard error, since it depends on the machine.
//!
//! A terminal gets one line that is overwritten. A file or a pipe, as in CI, gets a new line every
//! few seconds, and one as soon as a run fails.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::children::{Counts, Errand, News};

/// The shortest time between two lines in a log. Shorter jobs print no progress there.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Returns to the start of a terminal's line, and erases it.
const ERASE_LINE: &str = "\r\x1b[K";

/// The progress of many runs.
pub(crate) struct Progress {
    all: usize,
    is_terminal: bool,
    began: Instant,
    so_far: Mutex<SoFar>,
}

#[derive(Default)]
struct SoFar {
    done: usize,
    failed: usize,
    counts: Counts,
    /// When the last line was written to a log, counted from the start.
    logged_at: Duration,
}

impl Progress {
    /// The start of this many runs.
    pub(crate) fn of(all: usize) -> Progress {
        #[expect(clippy::disallowed_methods, reason = "only paces the output, outside of any run")]
        let began = Instant::now();
        Progress { all, is_terminal: io::stderr().is_terminal(), began, so_far: Mutex::default() }
    }

    /// Counts a finished run. Errors of the output are ignored.
    pub(crate) fn note(&self, errand: &Errand, news: &News) {
        if let Some(text) = self.count(errand, news, self.began.elapsed()) {
            drop(io::stderr().write_all(text.as_bytes()));
        }
    }

    /// Clears the line.
    pub(crate) fn clear(&self) {
        if self.is_terminal {
            drop(write!(io::stderr(), "{ERASE_LINE}"));
        }
    }

    /// Counts a run that finished `elapsed` after the start, and returns what to print.
    fn count(&self, errand: &Errand, news: &News, elapsed: Duration) -> Option<String> {
        let mut so_far = self.so_far.lock();
        so_far.done += 1;
        so_far.failed += usize::from(!news.good);
        so_far.counts.add(news.counts);
        let SoFar { done, failed, counts, logged_at } = *so_far;
        let line = format!(
            "{}: {done} of {} runs in {} s, {failed} failed, {:.1} simulated hours",
            errand.profile,
            self.all,
            elapsed.as_secs(),
            counts.seconds as f64 / 3_600.0,
        );
        if self.is_terminal {
            return Some(format!("{ERASE_LINE}{line}"));
        }
        if news.good && elapsed < logged_at + LOG_INTERVAL {
            return None;
        }
        so_far.logged_at = elapsed;
        Some(match news.good {
            true => format!("{line}\n"),
            false => format!("{line}; seed {} failed\n", errand.seed),
        })
    }
}

#[cfg(test)]
mod tests {
    use sim::{Level, Profile};

    use super::*;

    #[test]
    fn log_gets_a_line_per_interval_and_per_failure() {
        let progress = Progress { is_terminal: false, ..Progress::of(9) };
        let count = |good, seconds| {
            let errand = Errand {
                seed: 7,
                level: Level::L1,
                profile: Profile::Heavy,
                mutant: None,
                length: 100,
            };
            let counts = Counts { seconds: 360, ..Counts::default() };
            let news = News {
                verdict: String::new(),
                good,
                trace: None,
                counts,
                violations: vec![],
                situations: vec![],
            };
            progress.count(&errand, &news, Duration::from_secs(seconds))
        };
        assert_eq!(count(true, 9), None);
        let line = "heavy: 2 of 9 runs in 10 s, 0 failed, 0.2 simulated hours\n";
        assert_eq!(count(true, 10).unwrap(), line);
        assert_eq!(count(true, 19), None);
        let line = "heavy: 4 of 9 runs in 19 s, 1 failed, 0.4 simulated hours; seed 7 failed\n";
        assert_eq!(count(false, 19).unwrap(), line);
    }
}
