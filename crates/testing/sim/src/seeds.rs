//! The recorded seeds: for each mutant one that catches it, and for each situation one in which it
//! occurs. Others are searched only if the recorded one no longer does.
//!
//! Most mutants are caught early, so a seed is recorded with the length that is enough.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;
use std::{fmt, fs};

use parking_lot::Mutex;
use sim::{Level, Mutant, Setup, Situation};

use crate::children::{self, Errand, News};
use crate::printing;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/seeds.txt");
const HEADER: &str =
    "# NAME SEED LENGTH, from `cargo sim --mutants --record` and `--situations`.\n";
/// A search ends at this seed.
const SEEDS_MAX: u64 = 200;
/// The lengths in percent that are tried for a mutant, beside the full one.
const SHORT_LENGTHS: [u32; 3] = [10, 25, 50];

/// A seed and a length.
type Record = (u64, u32);

/// What a seed is wanted for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Goal {
    /// The mutant breaks its promise.
    Mutant(Mutant),
    /// The situation occurs.
    Situation(Situation),
}

impl Goal {
    fn name(self) -> &'static str {
        match self {
            Goal::Mutant(mutant) => mutant.as_str(),
            Goal::Situation(situation) => situation.name,
        }
    }

    fn errand(self, (seed, length): Record) -> Errand {
        let (level, profile, mutant) = match self {
            Goal::Mutant(it) => (it.level(), it.profile(), Some(it)),
            Goal::Situation(it) => (it.level, it.profile, None),
        };
        Errand { seed, level, profile, mutant, length }
    }

    fn is_met_by(self, news: &News) -> bool {
        match self {
            Goal::Mutant(mutant) => news.violations.iter().any(|it| it.0 == mutant.breaks()),
            Goal::Situation(situation) => news.situations.iter().any(|it| it == situation.name),
        }
    }
}

/// How a search has ended.
#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Recorded(Record),
    Searched(Record),
    NotFound,
    /// This run has no mutant, and fails.
    Failed(Errand),
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Recorded((seed, length)) => write!(f, "{seed} --length {length}"),
            Outcome::Searched((seed, length)) => {
                write!(f, "{seed} --length {length}, after a search")
            }
            Outcome::NotFound => write!(f, "FAILED: none of {SEEDS_MAX}"),
            Outcome::Failed(run) => write!(f, "FAILED without a mutant: {}", printing::replay(run)),
        }
    }
}

/// Prints a seed for each goal, and with `record` saves them. Returns how many goals were met.
pub(crate) fn check(out: &mut impl Write, goals: &[Goal], record: bool) -> io::Result<usize> {
    let mut seeds = read()?;
    let runs = Runs::default();
    let outcomes = children::each(goals, |goal| {
        let outcome = search(*goal, seeds.get(goal.name()).copied(), |errand| runs.get(errand))?;
        writeln!(io::stderr(), "{}: {outcome}", goal.name())?;
        Ok(outcome)
    })?;
    writeln!(out, "{:<24} rule {:<14} level {:<14} seed", "name", "breaks", "profile")?;
    let mut met = 0;
    for (goal, outcome) in goals.iter().zip(&outcomes) {
        let Errand { level, profile, mutant, .. } = goal.errand(Record::default());
        let name = goal.name();
        let rule = mutant.map_or("", Mutant::rule);
        let breaks = mutant.map_or("", |it| it.breaks().as_str());
        writeln!(out, "{name:<24} {rule:<4} {breaks:<14} {level:<5} {profile:<14} {outcome}")?;
        if let Outcome::Recorded(seed) | Outcome::Searched(seed) = outcome {
            seeds.insert(name.to_owned(), *seed);
            met += 1;
        }
    }
    if record {
        let lines = names().filter_map(|name| {
            seeds.get(name).map(|(seed, length)| format!("{name} {seed} {length}\n"))
        });
        fs::write(FILE, HEADER.to_owned() + &lines.collect::<String>())?;
    }
    Ok(met)
}

