//! The last hour in figures, five minutes in steps, and requests for those who watch them.
//!
//! All of it is bounded: a million different URLs take no more memory than some hundred, since only
//! the frequent ones are counted exactly.

mod urls;
mod span;
mod timeline;
pub(crate) mod watches;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use model::DistributionName;
use model::traffic::{Counts, Rank, Refusals, RuleCounts};
use parking_lot::{Mutex, MutexGuard};
use ports::account::Source;
use ports::{Account, Trace};
use wire::site_errors::{SITES_MAX, SiteErrors};
use wire::timeline::{Links, Steps};
use wire::traffic::{Ended, Figures, GetEndedOfSites, Hop};

use crate::sums::links::LinkWindows;
use crate::sums::rules::Rules;
use crate::sums::{SampledRequest, SiteSums, Sums, answered};
use span::Span;
use timeline::Timeline;
use watches::Watches;

/// Traced requests that are remembered.
const HOPS_MAX: usize = 256;
/// Sites whose counts a diagnosis gets although this node has no error for them.
const BUSIEST_SITES: usize = 32;
/// Minutes that are kept.
const MINUTES: u64 = 60;
/// Minutes that are counted together once they are past.
const BLOCK: u64 = 5;

/// What one node knows about its viewers' requests.
#[derive(Default)]
pub struct Traffic {
    inside: Mutex<Inside>,
    is_watched: AtomicBool,
}

#[derive(Default)]
struct Inside {
    total: Counts,
    rules: Rules,
    /// Oldest first.
    spans: Vec<Span>,
    timeline: Timeline,
    /// Of all sites that have had a request within the window, however many they are.
    errors: BTreeMap<DistributionName, SiteErrors>,
    links: LinkWindows,
    watches: Watches,
    /// The last traced requests, each with the number of its trace.
    hops: VecDeque<(u128, Hop)>,
}

impl Traffic {
    /// The figures of the last minutes. `outages` are for the caller to add.
    pub fn figures(&self, minutes: u32, by: Rank) -> Figures {
        let mut inside = self.lock();
        inside.flush();
        let distributions = span::distributions(inside.recent(minutes));
        let urls = span::heaviest(inside.recent(minutes), by, None);
        let periods = inside.spans.iter().map(Span::period).collect();
        Figures { total: inside.total, periods, distributions, urls, ..Figures::default() }
    }

    /// The heaviest URLs of one distribution in the last minutes.
    pub fn urls(&self, name: &DistributionName, minutes: u32, by: Rank) -> Vec<(String, u64)> {
        let mut inside = self.lock();
        inside.flush();
        span::heaviest(inside.recent(minutes), by, Some(name))
    }

    /// The steps of some distributions, or of all.
    pub fn timeline(&self, names: Option<&BTreeSet<DistributionName>>) -> Steps {
        self.lock().timeline.steps(names)
    }

    /// The recent counts of the sites with errors, of the `wanted` ones, and of the busiest. Other
    /// nodes may have errors for these.
    pub fn site_errors(&self, wanted: &[DistributionName]) -> Vec<(DistributionName, SiteErrors)> {
        let inside = self.lock();
        let is_needed =
            |(name, it): &(&_, &SiteErrors)| !it.paths.is_empty() || wanted.contains(name);
        let (needed, mut others): (Vec<_>, Vec<_>) = inside.errors.iter().partition(is_needed);
        others.sort_by_cached_key(|(_, it)| {
            Reverse(it.steps.iter().map(|it| u64::from(it.requests)).sum::<u64>())
        });
        let all = needed.into_iter().chain(others.into_iter().take(BUSIEST_SITES));
        all.take(SITES_MAX).map(|(name, it)| (name.clone(), it.clone())).collect()
    }

    /// Where requests have lately come from, and gone to.
    pub fn links(&self, now: Duration) -> Links {
        self.lock().links.links(now.as_secs())
    }

    /// What was refused in this minute and the one before.
    pub fn refusals(&self) -> Refusals {
        let inside = self.lock();
        let distributions = span::distributions(inside.recent(2)).into_iter();
        Refusals {
            requests: inside.recent(2).map(|span| span.period().counts.requests).sum(),
            distributions: distributions.map(|(name, counts)| (name, counts.requests)).collect(),
            causes: inside.recent(2).flat_map(|span| span.refusals.counts()).collect(),
        }
    }

    /// The matches of each rule in the last minutes.
    pub fn rules(&self, minutes: u32) -> Vec<RuleCounts> {
        let mut all = Rules::default();
        self.lock().recent(minutes).for_each(|span| all.join(&span.rules));
        all.counts()
    }

    /// The same since the node was started.
    pub fn rules_total(&self) -> Vec<RuleCounts> {
        self.lock().rules.counts()
    }

    /// All requests since the node was started.
    pub fn total(&self) -> Counts {
        self.lock().total
    }

