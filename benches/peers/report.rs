//! The report: a table for each kind of work, and one of all figures.

use terminal::output::{BOLD, DIM, line, paint};

use crate::pauses::Pauses;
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

/// One kind of work: Shoal's rounds first, then those that its figure refers to.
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
        let read = self.compared();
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

    /// What servers are compared by.
    fn compared(&self) -> fn(&Found) -> f64 {
        match self.work.figure {
            Figure::Cost(_) | Figure::Hop | Figure::Gigabyte => |found| found.micros,
            Figure::Wait(_) | Figure::Milliseconds => |found| found.seen.most_ms,
        }
    }

    /// Its figure, and its unit.
    fn figure(&self) -> (Spread, String) {
        let (ours, read) = (&self.all[0], self.compared());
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
}

/// Prints the figure of each kind of work.
pub(crate) fn conclude(outcomes: &[Outcome]) {
    line(paint(DIM, format!("\n{:43}median (range)", "")));
    for outcome in outcomes {
        let (spread, unit) = outcome.figure();
        line(format!("{:<43}{:<21}{unit}", outcome.work.what, spread.text()));
    }
}
