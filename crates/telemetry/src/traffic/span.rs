//! Some minutes in figures.

use std::collections::BTreeMap;
use std::time::Duration;

use datasketches::frequencies::{ErrorType, FrequentItemsSketch};
use model::DistributionName;
use model::traffic::{Counts, Period, Rank};
use ports::Account;

use super::refusals::Causes;
use super::rules::Rules;

/// Places for URLs in a sketch: three quarters of them are used.
const PLACES: usize = 1_024;
/// Bytes of a URL that are kept.
const URL_BYTES: usize = 120;
/// URLs in an answer.
const URLS_MAX: usize = 200;
/// Distributions that are counted one by one, and causes of refusals that are counted for each.
pub(super) const DISTRIBUTIONS_MAX: usize = 1_000;
/// Stands for all further distributions. None can have this name.
const OTHERS: &str = "(others)";

/// The weight of URLs, each followed by a space and its distribution. Those that stand out are
/// exact enough, all others are forgotten.
type Urls = FrequentItemsSketch<String>;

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
    /// Requests that came too fast to be counted.
    pub(super) uncounted: u64,
    /// One for each [`Rank`].
    urls: [Urls; Rank::ALL.len()],
    /// What the process needed of the processors, and what there was.
    needed: Duration,
    had: Duration,
}

impl Span {
    pub(super) fn new(minute: u64) -> Span {
        let (counts, distributions, refusals) = Default::default();
        let (needed, had) = Default::default();
        let urls = Rank::ALL.map(|_| urls());
        Span {
            minute,
            minutes: 1,
            counts,
            distributions,
            refusals,
            rules: Rules::default(),
            uncounted: 0,
            urls,
            needed,
            had,
        }
    }

    pub(super) fn last_minute(&self) -> u64 {
        self.minute + self.minutes - 1
    }

    /// Counts a request. Its URL weighs as much as `weight` of them; what is rare always counts.
    pub(super) fn add(&mut self, account: &Account, counts: &Counts, weight: u64) {
        self.counts.add(counts);
        if counts.requests == 0 {
            return;
        }
        if let Some(name) = &account.distribution {
            self.distributions.add(name, counts);
        }
        self.refusals.add(account);
        self.rules.add(account);
        let is_rare = counts.errors + counts.times.slow() > 0;
        if weight == 0 && !is_rare {
            return;
        }
        let (Some(host), Some(path)) = (&account.host, &account.path) else { return };
        let weights = Rank::ALL.map(|rank| match rank {
            Rank::Requests => weight,
            Rank::Misses => weight * (1 - counts.hits),
            Rank::Bytes => weight * counts.bytes,
            Rank::Errors => counts.errors,
            Rank::Slow => counts.times.slow(),
        });
        let name = account.distribution.as_ref().map_or("", DistributionName::as_str);
        let url = item(host.as_str(), path.without_query(), name);
        for (urls, weight) in self.urls.iter_mut().zip(weights) {
            urls.update_with_weight_ref(url.as_str(), weight);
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
        self.uncounted += later.uncounted;
        self.urls.iter_mut().zip(&later.urls).for_each(|(urls, more)| urls.merge(more));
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
    let mut all = urls();
    spans.for_each(|span| all.merge(&span.urls[by as usize]));
    let rows = all.frequent_items_with_threshold(ErrorType::NoFalseNegatives, 0);
    let urls = rows.iter().filter_map(|row| {
        let (url, name) = row.item().rsplit_once(' ')?;
        of.is_none_or(|it| it.as_str() == name).then(|| (url.to_owned(), row.estimate()))
    });
    urls.take(URLS_MAX).collect()
}

/// The distributions of several spans, by name.
pub(super) fn distributions<'a>(spans: impl Iterator<Item = &'a Span>) -> Named<Counts> {
    let mut all = Distributions::default();
    spans.for_each(|span| all.join(&span.distributions));
    let others = (all.others.requests > 0).then(|| (OTHERS.to_owned(), all.others));
    all.named.into_iter().map(|(name, counts)| (name.to_string(), counts)).chain(others).collect()
}

fn urls() -> Urls {
    Urls::new(PLACES).expect("the number of places is a power of two")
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

/// A URL without its scheme and query, and not too long, with its distribution.
fn item(host: &str, path: &str, distribution: &str) -> String {
    let mut url = String::with_capacity(host.len() + path.len() + 1 + distribution.len());
    url.push_str(host);
    url.push_str(path);
    if url.len() > URL_BYTES {
        url.truncate(url.floor_char_boundary(URL_BYTES - "…".len()));
        url.push('…');
    }
    url + " " + distribution
}