    /// The requests that were found for a watch since the last call, and how many there were
    /// besides. Without sites, it is for all. `None` if there is no room for another watch.
    pub fn ended(&self, query: GetEndedOfSites, now: Duration) -> Option<(Vec<Ended>, u64)> {
        let mut inside = self.lock();
        self.is_watched.store(true, Relaxed);
        inside.watches.take(query, now)
    }

    /// What this node did for the trace with this number, if that was lately.
    pub fn hops(&self, trace: u128) -> Vec<Hop> {
        let inside = self.lock();
        let hops = inside.hops.iter().filter(|(number, _)| *number == trace);
        hops.map(|(_, hop)| hop.clone()).collect()
    }

    /// Whether anybody watches requests as they end.
    pub(crate) fn is_watched(&self) -> bool {
        self.is_watched.load(Relaxed)
    }

    /// Merges the `sums` of one round.
    pub(crate) fn add(&self, sums: &Sums) {
        if sums.sites.is_empty() {
            return;
        }
        let mut inside = self.lock();
        inside.rules.join(&sums.rules);
        inside.links.add(&sums.links, sums.ended.as_secs());
        inside.span(sums.ended).add(sums);
        sums.sites.iter().for_each(|site| inside.add_site(site, sums.ended.as_secs()));
        sums.sample.iter().for_each(|request| inside.add_request(request));
    }

    /// Notes what the process needed of the machine in the time since the last call.
    pub(crate) fn load(&self, now: Duration, needed: Duration, had: Duration) {
        let mut inside = self.lock();
        inside.span(now).load(needed, had);
        inside.watches.forget(now);
        self.is_watched.store(!inside.watches.is_empty(), Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock()
    }
}

impl Inside {
    /// The spans of the last minutes.
    fn recent(&self, minutes: u32) -> impl Iterator<Item = &Span> {
        let next = self.spans.last().map_or(0, |last| last.minute) + 1;
        let first = next.saturating_sub(u64::from(minutes));
        self.spans.iter().filter(move |span| span.last_minute() >= first)
    }

    fn add_site(&mut self, site: &SiteSums, now: u64) {
        self.total.add(&site.counts);
        self.timeline.add(site, now);
        self.watches.note_missed(site.name.as_ref(), site.dropped);
        if let Some(name) = site.name.as_ref().filter(|_| site.counts.requests > 0) {
            self.errors.entry(name.clone()).or_default().add_all(now, site.answers);
        }
    }

    fn add_request(&mut self, SampledRequest { account, ended, weight }: &SampledRequest) {
        if let Some(trace) = account.trace {
            self.hops.truncate(HOPS_MAX - 1);
            self.hops.push_front((trace.id, hop(account, trace)));
        }
        if account.viewer.is_none() {
            return;
        }
        self.watches.show(account, *ended);
        self.span(*ended).urls.add(account, *weight);
        let failing = account.distribution.as_ref().filter(|_| account.status.is_server_error());
        if let Some(errors) = failing.and_then(|name| self.errors.get_mut(name)) {
            errors.add_path(answered(account));
        }
    }

    /// Makes the last minute's URLs complete.
    fn flush(&mut self) {
        self.spans.last_mut().into_iter().for_each(|span| span.urls.flush());
    }

    /// The minute of `time`, or the last one if that has begun already.
    fn span(&mut self, time: Duration) -> &mut Span {
        let minute = time.as_secs() / 60;
        if self.spans.last().is_none_or(|last| last.minute < minute) {
            self.flush();
            self.fold(minute);
            self.timeline.expire(time.as_secs());
            self.errors.values_mut().for_each(|site| site.expire(time.as_secs()));
            self.errors.retain(|_, site| !site.steps.is_empty());
            self.spans.push(Span::new(minute));
        }
        let last = self.spans.len() - 1;
        &mut self.spans[last]
    }

    /// Forgets what is too old at `minute`, and puts past minutes of a block together. The last
    /// block stays as it is, so that five minutes can always be told apart.
    fn fold(&mut self, minute: u64) {
        self.spans.retain(|span| span.last_minute() + MINUTES >= minute);
        let past = (minute / BLOCK).saturating_sub(1) * BLOCK;
        let spans = std::mem::take(&mut self.spans);
        for span in spans {
            match self.spans.last_mut() {
                Some(last) if span.minute < past && last.minute / BLOCK == span.minute / BLOCK => {
                    last.join(span);
                }
                _ => self.spans.push(span),
            }
        }
    }
}

fn hop(account: &Account, trace: Trace) -> Hop {
    let to = match (&account.source, account.collapsed) {
        (Source::Peer(name, _), false) => Some(name.to_string()),
        (Source::Origin, false) => Some("origin".to_owned()),
        (Source::Here, _) | (_, true) => None,
    };
    Hop {
        parent: trace.parent,
        next: to.map(|to| (trace.next, to)),
        tier: account.tier.to_string(),
        status: account.status.as_u16(),
        outcome: account.outcome().as_str().to_owned(),
        head: account.time_to_head,
        took: account.took,
    }
}

#[cfg(test)]
mod tests;
