//! The simulator's command line: runs one seed with details, searches many seeds for errors, or
//! runs mutants to test the checkers.
//!
//! For a failed run it prints the command that replays it. It reads nothing from the environment,
//! so this command is sufficient.

mod arguments;
mod children;
mod progress;
mod printing;
mod seeds;

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use sim::{Figures, Keep, Level, Misled, Mutant, Profile, Setup, Situation, Size, Voters};

use arguments::{Arguments, Wish};
use children::{Counts, Errand};
use printing::Row;
use seeds::Goal;

fn main() -> ExitCode {
    let arguments = Arguments::parse(std::env::args().skip(1));
    let mut out = io::stdout().lock();
    let done = match arguments {
        Ok(Arguments { wish: Wish::Help, .. }) => {
            arguments::help(&mut out).map(|()| ExitCode::SUCCESS)
        }
        Ok(Arguments { wish: Wish::One(seed, length, keep), profiles, mutant, level }) => {
            one(&mut out, (seed, level, length, keep), &profiles, mutant)
        }
        Ok(Arguments { wish: Wish::Many { from, count }, profiles, mutant, level }) => {
            many(&mut out, (from, count, level), &profiles, mutant)
        }
        Ok(Arguments { wish: Wish::Replay(count), profiles, level, .. }) => {
            replay(&mut out, (count, level), &profiles)
        }
        Ok(Arguments { wish: Wish::Tree(seeds), .. }) => tree(&mut out, seeds),
        Ok(Arguments { wish: Wish::Bandwidth(sizes), .. }) => bandwidth(&mut out, &sizes),
        Ok(Arguments { wish: Wish::Routing(seeds), .. }) => routing(&mut out, seeds),
        Ok(Arguments { wish: Wish::Mutants { level, record }, mutant, .. }) => {
            let all = Mutant::ALL.into_iter().filter(|it| mutant.is_none_or(|one| one == *it));
            let wanted = all.filter(|it| level.is_none_or(|level| level == it.level()));
            goals(&mut out, &wanted.map(Goal::Mutant).collect::<Vec<_>>(), record)
        }
        Ok(Arguments { wish: Wish::Situations { record }, .. }) => {
            goals(&mut out, &Situation::ALL.map(Goal::Situation), record)
        }
        Err(error) => writeln!(io::stderr(), "{error}\ntry --help").map(|()| ExitCode::from(2)),
    };
    match done {
        Ok(code) => code,
        // The reader has closed the pipe, as `head` does.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => {
            _ = writeln!(io::stderr(), "{error}");
            ExitCode::FAILURE
        }
    }
}

