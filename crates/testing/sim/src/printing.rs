//! The output of the command line: a report for one seed, a table for many.
//!
//! Each failed run is printed with the command that replays it. The output does not depend on the
//! machine, so two outputs can be compared.

pub(crate) mod bandwidth;
pub(crate) mod tree;

use std::io::{self, Write};

use sim::{ManagementTally, Profile, Promise, Report, Setup, Tally};

use crate::children::{Counts, Errand, News};

/// The command that replays a run.
pub(crate) fn replay(errand: &Errand) -> String {
    format!("cargo sim {}", errand.arguments().join(" "))
}

/// Prints what happened in one run.
pub(crate) fn report(out: &mut impl Write, report: &Report) -> io::Result<()> {
    for line in &report.lines {
        writeln!(out, "{line}")?;
    }
    let Setup { seed, level, profile, mutant, length, .. } = report.setup;
    let verdict = match (report.stuck, report.violations.len()) {
        (Some(stuck), _) => stuck.to_string(),
        (None, 0) => "all guarantees held".to_owned(),
        (None, broken) => format!("guarantees were violated {broken} times"),
    };
    let Tally { nodes, visits, broken, fetches, whole, purges, fenced, .. } = report.tally;
    let Tally { lasted, kills, cuts, halts, recovered, .. } = report.tally;
    let lasted = lasted.as_secs();
    writeln!(out, "seed {seed}, {level}, {profile}: {verdict}")?;
    writeln!(out, "  mesh     {nodes} nodes, {kills} killed, {halts} paused, {cuts} links cut")?;
    writeln!(out, "  viewers  {visits} requests, {broken} responses broken off visibly")?;
    writeln!(out, "  origin   {fetches} requests, {whole} complete bodies")?;
    writeln!(out, "  purges   {purges} sent, {fenced} fenced")?;
    if profile == Profile::Limits {
        let most = report.tally.admitted_max;
        writeln!(out, "  of 3000 requests a minute with a limit of 600, at most {most} passed")?;
    }
    if profile == Profile::Management {
        management(out, report.tally.management)?;
    }
    writeln!(out, "  time     {lasted} s")?;
    writeln!(out, "  healed   every node had a lease again {recovered:?} after the last fault")?;
    writeln!(out, "  trace    {:016x}", report.hash)?;
    if !report.situations.is_empty() {
        writeln!(out, "  occurred {}", report.situations.join(" "))?;
    }
    for violation in &report.violations {
        writeln!(out, "  {violation}")?;
    }
    if !report.is_good() {
        writeln!(
            out,
            "  again    {} --trace",
            replay(&Errand { seed, level, profile, mutant, length })
        )?;
    }
    Ok(())
}

fn management(out: &mut impl Write, tally: ManagementTally) -> io::Result<()> {
    let ManagementTally { revocations, accepted, refused, without_lease, .. } = tally;
    let ManagementTally { commands_applied, commands_after_revocation: late, .. } = tally;
    let ManagementTally { writes_applied, conflicts, .. } = tally;
    write!(out, "  tokens   {revocations} revoked; {accepted} probes accepted before that, ")?;
    writeln!(out, "{refused} refused after it, {without_lease} found no lease")?;
    writeln!(out, "  commands {commands_applied} applied with a token, {late} sent too late")?;
    writeln!(out, "  writes   {writes_applied} conditional ones applied, {conflicts} conflicts")
}

/// Prints the head of the table of many seeds.
pub(crate) fn head(out: &mut impl Write) -> io::Result<()> {
    write!(out, "{:<10} {:>6} {:>6} {:>6}", "profile", "seeds", "good", "stuck")?;
    write!(out, " {:>7} {:>8} {:>8}", "hours", "requests", "fenced")?;
    for promise in Promise::ALL {
        write!(out, " {promise:>9}")?;
    }
    writeln!(out)
}

/// One line of the table: many seeds of one profile.
pub(crate) struct Row {
    profile: Profile,
    seeds: u64,
    good: u64,
    stuck: u64,
    counts: Counts,
    broken: [u64; Promise::ALL.len()],
    failures: Vec<(Errand, News)>,
}

/// The maximum number of failed runs listed for each row.
const FAILURES_MAX: usize = 10;

impl Row {
    /// An empty row.
    pub(crate) fn of(profile: Profile) -> Row {
        let broken = [0; Promise::ALL.len()];
        let (counts, failures) = (Counts::default(), Vec::new());
        Row { profile, seeds: 0, good: 0, stuck: 0, counts, broken, failures }
    }

    /// Counts one run.
    pub(crate) fn add(&mut self, errand: &Errand, news: News) {
        self.seeds += 1;
        self.good += u64::from(news.good);
        self.counts.add(news.counts);
        self.stuck += u64::from(!news.good && news.violations.is_empty());
        for (count, promise) in self.broken.iter_mut().zip(Promise::ALL) {
            *count += u64::from(news.violations.iter().any(|(one, _)| *one == promise));
        }
        if !news.good && self.failures.len() < FAILURES_MAX {
            self.failures.push((*errand, news));
        }
    }

    /// Whether every run was good.
    pub(crate) fn is_good(&self) -> bool {
        self.good == self.seeds
    }

    /// How much happened in all runs.
    pub(crate) fn counts(&self) -> Counts {
        self.counts
    }

    /// Prints the line, and the first runs that failed.
    pub(crate) fn print(&self, out: &mut impl Write) -> io::Result<()> {
        let Row { profile, seeds, good, stuck, .. } = self;
        let Counts { seconds, visits, fenced, .. } = self.counts;
        let hours = seconds as f64 / 3_600.0;
        write!(out, "{profile:<10} {seeds:>6} {good:>6} {stuck:>6}")?;
        write!(out, " {hours:>7.1} {visits:>8} {fenced:>8}")?;
        for count in self.broken {
            write!(out, " {count:>9}")?;
        }
        writeln!(out)?;
        for (errand, news) in &self.failures {
            let violation = news.violations.first().map(|(_, how)| how);
            writeln!(out, "  failed: {}", violation.unwrap_or(&news.verdict))?;
            writeln!(out, "  again:  {}", replay(errand))?;
        }
        out.flush()
    }
}

/// Prints the sum of all rows.
pub(crate) fn total(out: &mut impl Write, seeds: usize, counts: Counts) -> io::Result<()> {
    let Counts { seconds, fenced, .. } = counts;
    let hours = seconds as f64 / 3_600.0;
    writeln!(out, "total: {seeds} runs, {hours:.1} simulated hours, {fenced} fenced purges")
}
