//! What one thread has counted in one round: exact sums, and a sample of the requests themselves.

pub(crate) mod links;
pub(crate) mod refusals;
pub(crate) mod rules;

use std::time::Duration;

use model::DistributionName;
use model::traffic::{Counts, SLOW};
use ports::Account;
use ports::account::{BrokenBy, Outcome, Source, Target};
use wire::history::Totals;
use wire::site_errors::{Answered, AnsweredBy, Answers};
use wire::timeline::latency_bucket;

use links::LinkSums;
use refusals::Causes;
use rules::Rules;

/// Distributions that are counted one by one, and causes of refusals that are counted for each.
pub(crate) const DISTRIBUTIONS_MAX: usize = 1_000;
/// Requests in a burst that are all in the sample, such as those of a page, and how many more are with
/// each round.
const BURST: u64 = 512;
const BURST_PER_ROUND: u64 = 48;
/// So are the first requests of each site in a round, and large responses, which are few.
const UNSAMPLED: u64 = 16;
const LARGE_BYTES: u64 = 1024 * 1024;
/// Of the others, one in so many is.
pub(crate) const SAMPLING: u64 = 32;
/// Requests in the sample of one round, with about 3 MB. Those that were drawn have twice that room.
const SAMPLE_MAX: usize = 4_096;
/// Requests of each site that have room beyond that, so that one site cannot crowd out another.
const SAMPLE_RESERVED: usize = 16;

/// The requests of one round.
#[derive(Default)]
pub struct Sums {
    /// When the last one ended, since 1970. All of them count for that time.
    pub(crate) ended: Duration,
    pub(crate) sites: Sites,
    pub(crate) links: LinkSums,
    pub(crate) rules: Rules,
    pub(crate) refusals: Causes,
    pub(crate) sample: Vec<SampledRequest>,
    /// Viewers' requests of this round and all before it.
    drawn: u64,
    /// How much of [`BURST`] is used.
    burst: u64,
}

/// Sorted by name, and boxed, since each new site moves the later ones.
type Sites = Vec<Box<SiteSums>>;

/// The requests of one site, or of none.
#[derive(Default)]
pub(crate) struct SiteSums {
    pub(crate) name: Option<DistributionName>,
    pub(crate) counts: Counts,
    pub(crate) totals: Totals,
    pub(crate) answers: Answers,
    sampled: usize,
    /// Requests for which the sample had no room.
    pub(crate) dropped: u64,
}

/// A request that was drawn, or that a log, a trace, a watch or advice needs.
pub(crate) struct SampledRequest {
    pub(crate) account: Box<Account>,
    pub(crate) ended: Duration,
    /// For how many requests it stands; 0 if it was not drawn.
    pub(crate) weight: u64,
}

impl Sums {
    /// Counts a request that `ended` then, since 1970. If requests are watched, all are kept.
    pub fn add(&mut self, account: Box<Account>, ended: Duration, is_watched: bool) {
        self.ended = self.ended.max(ended);
        self.links.add(&account);
        let site = site_of(&mut self.sites, &account.distribution);
        site.counts.fetches += u64::from(account.source == Source::Origin && !account.collapsed);
        let mut weight = 0;
        let mut is_needed = account.trace.is_some();
        if account.viewer.is_some() {
            site.count(&account);
            self.rules.add(&account);
            self.refusals.add(&account);
            self.drawn += 1;
            let is_exact = self.burst < BURST
                || site.counts.requests <= UNSAMPLED
                || account.sent_bytes >= LARGE_BYTES;
            self.burst = BURST.min(self.burst + 1);
            weight = if is_exact { 1 } else { SAMPLING * u64::from(is_drawn(self.drawn)) };
            is_needed |= is_watched || account.clue.is_some() || is_recorded(&account);
        }
        if weight == 0 && !is_needed {
            return;
        }
        let max = if weight == 0 { SAMPLE_MAX } else { 2 * SAMPLE_MAX };
        if self.sample.len() < max || site.sampled < SAMPLE_RESERVED {
            site.sampled += 1;
            self.sample.push(SampledRequest { account, ended, weight });
        } else {
            site.dropped += 1;
            site.totals.unrecorded += u64::from(wants_record(&account));
        }
    }

    /// Ends the round, and begins the next one.
    pub(crate) fn take(&mut self) -> Sums {
        let burst = self.burst.saturating_sub(BURST_PER_ROUND);
        std::mem::replace(self, Sums { drawn: self.drawn, burst, ..Sums::default() })
    }

    /// The sums of `accounts`, with all of them in the sample.
    #[cfg(test)]
    pub(crate) fn of(accounts: impl IntoIterator<Item = (Account, Duration)>) -> Sums {
        let mut sums = Sums::default();
        accounts.into_iter().for_each(|(account, ended)| sums.add(Box::new(account), ended, true));
        sums
    }
}

