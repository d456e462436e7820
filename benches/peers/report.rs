//! The report: a table for each kind of work, one of all budgets, and a plot.

use std::fmt::Write;

use anyhow::Result;
use terminal::output::{BAD, BOLD, DIM, GOOD, line, paint};

use crate::pauses::Pauses;
use crate::programs;
use crate::viewers::Found;
use crate::work::{Figure, Work};

/// What one server did in all rounds.
pub(crate) struct Rounds {
    pub(crate) name: String,
    pub(crate) found: Vec<Found>,
    pub(crate) resident_mib: f64,
}

impl Rounds {
    fn spread(&self, read: impl Fn(&Found) -> f64) -> Spread {
        Spread::of(self.found.iter().map(read))
    }

    /// Compares each round with the same one of `other`.
    fn beside(&self, other: &Rounds, compare: impl Fn(&Found, &Found) -> f64) -> Spread {
        Spread::of(self.found.iter().zip(&other.found).map(|(one, other)| compare(one, other)))
    }
}

struct Spread {
    least: f64,
    median: f64,
    most: f64,
}

impl Spread {
    fn of(values: impl Iterator<Item = f64>) -> Spread {
        let mut values: Vec<f64> = values.collect();
        values.sort_by(f64::total_cmp);
        Spread {
            least: values[0],
            median: values[values.len() / 2],
            most: values[values.len() - 1],
        }
    }

    fn text(&self) -> String {
        let (Spread { least, median, most }, digits) = (self, 2 * usize::from(self.median < 10.0));
        format!("{median:.digits$} ({least:.digits$} to {most:.digits$})")
    }
}

/// One kind of work: Shoal's rounds first, then those that its budget refers to.
pub(crate) struct Outcome {
    pub(crate) work: &'static Work,
    pub(crate) all: Vec<Rounds>,
    pub(crate) pauses: Pauses,
}

impl Outcome {
    pub(crate) fn show(&self) {
        line(format!("\n{}", paint(BOLD, self.work.what)));
        let columns = "CPU µs  per second   p50 ms   p99 ms    MiB  to origin  Shoal / it";
        line(paint(DIM, format!("{:22}{columns}", "")));
        let (read, _) = self.compared();
        for rounds in &self.all {
            line(format!(
                "{:<20}{:8.1}{:12.0}{:9.2}{:9.2}{:7.0}{:11.0}  {}",
                rounds.name,
                rounds.spread(|found| found.micros).median,
                rounds.spread(|found| found.per_second).median,
                rounds.spread(|found| found.seen.half_ms).median,
                rounds.spread(|found| found.seen.most_ms).median,
                rounds.resident_mib,
                rounds.spread(|found| found.fetched).most,
                self.all[0].beside(rounds, |ours, theirs| read(ours) / read(theirs)).text(),
            ));
        }
        let Pauses { repeated, counted } = self.pauses;
        if repeated > 0 {
            let what = "rounds in which the machine's host paused it";
            line(paint(DIM, format!("{what}: {repeated} repeated, {counted} counted")));
        }
    }

    /// What servers are compared by, and its unit.
    fn compared(&self) -> (fn(&Found) -> f64, &'static str) {
        match self.work.figure {
            Figure::Cost(_) | Figure::Hop | Figure::Gigabyte => (|found| found.micros, "µs of CPU"),
            Figure::Wait(_) | Figure::Milliseconds => (|found| found.seen.most_ms, "ms"),
        }
    }

    /// The figure of the budget, and its unit.
    fn figure(&self) -> (Spread, String) {
        let (ours, (read, _)) = (&self.all[0], self.compared());
        let ratio = || ours.beside(&self.all[1], |ours, theirs| read(ours) / read(theirs));
        let hop = |three: &Found, one: &Found| (three.micros - one.micros) / 2.0;
        let gigabyte = |found: &Found| found.micros * 1e3 / self.work.body_bytes as f64;
        match self.work.figure {
            Figure::Cost(other) => (ratio(), format!("× {}", other.name())),
            Figure::Wait(_) => (ratio(), "× alone".into()),
            Figure::Milliseconds => (ours.spread(read), "ms".into()),
            Figure::Hop => (ours.beside(&self.all[1], hop), "µs".into()),
            Figure::Gigabyte => (ours.spread(gigabyte), "s for a GB".into()),
        }
    }

    /// One bar for each server, with a line from its best round to its worst.
    fn draw(&self, svg: &mut String) -> std::fmt::Result {
        let (read, unit) = self.compared();
        let spreads = self.all.iter().map(|rounds| (&rounds.name, rounds.spread(read)));
        let scale = 220.0 / spreads.clone().map(|(_, spread)| spread.most).fold(0.0, f64::max);
        writeln!(svg, "<text font-weight='bold'>{} ({unit})</text>", self.work.what)?;
        for (row, (name, spread)) in spreads.enumerate() {
            let Spread { least, median, most } = spread;
            let [from, width, to] = [least, median, most].map(|value| (value * scale).round());
            let (y, color) = (18 * (row + 1), if row == 0 { "#0b7fab" } else { "#c3cad0" });
            writeln!(
                svg,
                "<g transform='translate(125 {y})'><text x='-125'>{name}</text>\
                 <rect y='-10' width='{width}' height='12' fill='{color}'/>\
                 <path d='M{from} -4H{to}' stroke='#222'/>\
                 <text x='{to}' dx='5'>{median:.1}</text></g>"
            )?;
        }
        Ok(())
    }
}

/// Prints the figures beside their budgets, and writes the plot.
pub(crate) fn conclude(outcomes: &[Outcome]) -> Result<()> {
    line(paint(DIM, format!("\n{:43}{:42} goal  limit", "", "median (range)")));
    for outcome in outcomes {
        let ((spread, unit), (goal, limit)) = (outcome.figure(), outcome.work.budget);
        let verdict = match spread.median {
            figure if figure <= goal => paint(GOOD, "goal reached"),
            figure if figure <= limit => "within the limit".into(),
            _ => paint(BAD, "over the limit"),
        };
        let (what, figure) = (outcome.work.what, spread.text());
        line(format!("{what:<43}{figure:<21}{unit:<21}{goal:5}{limit:7}  {verdict}"));
    }
    let file = programs::peers().join("plot.svg");
    std::fs::write(&file, plot(outcomes)?)?;
    line(format!("\nThe plot is {}", file.canonicalize()?.display()));
    Ok(())
}

fn plot(outcomes: &[Outcome]) -> Result<String> {
    let (mut panels, mut y) = (String::new(), 24);
    for pair in outcomes.chunks(2) {
        for (column, outcome) in pair.iter().enumerate() {
            writeln!(panels, "<g transform='translate({} {y})'>", 12 + 430 * column)?;
            outcome.draw(&mut panels)?;
            writeln!(panels, "</g>")?;
        }
        y += 36 + 18 * pair.iter().map(|outcome| outcome.all.len()).max().unwrap_or_default();
    }
    Ok(format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='860' height='{y}' font-family='sans-serif' \
         font-size='12'>\n<rect width='100%' height='100%' fill='white'/>\n{panels}</svg>\n"
    ))
}
