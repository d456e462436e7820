//! Recent requests from viewers, to each peer and to the origins of each distribution.

use std::collections::BTreeMap;

use model::Tier;
use ports::Account;
use ports::account::Source;
use wire::timeline::{End, LinkCounts, Links};

/// Rates are over the last full window and the current one.
const WINDOW_SECONDS: u64 = 15;
/// Links in a window: room for 1,000 distributions and as many peers.
const LINKS_MAX: usize = 2_048;

type Window = BTreeMap<(Tier, End), LinkCounts>;

/// The links of one round.
#[derive(Default)]
pub(crate) struct LinkSums {
    /// Those of viewers by tier, which nearly every request has.
    viewers: [LinkCounts; Tier::ALL.len()],
    others: Window,
}

#[derive(Default)]
pub(crate) struct LinkWindows {
    /// The number of the current window since 1970.
    number: u64,
    previous: Window,
    current: Window,
}

impl LinkSums {
    pub(crate) fn add(&mut self, account: &Account) {
        if account.viewer.is_some() {
            count(&mut self.viewers[account.tier as usize], account);
        }
        let end = match (&account.source, &account.distribution) {
            _ if account.collapsed => return,
            (Source::Peer(name, tier), _) => End::Peer(name.clone(), *tier),
            (Source::Origin, Some(name)) => End::Origin(name.clone()),
            (Source::Origin | Source::Here, _) => return,
        };
        count(self.others.entry((account.tier, end)).or_default(), account);
    }
}

impl LinkWindows {
    /// Merges the `sums` of requests that ended at `now`, in seconds since 1970.
    pub(crate) fn add(&mut self, sums: &LinkSums, now: u64) {
        self.advance(now);
        let viewers = Tier::ALL.into_iter().zip(&sums.viewers);
        for (tier, more) in viewers.filter(|(_, more)| more.requests > 0) {
            add(self.current.entry((tier, End::Viewers)).or_default(), more);
        }
        for (link, more) in &sums.others {
            if self.current.len() < LINKS_MAX || self.current.contains_key(link) {
                add(self.current.entry(link.clone()).or_default(), more);
            }
        }
    }

    pub(crate) fn links(&mut self, now: u64) -> Links {
        self.advance(now);
        let mut all = self.previous.clone();
        for (link, more) in &self.current {
            add(all.entry(link.clone()).or_default(), more);
        }
        Links { seconds: WINDOW_SECONDS + now % WINDOW_SECONDS, links: all.into_iter().collect() }
    }

    fn advance(&mut self, now: u64) {
        let number = now / WINDOW_SECONDS;
        if number > self.number {
            let ended = std::mem::take(&mut self.current);
            self.previous = if number == self.number + 1 { ended } else { Window::new() };
            self.number = number;
        }
    }
}

fn count(counts: &mut LinkCounts, account: &Account) {
    counts.requests += 1;
    counts.errors += u64::from(account.status.is_server_error());
}

fn add(sum: &mut LinkCounts, more: &LinkCounts) {
    sum.requests += more.requests;
    sum.errors += more.errors;
}

#[cfg(test)]
mod tests {
    use http::Method;
    use model::Moment;

    use super::*;

    #[test]
    fn collapsed_requests_are_not_sent_and_idle_links_expire() {
        let peer = "shield-1".parse().unwrap();
        let source = Source::Peer(peer, Tier::Shield);
        let sent = Account { source, ..Account::open(Moment::START, Tier::Regional, Method::GET) };
        let mut windows = LinkWindows::default();
        for (collapsed, now) in [(false, 150), (true, 150), (false, 165)] {
            let mut sums = LinkSums::default();
            sums.add(&Account { collapsed, ..sent.clone() });
            windows.add(&sums, now);
        }
        let mut requests = |now| {
            let Links { seconds, links } = windows.links(now);
            (seconds, links.iter().map(|(_, counts)| counts.requests).sum::<u64>())
        };
        assert_eq!([170, 180, 195].map(&mut requests), [(20, 2), (15, 1), (15, 0)]);
    }
}
