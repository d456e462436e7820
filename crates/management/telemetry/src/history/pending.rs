//! What was counted since the last write. All of it is bounded.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use model::{DistributionName, Party};
use ports::account::BrokenBy;
use ports::{Account, Countries};
use wire::history::{DAY, Dimension, RequestRecord, Totals};
use wire::traffic::Ended;

use super::agents;
use super::ranking::Ranking;
use crate::sums::{SAMPLING, SampledRequest, Sums, is_drawn, is_recorded, wants_record};
use crate::traffic::watches;

/// Minutes of sites that wait for a disk: 20 MB.
const MINUTES_MAX: usize = 50_000;
/// The first requests of a site after each write are all ranked, and so are its first errors. Of the
/// others, one in [`SAMPLING`] is.
const UNSAMPLED: u64 = 100;
const VALUES_KEPT: usize = 100;
const VALUE_BYTES_MAX: usize = 120;
const URL_BYTES_MAX: usize = 300;
/// Records between two writes, for one status of one site: those that it gets in any case, those of
/// one viewer, and all. A viewer's first one may exceed that, up to twice as many.
const RECORDS_RESERVED: usize = 10;
const RECORDS_OF_VIEWER_MAX: usize = 300;
const RECORDS_OF_STATUS_MAX: usize = 1_000;
/// The same for all sites, beyond the reserved ones.
const RECORDS_MAX: usize = 10_000;

/// The start of a step, and the site if there is one.
pub(super) type Key = (u64, Option<DistributionName>);
pub(super) type Minutes = HashMap<Key, Totals>;

#[derive(Default)]
pub(super) struct Pending {
    pub(super) minutes: Minutes,
    pub(super) days: HashMap<Key, Day>,
    pub(super) records: Vec<RequestRecord>,
}

/// The part of one site.
#[derive(Default)]
pub(super) struct Day {
    pub(super) rankings: HashMap<Dimension, Ranking>,
    /// Ordinary requests, and those for the request log.
    seen: [u64; 2],
    /// The records of each status, in all and by viewer.
    recorded: HashMap<u16, (usize, BTreeMap<Option<Party>, usize>)>,
}

pub(super) fn add_to(minutes: &mut Minutes, key: Key, totals: Totals) {
    if minutes.len() < MINUTES_MAX || minutes.contains_key(&key) {
        minutes.entry(key).or_default().add(totals);
    }
}

impl Pending {
    pub(super) fn add(&mut self, sums: &Sums, countries: &dyn Countries) {
        if self.minutes.len() >= MINUTES_MAX {
            return;
        }
        for site in sums.sites.iter().filter(|site| site.counts.requests > 0) {
            self.count(site.name.as_ref(), sums.ended, site.totals);
        }
        for run in
            sums.sample.chunk_by(|one, next| one.account.distribution == next.account.distribution)
        {
            self.add_sample(run, sums.ended, countries);
        }
    }

    /// Ranks and records some `requests` of one site.
    fn add_sample(
        &mut self,
        requests: &[SampledRequest],
        now: Duration,
        countries: &dyn Countries,
    ) {
        let mut requests = requests.iter().filter(|it| it.account.viewer.is_some()).peekable();
        let Some(site) = requests.peek().map(|it| it.account.distribution.as_ref()) else { return };
        let day = self.days.entry(key(site, now, DAY)).or_default();
        let mut unrecorded = 0;
        for SampledRequest { account, ended, weight } in requests {
            let is_recorded = is_recorded(account);
            // The sample has all requests for the log, whether they were drawn or not.
            let stands_for_itself = is_recorded || *weight == 1;
            let weight = if stands_for_itself { day.sample(is_recorded) } else { Some(*weight) };
            if let Some(weight @ 1..) = weight {
                day.rank(account, weight, countries);
            }
            if is_recorded && wants_record(account) {
                match day.admit(account, self.records.len()) {
                    true => self.records.push(record(account, *ended)),
                    false => unrecorded += 1,
                }
            }
        }
        if unrecorded > 0 {
            self.count(site, now, Totals { unrecorded, ..Totals::default() });
        }
    }

    pub(super) fn count(&mut self, site: Option<&DistributionName>, now: Duration, totals: Totals) {
        add_to(&mut self.minutes, key(site, now, 60), totals);
    }
}

