//! The last hour in figures, a day in steps, and requests for those who watch them.
//!
//! All of it is bounded: a million different URLs take no more memory than some hundred, since only
//! the frequent ones are counted exactly.

mod urls;
mod span;
mod timeline;
mod links;
mod refusals;
mod rules;
pub(crate) mod watches;

use std::borrow::Borrow;
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use model::DistributionName;
use model::traffic::{Counts, Rank, Refusals, RuleCounts};
use ports::account::Source;
use ports::{Account, Trace};
use wire::timeline::{Links, Steps};
use wire::traffic::{Ended, Figures, Hop, Wanted};

use links::LinkWindows;
use rules::Rules;
use span::Span;
use timeline::Timeline;
use watches::Watches;

/// Traced requests that are remembered.
const HOPS_MAX: usize = 256;
/// Minutes that are kept.
const MINUTES: u64 = 60;
/// URLs that are looked at in one round, which is a fiftieth of a second.
const URLS_AT_ONCE: usize = 64;
/// One URL in so many is looked at in any case.
const SAMPLED_MAX: usize = 32;
/// Minutes that are counted together once they are past.
const BLOCK: u64 = 5;

/// What one node knows about its viewers' requests.
#[derive(Default)]
pub struct Traffic(Mutex<Inside>);

#[derive(Default)]
struct Inside {
    total: Counts,
    rules: Rules,
    /// Oldest first.
    spans: Vec<Span>,
    timeline: Timeline,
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

    /// The steps of this length, of some distributions or of all.
    pub fn timeline(&self, step_seconds: u32, names: Option<&BTreeSet<DistributionName>>) -> Steps {
        self.lock().timeline.steps(step_seconds, names)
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

    /// Requests of the last minutes that came too fast to be counted.
    pub fn uncounted(&self, minutes: u32) -> u64 {
        self.lock().recent(minutes).map(|span| span.uncounted).sum()
    }

    /// All requests since the node was started.
    pub fn total(&self) -> Counts {
        self.lock().total
    }

    /// The requests that were found for a watch since the last call, and how many there were
    /// besides. `None` if there is no room for another watch.
    pub fn ended(&self, watch: u64, wanted: Wanted, now: Duration) -> Option<(Vec<Ended>, u64)> {
        self.lock().watches.take(watch, wanted, now)
    }

    /// What this node did for the trace with this number, if that was lately.
    pub fn hops(&self, trace: u128) -> Vec<Hop> {
        let inside = self.lock();
        let hops = inside.hops.iter().filter(|(number, _)| *number == trace);
        hops.map(|(_, hop)| hop.clone()).collect()
    }

    /// Counts requests, with the time at which each ended. Of many at once, not every URL is looked
    /// at; those that are weigh more.
    pub(crate) fn add<A: Borrow<Account>>(&self, accounts: &[(A, Duration)]) {
        let mut inside = self.lock();
        let every = (accounts.len() / URLS_AT_ONCE).clamp(1, SAMPLED_MAX);
        let mut weights = (0..every).map(|at| if at == 0 { every as u64 } else { 0 }).cycle();
        // The counts of a distribution and minute are summed up first, since they are long lists.
        let is_alike = |(one, ended): &(A, Duration), (other, later): &(A, Duration)| {
            one.borrow().distribution == other.borrow().distribution
                && ended.as_secs() / 60 == later.as_secs() / 60
        };
        for alike in accounts.chunk_by(is_alike) {
            let mut counts = Counts::default();
            for ((account, ended), weight) in alike.iter().zip(&mut weights) {
                inside.add(account.borrow(), *ended, weight, &mut counts);
            }
            let (first, ended) = &alike[0];
            inside.total.add(&counts);
            inside.span(*ended).add_counts(first.borrow().distribution.as_ref(), &counts);
        }
    }

    /// Notes that so many `requests` came too fast to be counted.
    pub(crate) fn add_uncounted(&self, now: Duration, requests: u64) {
        self.lock().span(now).uncounted += requests;
    }

    /// Notes what the process needed of the machine in the time since the last call.
    pub(crate) fn load(&self, now: Duration, needed: Duration, had: Duration) {
        let mut inside = self.lock();
        inside.span(now).load(needed, had);
        inside.watches.forget(now);
    }

    fn lock(&self) -> MutexGuard<'_, Inside> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inside {
    /// The spans of the last minutes.
    fn recent(&self, minutes: u32) -> impl Iterator<Item = &Span> {
        let next = self.spans.last().map_or(0, |last| last.minute) + 1;
        let first = next.saturating_sub(u64::from(minutes));
        self.spans.iter().filter(move |span| span.last_minute() >= first)
    }

    /// Counts a request, also in `counts`, and its URL with this weight.
    fn add(&mut self, account: &Account, ended: Duration, weight: u64, counts: &mut Counts) {
        let is_fetch = account.source == Source::Origin && !account.collapsed;
        counts.fetches += u64::from(is_fetch);
        if let Some(trace) = account.trace {
            self.hops.truncate(HOPS_MAX - 1);
            self.hops.push_front((trace.id, hop(account, trace)));
        }
        if account.viewer.is_some() {
            counts.requests += 1;
            counts.hits += u64::from(account.is_hit());
            counts.errors += u64::from(account.status.is_server_error());
            counts.bytes += account.sent_bytes;
            counts.times.add(account.time_to_head);
            if !account.is_hit() {
                counts.miss_times.add(account.time_to_head);
            }
            self.watches.show(account, ended);
            self.rules.add(account);
            self.span(ended).add(account, weight);
        }
        self.timeline.add(account, is_fetch, ended.as_secs());
        self.links.add(account, ended.as_secs());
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
