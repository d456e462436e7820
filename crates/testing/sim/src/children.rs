//! Runs many seeds, each in its own process, since only the first run of a process is reproducible.
//!
//! A child process is this program with one seed, and its report is the normal one. As many
//! children run at once as the machine has processors, but the output does not depend on that.

use std::collections::BTreeMap;
use std::io;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use parking_lot::Mutex;
use sim::{Level, Mutant, Profile, Promise, Setup};

use crate::progress::Progress;

/// A run for a child process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Errand {
    /// The seed.
    pub(crate) seed: u64,
    /// What is real and what is simulated.
    pub(crate) level: Level,
    /// How much goes wrong.
    pub(crate) profile: Profile,
    /// The mutant, if any.
    pub(crate) mutant: Option<Mutant>,
    /// See [`Setup::length`].
    pub(crate) length: u32,
}

/// How much happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    /// Virtual time.
    pub(crate) seconds: u64,
    /// Viewers' requests.
    pub(crate) visits: u64,
    /// Purges called.
    pub(crate) purges: u64,
    /// Those reported as fenced.
    pub(crate) fenced: u64,
}

impl Counts {
    /// Adds the counts of another run.
    pub(crate) fn add(&mut self, other: Counts) {
        self.seconds += other.seconds;
        self.visits += other.visits;
        self.purges += other.purges;
        self.fenced += other.fenced;
    }
}

/// The report of a child.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct News {
    /// The result of the run, in a sentence.
    pub(crate) verdict: String,
    /// Whether the run ended, and no promise was broken.
    pub(crate) good: bool,
    /// The hash of the trace.
    pub(crate) trace: Option<String>,
    /// How much happened.
    pub(crate) counts: Counts,
    /// The names of the situations that have occurred.
    pub(crate) situations: Vec<String>,
    /// The broken promises with explanations, ordered by time.
    pub(crate) violations: Vec<(Promise, String)>,
}

impl Errand {
    /// The command-line arguments for this run.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let Errand { seed, level, profile, mutant, length } = self;
        let mut words = vec![seed.to_string(), "--level".into(), level.to_string()];
        words.extend(["--profile".into(), profile.to_string()]);
        words.extend(mutant.iter().flat_map(|one| ["--mutant".into(), one.as_str().into()]));
        if *length != Setup::FULL_LENGTH {
            words.extend(["--length".into(), length.to_string()]);
        }
        words
    }

    /// Executes the run.
    pub(crate) fn run(&self) -> io::Result<News> {
        let child = Command::new(std::env::current_exe()?).args(self.arguments()).output()?;
        let good = child.status.success();
        Ok(read(good, &String::from_utf8_lossy(&child.stdout)))
    }
}

pub(crate) fn read(good: bool, report: &str) -> News {
    let mut lines = report.lines();
    let verdict = lines.next().and_then(|line| line.split_once(": "));
    let verdict = verdict.map_or("the run crashed", |(_, verdict)| verdict).to_owned();
    let violation = |line: &str| {
        let line = line.trim_start();
        let name = line.split_once(" at ")?.0;
        let promise = Promise::ALL.into_iter().find(|promise| promise.as_str() == name)?;
        Some((promise, line.to_owned()))
    };
    let after = |word: &str| {
        let line = report.lines().find(|line| line.trim_start().starts_with(word))?;
        Some(line.trim_start().trim_start_matches(word).trim_start().to_owned())
    };
    let numbers = |word: &str| -> Vec<u64> {
        let said = after(word).unwrap_or_default();
        said.split(|letter: char| !letter.is_ascii_digit())
            .filter_map(|one| one.parse().ok())
            .collect()
    };
    let first = |numbers: Vec<u64>, at: usize| numbers.get(at).copied().unwrap_or_default();
    let counts = Counts {
        seconds: first(numbers("time "), 0),
        visits: first(numbers("viewers "), 0),
        purges: first(numbers("purges "), 0),
        fenced: first(numbers("purges "), 1),
    };
    let trace = after("trace ");
    let occurred = after("occurred ").unwrap_or_default();
    let situations = occurred.split_whitespace().map(str::to_owned).collect();
    News {
        verdict,
        good,
        trace,
        counts,
        situations,
        violations: lines.filter_map(violation).collect(),
    }
}

/// Executes runs, and shows the progress.
pub(crate) fn run_all(errands: &[Errand]) -> io::Result<Vec<News>> {
    let progress = Progress::of(errands.len());
    let run = |errand: &Errand| {
        let news = errand.run();
        news.iter().for_each(|news| progress.note(errand, news));
        news
    };
    let news = each(errands, run);
    progress.clear();
    news
}

/// Does `work` for every item, several at once. The results are in the order of the items.
pub(crate) fn each<T: Sync, R: Send>(
    items: &[T],
    work: impl Fn(&T) -> io::Result<R> + Sync,
) -> io::Result<Vec<R>> {
    let (next, done) = (AtomicUsize::new(0), Mutex::new(BTreeMap::new()));
    let worker = || {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(number) else { return };
            let result = work(item);
            done.lock().insert(number, result);
        }
    };
    let workers = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| (0..workers).for_each(|_| drop(scope.spawn(worker))));
    let done = done.into_inner();
    done.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_read_back() {
        let good = read(true, "seed 1, calm: all guarantees held\n  mesh     5 nodes\n");
        assert_eq!((good.verdict.as_str(), good.violations.len()), ("all guarantees held", 0));
        let bad = "seed 1, calm: guarantees were violated 1 times\n  fenced at 3.000 ms: so\n";
        let so = (Promise::Fenced, "fenced at 3.000 ms: so".to_owned());
        assert_eq!(read(false, bad).violations, [so]);
        assert_eq!(read(false, "").verdict, "the run crashed");
    }

    #[test]
    fn results_are_in_the_order_of_the_items() {
        let items: Vec<u64> = (0..100).collect();
        assert_eq!(each(&items, |item| Ok(*item)).unwrap(), items);
    }
}
