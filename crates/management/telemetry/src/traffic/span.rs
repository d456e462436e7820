//! Some minutes in figures.

use std::collections::BTreeMap;
use std::time::Duration;

use model::DistributionName;
use model::traffic::{Counts, Period, Rank};

use super::urls::{self, Urls};
use crate::sums::refusals::Causes;
use crate::sums::rules::Rules;
use crate::sums::{DISTRIBUTIONS_MAX, Sums};

/// Stands for all further distributions. None can have this name.
const OTHERS: &str = "(others)";

/// The counts of distributions.
#[derive(Default)]
struct Distributions {
    named: BTreeMap<DistributionName, Counts>,
    others: Counts,
}

/// The figures of a minute, or of some minutes in a row.
pub(super) struct Span {
    /// The first minute since 1970.
    pub(super) minute: u64,
    minutes: u64,
    counts: Counts,
    distributions: Distributions,
    /// Of its first minute only.
    pub(super) refusals: Causes,
    pub(super) rules: Rules,
    pub(super) urls: Urls,
    /// What the process needed of the processors, and what there was.
    needed: Duration,
    had: Duration,
}

impl Span {
    pub(super) fn new(minute: u64) -> Span {
        let (counts, distributions, refusals) = Default::default();
        let (needed, had) = Default::default();
        Span {
            minute,
            minutes: 1,
            counts,
            distributions,
            refusals,
            rules: Rules::default(),
            urls: Urls::default(),
            needed,
            had,
        }
    }

    pub(super) fn last_minute(&self) -> u64 {
        self.minute + self.minutes - 1
    }

    /// Merges the `sums` of one round, but not their sample.
    pub(super) fn add(&mut self, sums: &Sums) {
        self.refusals.join(&sums.refusals);
        self.rules.join(&sums.rules);
        for site in &sums.sites {
            self.counts.add(&site.counts);
            if let Some(name) = site.name.as_ref().filter(|_| site.counts.requests > 0) {
                self.distributions.add(name, &site.counts);
            }
        }
    }

    pub(super) fn load(&mut self, needed: Duration, had: Duration) {
        self.needed += needed;
        self.had += had;
    }

    /// Adds the minutes of `later`, which come next.
    pub(super) fn join(&mut self, later: Span) {
        self.minutes = later.last_minute() + 1 - self.minute;
        self.counts.add(&later.counts);
        self.load(later.needed, later.had);
        self.distributions.join(&later.distributions);
        self.rules.join(&later.rules);
        self.urls.join(&later.urls);
    }

    pub(super) fn period(&self) -> Period {
        let load = match self.had.is_zero() {
            true => 0.0,
            false => 100.0 * self.needed.as_secs_f64() / self.had.as_secs_f64(),
        };
        Period { began: self.minute * 60, counts: self.counts, load: load as u16 }
    }
}

type Named<T> = Vec<(String, T)>;

/// The heaviest URLs of several spans: of one distribution, or of all.
pub(super) fn heaviest<'a>(
    spans: impl Iterator<Item = &'a Span>,
    by: Rank,
    of: Option<&DistributionName>,
) -> Named<u64> {
    urls::heaviest(spans.map(|span| &span.urls), by, of)
}

/// The distributions of several spans, by name.
pub(super) fn distributions<'a>(spans: impl Iterator<Item = &'a Span>) -> Named<Counts> {
    let mut all = Distributions::default();
    spans.for_each(|span| all.join(&span.distributions));
    let others = (all.others.requests > 0).then(|| (OTHERS.to_owned(), all.others));
    all.named.into_iter().map(|(name, counts)| (name.to_string(), counts)).chain(others).collect()
}

impl Distributions {
    fn add(&mut self, name: &DistributionName, counts: &Counts) {
        if let Some(sum) = self.named.get_mut(name) {
            sum.add(counts);
        } else if self.named.len() < DISTRIBUTIONS_MAX {
            self.named.insert(name.clone(), *counts);
        } else {
            self.others.add(counts);
        }
    }

    fn join(&mut self, more: &Distributions) {
        more.named.iter().for_each(|(name, counts)| self.add(name, counts));
        self.others.add(&more.others);
    }
}
