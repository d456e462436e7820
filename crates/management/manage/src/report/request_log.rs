//! Single requests: as they end, and those that the edges have kept.

use std::collections::BTreeMap;

use model::limits::management::REQUEST_LOG_SECONDS_MAX;
use wire::history::{FindRequests, RECORDS_MAX, RequestRecord, Selection};
use wire::traffic::{GetEnded, GetEndedOfSites};

use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{EndedRequest, RequestFilter, RequestLog, Requests, silent};

impl Session {
    /// The requests that have ended since the last call for `watch`.
    pub async fn requests(&self, mut watch: u64, filter: RequestFilter) -> Result<Requests, Error> {
        let RequestFilter { wanted, distribution, address, rule } = filter;
        let session = self.narrowed(distribution.as_ref())?;
        if self.is_scoped() {
            // Or it could take the requests out of somebody else's watch.
            watch = self.log.state().secret().mark(&format!("watch {} {watch}", self.name()));
        }
        let request = &GetEndedOfSites {
            query: GetEnded { watch, wanted },
            sites: session.token.distributions.clone().unwrap_or_default(),
            is_scoped: self.is_scoped(),
        };
        let mut all = Requests::of(self.nodes.ask_all(request).await);
        all.requests.retain(|request| {
            session.may_see(&request.url)
                && address
                    .is_none_or(|prefix| request.viewer.parse().is_ok_and(|it| prefix.holds(it)))
                && rule.as_ref().is_none_or(|rule| request.rules.contains(rule))
        });
        Ok(Requests { missed: if self.is_scoped() { 0 } else { all.missed }, ..all })
    }

    /// Searches the last `minutes` of all request logs.
    pub async fn request_log(
        &self,
        minutes: Option<u32>,
        id: Option<String>,
        filter: RequestFilter,
    ) -> Result<RequestLog, Error> {
        let RequestFilter { wanted, distribution, address, rule } = filter;
        let minutes = u64::from(minutes.unwrap_or(REQUEST_LOG_SECONDS_MAX / 60));
        check_range("minutes", minutes, (REQUEST_LOG_SECONDS_MAX / 60).into())?;
        let session = self.narrowed(distribution.as_ref())?;
        let since = self.process.date().as_secs().saturating_sub(minutes * 60);
        let selection = Selection { since, sites: session.token.distributions.clone() };
        let labels = rule.as_deref().map(|name| session.stable_labels(name)).unwrap_or_default();
        let rules = labels.values().cloned().chain(rule.clone()).collect();
        let has_rule = |it: &RequestRecord| {
            rule.as_ref().is_none_or(|name| it.rules.contains(labels.get(&it.site).unwrap_or(name)))
        };
        let id = id.as_deref().map(read_id);
        let responses =
            self.nodes.ask_all(&FindRequests { selection, wanted, id, address, rules }).await;
        let mut log = RequestLog { silent: silent(&responses), ..RequestLog::default() };
        for (node, response) in responses {
            let (records, unrecorded) = response.unwrap_or_default();
            log.unrecorded += unrecorded;
            log.requests.extend(records.into_iter().rev().filter(has_rule).map(
                |RequestRecord { id, site, ended, rules, agent }| EndedRequest {
                    id,
                    distribution: site,
                    rules,
                    agent,
                    ..EndedRequest::of(&node, ended)
                },
            ));
        }
        log.requests.sort_by_key(|request| request.at_ms);
        log.truncated = log.requests.len() >= RECORDS_MAX;
        log.requests.drain(..log.requests.len().saturating_sub(RECORDS_MAX));
        Ok(log)
    }

    /// For each site, the label of the rule that is called `name` now, such as `rule-2`.
    fn stable_labels(&self, name: &str) -> BTreeMap<String, String> {
        let state = self.state();
        let labels = state.distributions().filter_map(|site| {
            let (_, rule) = site.rules.iter().enumerate().find(|(at, it)| it.label(*at) == name)?;
            Some((site.name.to_string(), rule.stable_label()))
        });
        labels.collect()
    }
}

/// People paste an id with the words before it. Only one in Base64 has upper case.
fn read_id(given: &str) -> String {
    let id = given.rsplit(':').next().unwrap_or_default().trim();
    if id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        id.to_ascii_lowercase()
    } else {
        id.to_owned()
    }
}