fn search(
    goal: Goal,
    recorded: Option<Record>,
    run: impl Fn(Errand) -> io::Result<News>,
) -> io::Result<Outcome> {
    // The recorded seed still has the same mesh and site, so its full run is the best guess.
    let seeds = recorded.map(|(seed, _)| seed).into_iter().chain(0..SEEDS_MAX);
    let length = match (goal, recorded) {
        // Some occur at the start or never.
        (Goal::Situation(_), Some((_, length))) => length,
        _ => Setup::FULL_LENGTH,
    };
    for record in recorded.into_iter().chain(seeds.map(|seed| (seed, length))) {
        let mut errand = goal.errand(record);
        let is_met = goal.is_met_by(&run(errand)?);
        let is_new = Some(record) != recorded;
        if is_met && is_new && errand.mutant.is_some() {
            errand = shorten(goal, errand, &run)?;
        }
        // Only the same run without the mutant shows that the mutant is the cause.
        let control = Errand { mutant: None, ..errand };
        if (is_met || errand == control) && !run(control)?.good {
            return Ok(Outcome::Failed(control));
        } else if is_met && is_new {
            return Ok(Outcome::Searched((errand.seed, errand.length)));
        } else if is_met {
            return Ok(Outcome::Recorded(record));
        }
    }
    Ok(Outcome::NotFound)
}

fn shorten(
    goal: Goal,
    full: Errand,
    run: impl Fn(Errand) -> io::Result<News>,
) -> io::Result<Errand> {
    // Most of a run with the real Raft group is its start and its end.
    for length in SHORT_LENGTHS.into_iter().filter(|_| full.level == Level::L0) {
        let short = Errand { length, ..full };
        // Some checkers need a minimum of traffic.
        if goal.is_met_by(&run(short)?) && run(Errand { mutant: None, ..short })?.good {
            return Ok(short);
        }
    }
    Ok(full)
}

/// Executes each run once, however many goals need it.
#[derive(Default)]
struct Runs(Mutex<BTreeMap<Errand, Arc<Mutex<Option<News>>>>>);

impl Runs {
    fn get(&self, errand: Errand) -> io::Result<News> {
        let slot = self.0.lock().entry(errand).or_default().clone();
        let mut slot = slot.lock();
        let news = slot.take().map_or_else(|| errand.run(), Ok)?;
        Ok(slot.insert(news).clone())
    }
}

fn names() -> impl Iterator<Item = &'static str> {
    Mutant::ALL.map(Mutant::as_str).into_iter().chain(Situation::ALL.map(|it| it.name))
}

fn read() -> io::Result<BTreeMap<String, Record>> {
    let invalid = |problem: &dyn fmt::Display| io::Error::other(format!("{FILE}: {problem}"));
    let text = fs::read_to_string(FILE).map_err(|error| invalid(&error))?;
    let parse = |line: &str| {
        let [name, seed, length] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        let length = length.parse().ok().filter(|it| (1..=Setup::FULL_LENGTH).contains(it))?;
        Some((name.to_owned(), (seed.parse().ok()?, length)))
    };
    text.lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with('#'))
        .map(|line| parse(line).ok_or_else(|| invalid(&format!("cannot read {line:?}"))))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const GOAL: Goal = Goal::Mutant(Mutant::OwnAck);

    /// The outcome, and the number of runs.
    fn searched(recorded: u64, breaks: fn(Errand) -> bool) -> (Outcome, u64) {
        let runs = Cell::new(0);
        let outcome = search(GOAL, Some((recorded, 50)), |errand| {
            runs.update(|runs| runs + 1);
            let report = if breaks(errand) { "seed: bad\n  fenced at 1 ms" } else { "seed: good" };
            Ok(children::read(!breaks(errand), report))
        });
        (outcome.unwrap(), runs.get())
    }

    #[test]
    fn seeds_are_searched_only_if_the_recorded_one_does_not_catch() {
        let odd = |it: Errand| it.mutant.is_some() && it.seed % 2 == 1 && it.length > 20;
        assert_eq!(searched(99, odd), (Outcome::Recorded((99, 50)), 2));
        assert_eq!(searched(98, odd).0, Outcome::Searched((1, 25)));
        assert_eq!(searched(7, |_| false).0, Outcome::NotFound);
    }

    #[test]
    fn violation_without_the_mutant_is_a_failure() {
        let control = Errand { mutant: None, ..GOAL.errand((7, 50)) };
        assert_eq!(searched(7, |_| true).0, Outcome::Failed(control));
    }

    #[test]
    fn every_mutant_and_situation_has_a_recorded_seed() {
        let mut names: Vec<_> = names().collect();
        names.sort_unstable();
        assert_eq!(read().unwrap().into_keys().collect::<Vec<_>>(), names, "{HEADER}");
    }
}