fn exit(good: usize, all: usize) -> ExitCode {
    if good == all { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs one seed and reports what happened.
fn one(
    out: &mut impl Write,
    (seed, level, length, keep): (u64, Level, u32, Keep),
    profiles: &[Profile],
    mutant: Option<Mutant>,
) -> io::Result<ExitCode> {
    let mut good = 0;
    for profile in profiles {
        let report = sim::perform(Setup { seed, level, profile: *profile, mutant, length, keep });
        good += usize::from(report.is_good());
        printing::report(out, &report)?;
    }
    Ok(exit(good, profiles.len()))
}

/// Runs many seeds and prints a summary.
fn many(
    out: &mut impl Write,
    (from, count, level): (u64, u64, Level),
    profiles: &[Profile],
    mutant: Option<Mutant>,
) -> io::Result<ExitCode> {
    let (mut good, mut runs, mut counts) = (0, 0, Counts::default());
    printing::head(out)?;
    let seeds = from..from.saturating_add(count);
    for (at, profile) in profiles.iter().enumerate() {
        let mut row = Row::of(*profile);
        let share = match level {
            // Long runs divide the seeds among the profiles.
            Level::L0 => (at, profiles.len()),
            Level::L1 => (0, 1),
        };
        let seeds = seeds.clone().skip(share.0).step_by(share.1);
        let errands: Vec<Errand> = seeds
            .map(|seed| Errand {
                seed,
                level,
                profile: *profile,
                mutant,
                length: Setup::FULL_LENGTH,
            })
            .collect();
        for (errand, news) in errands.iter().zip(children::run_all(&errands)?) {
            row.add(errand, news);
        }
        good += usize::from(row.is_good());
        runs += errands.len();
        counts.add(row.counts());
        row.print(out)?;
    }
    printing::total(out, runs, counts)?;
    Ok(exit(good, profiles.len()))
}

/// Runs many seeds twice and compares the traces.
fn replay(
    out: &mut impl Write,
    (count, level): (u64, Level),
    profiles: &[Profile],
) -> io::Result<ExitCode> {
    let (mut same, mut all) = (0, 0);
    for profile in profiles {
        let errand = |seed| Errand {
            seed,
            level,
            profile: *profile,
            mutant: None,
            length: Setup::FULL_LENGTH,
        };
        let errands: Vec<Errand> = (0..count).map(errand).collect();
        let one = children::run_all(&errands)?;
        let other = children::run_all(&errands)?;
        for (errand, pair) in errands.iter().zip(one.iter().zip(&other)) {
            all += 1;
            let is_same = pair.0 == pair.1 && pair.0.trace.is_some();
            same += usize::from(is_same);
            if !is_same {
                writeln!(out, "different traces: {}", printing::replay(errand))?;
            }
        }
    }
    writeln!(out, "{same} of {all} runs had the same trace in two processes")?;
    Ok(exit(same, all))
}

/// Finds a seed for each goal.
fn goals(out: &mut impl Write, goals: &[Goal], record: bool) -> io::Result<ExitCode> {
    if goals.is_empty() {
        return Err(io::Error::other(
            "that mutant is tested at the other level: leave out --level",
        ));
    }
    Ok(exit(seeds::check(out, goals, record)?, goals.len()))
}

/// Measures the large tree, with voters near each other and far apart.
fn tree(out: &mut impl Write, seeds: u64) -> io::Result<ExitCode> {
    let (mut good, places) = (0, [Voters::Near, Voters::Apart]);
    for voters in places {
        let mut figures = Figures::default();
        for seed in 1..=seeds {
            figures.add(sim::measure(voters, seed).map_err(io::Error::other)?);
        }
        good += usize::from(printing::tree::figures(out, voters, seeds, &figures)?);
    }
    Ok(exit(good, places.len()))
}

/// Leads viewers to edges, also with name servers that are misled.
fn routing(out: &mut impl Write, seeds: u64) -> io::Result<ExitCode> {
    let mut good = 0;
    for seed in 1..=seeds {
        let found = sim::guide(seed, None);
        good += usize::from(found.is_good());
        writeln!(out, "seed {seed}: {found}")?;
    }
    for misled in Misled::ALL {
        let found = (1..=seeds).find(|seed| !sim::guide(*seed, Some(misled)).is_good());
        good += usize::from(found.is_some());
        let found = found.map_or("not noticed".to_owned(), |seed| format!("noticed, seed {seed}"));
        writeln!(out, "{misled:?}: {found}")?;
    }
    for seed in 1..=seeds {
        let violation = sim::keep_records(seed, None).err();
        good += usize::from(violation.is_none());
        writeln!(out, "records, seed {seed}: {}", violation.as_deref().unwrap_or("good"))?;
    }
    Ok(exit(good, 2 * seeds as usize + Misled::ALL.len()))
}

/// How long each mesh is measured at rest and during purges: the second time is for the largest.
const SPANS: [Duration; 2] = [Duration::from_secs(20), Duration::from_secs(3)];
/// The number of nodes in a large mesh.
const MANY: usize = 200;

/// Measures the bandwidth of meshes of these sizes.
fn bandwidth(out: &mut impl Write, sizes: &[Size]) -> io::Result<ExitCode> {
    printing::bandwidth::head(out)?;
    let mut lives = Vec::new();
    for size in sizes.iter().copied() {
        let span = SPANS[usize::from(size.nodes() > MANY)];
        let weighed = sim::weigh(size, span, 1).map_err(io::Error::other)?;
        for usage in &weighed.usages {
            printing::bandwidth::rows(out, usage)?;
        }
        lives.push((size, weighed));
    }
    printing::bandwidth::lives(out, &lives)?;
    Ok(ExitCode::SUCCESS)
}