impl SiteSums {
    fn count(&mut self, account: &Account) {
        let SiteSums { counts, totals, answers, .. } = self;
        counts.requests += 1;
        counts.hits += u64::from(account.is_hit());
        counts.errors += u64::from(account.status.is_server_error());
        counts.bytes += account.sent_bytes;
        counts.times.add(account.time_to_head);
        if !account.is_hit() {
            counts.miss_times.add(account.time_to_head);
        }
        let class = usize::from(account.status.as_u16() / 100).clamp(1, totals.statuses.len());
        totals.outcomes[account.outcome() as usize] += 1;
        totals.statuses[class - 1] += 1;
        totals.latency[latency_bucket(account.time_to_head)] += 1;
        totals.latency_micros += account.time_to_head.as_micros() as u64;
        totals.bytes += account.sent_bytes;
        answers.add(answered(account));
    }
}

/// Whether a request belongs into the request log.
pub fn is_recorded(account: &Account) -> bool {
    let is_notable = account.status.as_u16() >= 400
        || account.time_to_head > SLOW
        || account.broken_by == Some(BrokenBy::Origin)
        || account.rules.as_ref().is_some_and(|rules| rules.refusing().is_some());
    is_notable && account.viewer.is_some()
}

/// The same, unless its site keeps no such log.
pub(crate) fn wants_record(account: &Account) -> bool {
    let keeps_none = |it: &Target| it.distribution.request_log_seconds == Some(0);
    is_recorded(account) && !account.target.as_ref().is_some_and(keeps_none)
}

/// Whether the request with this `number` is one in [`SAMPLING`]. Steps of the golden ratio are spread
/// evenly, and follow no period of the traffic.
pub(crate) fn is_drawn(number: u64) -> bool {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15) <= u64::MAX / SAMPLING
}

#[inline]
pub(crate) fn answered(account: &Account) -> Answered<'_> {
    let failed_path = account.path.as_ref().filter(|_| account.status.is_server_error());
    Answered {
        status: account.status.as_u16(),
        path: failed_path.map_or("", |path| path.without_query()),
        by: match account.outcome() {
            Outcome::Local | Outcome::Refused => AnsweredBy::Settings,
            Outcome::Hit | Outcome::Stale => AnsweredBy::Cache,
            Outcome::Failed if account.detail.is_some_and(|it| it.starts_with("Function")) => {
                AnsweredBy::FailedFunction
            }
            Outcome::Revalidated | Outcome::Miss | Outcome::Pass | Outcome::Failed => {
                AnsweredBy::Origin
            }
        },
    }
}

fn site_of<'a>(sites: &'a mut Sites, name: &Option<DistributionName>) -> &'a mut SiteSums {
    let at = sites.binary_search_by(|site| site.name.cmp(name)).unwrap_or_else(|at| {
        sites.insert(at, Box::new(SiteSums { name: name.clone(), ..SiteSums::default() }));
        at
    });
    &mut sites[at]
}

#[cfg(test)]
mod tests {
    use http::{Method, StatusCode};
    use model::{Moment, Tier, Viewer};

    use super::*;

    fn add(sums: &mut Sums, site: &str, status: StatusCode, count: usize) {
        let account = Account {
            viewer: Some(Viewer::at([192, 0, 2, 1].into())),
            distribution: site.parse().ok(),
            status,
            ..Account::open(Moment::START, Tier::Edge, Method::GET)
        };
        (0..count).for_each(|_| sums.add(Box::new(account.clone()), Duration::ZERO, false));
    }

    #[test]
    fn small_sample_stands_for_all_requests() {
        let mut sums = Sums::default();
        let mut weights = 0;
        let mut sampled = 0;
        for _ in 0..100 {
            add(&mut sums, "shop", StatusCode::OK, 1_500);
            let round = sums.take();
            assert_eq!(round.sites[0].totals.requests(), 1_500);
            weights += round.sample.iter().map(|it| it.weight).sum::<u64>();
            sampled += round.sample.len();
        }
        assert!(weights.abs_diff(150_000) < 1_000 && sampled < 11_000, "{weights} {sampled}");
    }

    #[test]
    fn page_load_on_an_idle_node_is_ranked_exactly() {
        let mut sums = Sums::default();
        for _ in 0..5 {
            add(&mut sums, "shop", StatusCode::OK, 300);
            assert_eq!(Vec::from_iter(sums.take().sample.iter().map(|it| it.weight)), [1; 300]);
            (0..10).for_each(|_| drop(sums.take()));
        }
    }

    #[test]
    fn flood_of_errors_is_counted_exactly_and_leaves_room_for_another_site() {
        let mut sums = Sums::default();
        add(&mut sums, "shop", StatusCode::BAD_GATEWAY, 200_000);
        add(&mut sums, "blog", StatusCode::BAD_GATEWAY, SAMPLE_RESERVED + 1);
        let found = sums.sites.iter().map(|it| {
            (
                it.counts.errors as usize,
                it.sampled,
                it.totals.unrecorded as usize,
                it.dropped as usize,
            )
        });
        let lost = 200_000 - 2 * SAMPLE_MAX;
        let shop = (200_000, 2 * SAMPLE_MAX, lost, lost);
        assert_eq!(Vec::from_iter(found), [(SAMPLE_RESERVED + 1, SAMPLE_RESERVED, 1, 1), shop]);
    }
}
