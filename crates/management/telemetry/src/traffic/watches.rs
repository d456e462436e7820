//! Requests for those who watch them as they end.

use std::time::Duration;

use ports::Account;
use ports::account::Url;
use wire::traffic::{Ended, ID_MARK, RULES_MARK, Wanted};

/// Concurrent `shoal tail` sessions on one node.
pub(super) const WATCHES_MAX: usize = 16;
/// Requests that wait for one watcher, who asks twice a second.
const WAITING_MAX: usize = 500;
/// A watcher who has not asked for so long is gone.
const GONE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Watches(Vec<Watch>);

struct Watch {
    id: u64,
    wanted: Wanted,
    asked: Duration,
    found: Vec<Ended>,
    missed: u64,
}

impl Watches {
    /// What was found for a watch, which begins if it is new; `None` if there is no room for it.
    pub(super) fn take(
        &mut self,
        id: u64,
        wanted: Wanted,
        now: Duration,
    ) -> Option<(Vec<Ended>, u64)> {
        if let Some(watch) = self.0.iter_mut().find(|watch| watch.id == id) {
            (watch.wanted, watch.asked) = (wanted, now);
            return Some((std::mem::take(&mut watch.found), std::mem::take(&mut watch.missed)));
        }
        (self.0.len() < WATCHES_MAX).then(|| {
            self.0.push(Watch { id, wanted, asked: now, found: Vec::new(), missed: 0 });
            (Vec::new(), 0)
        })
    }

    /// Ends the watches of those who are gone.
    pub(super) fn forget(&mut self, now: Duration) {
        self.0.retain(|watch| now.saturating_sub(watch.asked) < GONE);
    }

    /// Keeps a request for those who want it.
    pub(super) fn show(&mut self, account: &Account, at: Duration) {
        for watch in self.0.iter_mut().filter(|watch| is_wanted(&watch.wanted, account)) {
            match watch.found.len() < WAITING_MAX {
                true => watch.found.push(ended(account, at)),
                false => watch.missed += 1,
            }
        }
    }
}

fn is_wanted(wanted: &Wanted, account: &Account) -> bool {
    let Wanted { status, slower, path } = wanted;
    let is_there = |pattern: &model::behavior::PathPattern| {
        account.path.as_ref().is_some_and(|path| policy::matches(pattern, path.without_query()))
    };
    status.is_none_or(|(low, high)| (low..=high).contains(&account.status.as_u16()))
        && account.took >= *slower
        && path.as_ref().is_none_or(is_there)
}

pub(crate) fn ended(account: &Account, at: Duration) -> Ended {
    let id =
        account.request_id.as_ref().and_then(|id| Some(ID_MARK.to_owned() + id.to_str().ok()?));
    let rules = account.rules.as_ref().map(|rules| RULES_MARK.to_owned() + &rules.names());
    Ended {
        at_ms: at.as_millis() as u64,
        viewer: account.viewer.map_or_else(String::new, |viewer| viewer.to_string()),
        method: account.method.to_string(),
        url: Url(account).to_string(),
        status: account.status.as_u16(),
        bytes: account.sent_bytes,
        took: account.took,
        outcome: account.outcome().as_str().to_owned(),
        detail: account.detail.unwrap_or_default().to_owned()
            + &id.unwrap_or_default()
            + &rules.unwrap_or_default(),
    }
}
