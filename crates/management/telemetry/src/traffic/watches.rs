//! Requests for those who watch them as they end.

use std::time::Duration;

use model::DistributionName;
use ports::Account;
use ports::account::Url;
use wire::traffic::{Ended, GetEndedOfSites, ID_MARK, RULES_MARK, Wanted};

/// Concurrent `shoal tail` sessions on one node, with tokens for the whole mesh.
pub(super) const WATCHES_MAX: usize = 16;
/// Those with tokens for some sites: for each site, and in all.
pub(super) const SITE_WATCHES_MAX: usize = 4;
const SCOPED_WATCHES_MAX: usize = 64;
/// Requests that wait for one watcher, who asks twice a second.
const WAITING_MAX: usize = 500;
/// A watcher who has not asked for so long is gone.
const GONE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Watches(Vec<Watch>);

struct Watch {
    request: GetEndedOfSites,
    asked: Duration,
    found: Vec<Ended>,
    missed: u64,
}

impl Watches {
    /// What was found for a watch, which begins if it is new; `None` if there is no room for it.
    pub(super) fn take(
        &mut self,
        request: GetEndedOfSites,
        now: Duration,
    ) -> Option<(Vec<Ended>, u64)> {
        let is_same = |it: &&mut Watch| {
            it.request.query.watch == request.query.watch && it.request.sites == request.sites
        };
        if let Some(watch) = self.0.iter_mut().find(is_same) {
            watch.request = request;
            watch.asked = now;
            return Some((std::mem::take(&mut watch.found), std::mem::take(&mut watch.missed)));
        }
        self.has_room(&request).then(|| {
            self.0.push(Watch { request, asked: now, found: Vec::new(), missed: 0 });
            (Vec::new(), 0)
        })
    }

    fn has_room(&self, new: &GetEndedOfSites) -> bool {
        let alike = self.0.iter().map(|it| &it.request).filter(|it| it.is_scoped == new.is_scoped);
        let of_its_sites = alike.clone().filter(|it| !it.sites.is_disjoint(&new.sites));
        match new.is_scoped {
            true => alike.count() < SCOPED_WATCHES_MAX && of_its_sites.count() < SITE_WATCHES_MAX,
            false => alike.count() < WATCHES_MAX,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Ends the watches of those who are gone.
    pub(super) fn forget(&mut self, now: Duration) {
        self.0.retain(|watch| now.saturating_sub(watch.asked) < GONE);
    }

    /// Tells those who watch `site` that so many of its `requests` were not looked at.
    pub(super) fn note_missed(&mut self, site: Option<&DistributionName>, requests: u64) {
        for watch in self.0.iter_mut().filter(|watch| has_site(&watch.request, site)) {
            watch.missed += requests;
        }
    }

    /// Keeps a request for those who want it.
    pub(super) fn show(&mut self, account: &Account, at: Duration) {
        for watch in self.0.iter_mut().filter(|watch| is_wanted(&watch.request, account)) {
            match watch.found.len() < WAITING_MAX {
                true => watch.found.push(ended(account, at)),
                false => watch.missed += 1,
            }
        }
    }
}

fn has_site(request: &GetEndedOfSites, site: Option<&DistributionName>) -> bool {
    request.sites.is_empty() || site.is_some_and(|it| request.sites.contains(it))
}

fn is_wanted(request: &GetEndedOfSites, account: &Account) -> bool {
    let Wanted { status, slower, path } = &request.query.wanted;
    let is_there = |pattern: &model::behavior::PathPattern| {
        account.path.as_ref().is_some_and(|path| policy::matches(pattern, path.without_query()))
    };
    status.is_none_or(|(low, high)| (low..=high).contains(&account.status.as_u16()))
        && has_site(request, account.distribution.as_ref())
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