impl Day {
    /// For how many requests the next one stands, if it is ranked.
    fn sample(&mut self, is_recorded: bool) -> Option<u64> {
        let seen = &mut self.seen[usize::from(is_recorded)];
        *seen += 1;
        if *seen <= UNSAMPLED { Some(1) } else { is_drawn(*seen).then_some(SAMPLING) }
    }

    fn rank(&mut self, account: &Account, weight: u64, countries: &dyn Countries) {
        let country = account.viewer.and_then(|viewer| countries.of(viewer.address()));
        let rules = account.rules.iter().flat_map(|rules| rules.stable_labels());
        let values = [
            (Dimension::Url, Some(url(account))),
            (
                Dimension::Country,
                Some(country.map_or_else(|| "(unknown)".into(), |it| it.to_string())),
            ),
            (Dimension::Referrer, referrer(account)),
            (Dimension::Agent, Some(agents::name(account.user_agent.as_ref()))),
        ];
        for (dimension, value) in
            values.into_iter().chain(rules.map(|it| (Dimension::Rule, Some(it))))
        {
            let Some(value) = value.map(|it| shortened(it, VALUE_BYTES_MAX)) else { continue };
            let counts = [weight, weight * account.sent_bytes];
            self.rankings.entry(dimension).or_default().add(value, counts, VALUES_KEPT);
        }
    }

    /// Whether a request is recorded, if there are `all` records already.
    fn admit(&mut self, account: &Account, all: usize) -> bool {
        let (of_status, by_viewer) = self.recorded.entry(account.status.as_u16()).or_default();
        let viewer = account.viewer.map(|it| Party::of(it.address()));
        let limit = match by_viewer.get(&viewer) {
            _ if all >= RECORDS_MAX => RECORDS_RESERVED,
            None => 2 * RECORDS_OF_STATUS_MAX,
            Some(..RECORDS_OF_VIEWER_MAX) => RECORDS_OF_STATUS_MAX,
            Some(_) => 0,
        };
        if *of_status >= limit {
            return false;
        }
        *of_status += 1;
        *by_viewer.entry(viewer).or_default() += 1;
        true
    }
}

fn key(site: Option<&DistributionName>, time: Duration, seconds: u32) -> Key {
    (time.as_secs() - time.as_secs() % u64::from(seconds), site.cloned())
}

fn record(account: &Account, at: Duration) -> RequestRecord {
    let scheme = account.scheme.map_or("", |scheme| scheme.as_str());
    let is_broken = account.broken_by == Some(BrokenBy::Origin);
    RequestRecord {
        id: account
            .request_id
            .as_ref()
            .and_then(|id| id.to_str().ok())
            .unwrap_or_default()
            .to_owned(),
        site: account.distribution.as_ref().map(ToString::to_string).unwrap_or_default(),
        ended: Ended {
            url: shortened(format!("{scheme}://{}", url(account)), URL_BYTES_MAX),
            method: shortened(account.method.to_string(), 20),
            detail: if is_broken { "broken-body" } else { account.detail.unwrap_or_default() }
                .to_owned(),
            ..watches::ended(account, at)
        },
        rules: account.rules.iter().flat_map(|rules| rules.stable_labels()).collect(),
        agent: agents::name(account.user_agent.as_ref()),
    }
}

/// Host and path, without the query and without parameters such as `;jsessionid=`.
fn url(account: &Account) -> String {
    let path = account.path.as_ref().and_then(|path| path.without_query().split(';').next());
    [account.host.as_ref().map(|host| host.as_str()), path].into_iter().flatten().collect()
}

fn referrer(account: &Account) -> Option<String> {
    let (scheme, authority, _) = model::url::split(account.referer.as_ref()?.to_str().ok()?);
    let host = model::Host::parse(scheme.and(authority.rsplit('@').next())?).ok()?;
    (account.host.as_ref() != Some(&host)).then(|| host.to_string())
}

fn shortened(text: String, bytes_max: usize) -> String {
    if text.len() > bytes_max {
        format!("{}…", &text[..text.floor_char_boundary(bytes_max)])
    } else {
        text
    }
}
