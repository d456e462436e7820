//! Purges the tags of `purge_tags` rules, once the origin's response has shown that it has carried
//! a write out.
//!
//! An edge purges a tag at once, and then at most once in [`TAG_PURGE_INTERVAL`] for as long as
//! further writes have come.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use futures_util::FutureExt;
use http::header::LOCATION;
use http::{HeaderMap, StatusCode};
use model::limits::INVALIDATION_WAIT;
use model::limits::rules::TAG_PURGE_INTERVAL;
use model::{Authority, Distribution, DistributionName, Effect, Invalidation, Scope, Tag, percent};
use parking_lot::Mutex;
use serve::World;

use crate::Edge;
use crate::request::ViewerRequest;

/// Parts of the URLs of login pages, or of the names of their parameters, without punctuation.
const LOGIN_WORDS: [&str; 9] = [
    "login",
    "signin",
    "oauth",
    "account",
    "next",
    "redirect",
    "return",
    "continue",
    "destination",
];

/// The tags that an edge has purged within the interval, and whether each is due again.
#[derive(Default)]
pub struct TagPurges(Mutex<BTreeMap<SiteTag, bool>>);

type SiteTag = (DistributionName, Tag);

/// The rules with `purge_tags` that a request has met so far.
pub(super) struct RulePurges {
    edge: Arc<Edge>,
    site: Arc<Distribution>,
    indexes: Vec<usize>,
    /// The request's scheme and host, as a URL begins.
    start: String,
    /// Its path and query, as sent and after rewrites.
    targets: [String; 2],
}

impl TagPurges {
    /// Purges the tags that are due without waiting, since the node stops.
    pub fn flush(&self, world: &World) {
        for (tag, is_due) in self.0.lock().iter_mut() {
            if mem::take(is_due) {
                purge(world, tag);
            }
        }
    }
}

impl RulePurges {
    pub(super) fn of(edge: &Arc<Edge>, request: &ViewerRequest) -> Option<RulePurges> {
        let indexes = &request.rule_effects.as_ref()?.purges;
        (!indexes.is_empty()).then(|| RulePurges {
            edge: edge.clone(),
            site: request.resolved.distribution.clone(),
            indexes: indexes.clone(),
            start: format!("{}://{}/", request.scheme.as_str(), request.sent.host),
            targets: [request.sent.target.clone(), request.resolved.requested_url.path.to_string()],
        })
    }

    /// Carries out those whose conditions the origin's response meets.
    pub(super) fn after(self, status: StatusCode, headers: &HeaderMap) {
        let location = headers.get(LOCATION).filter(|_| status.is_redirection());
        if location
            .is_some_and(|it| self.is_sent_on(status, &String::from_utf8_lossy(it.as_bytes())))
        {
            return;
        }
        let rules = self.indexes.iter().map(|index| &self.site.rules[*index]);
        let met = rules.filter(|rule| policy::rules::holds_for_response(rule, status, headers));
        for tag in met.flat_map(|rule| &rule.purge_tags) {
            let tag = (self.site.name.clone(), tag.clone());
            let mut recent = self.edge.tag_purges.0.lock();
            if let Some(is_due) = recent.get_mut(&tag) {
                *is_due = true;
                continue;
            }
            recent.insert(tag.clone(), false);
            drop(recent);
            purge(&self.edge.world, &tag);
            self.edge.world.host.spawn(repeat(self.edge.clone(), tag).boxed());
        }
    }

    /// Whether a redirect only sends the request on: to HTTPS, to another host, or to a login page
    /// that will lead back. Anybody can get such a one, with a query of their choice.
    fn is_sent_on(&self, status: StatusCode, location: &str) -> bool {
        let (scheme, host, to) = model::url::split(location);
        let is_here =
            host.is_empty() || location.starts_with(&self.start) || self.is_origin(scheme, host);
        // After a form, applications often lead back to its own URL.
        let is_result = is_here && matches!(status, StatusCode::FOUND | StatusCode::SEE_OTHER);
        let (_, query) = to.split_once('?').unwrap_or_default();
        let query = percent::decode(query.as_bytes());
        let page = to.rsplit_once('=').unwrap_or_default().0.to_lowercase().replace(['-', '_'], "");
        // A 303 is made for results, which may name their form too.
        let is_login =
            status != StatusCode::SEE_OTHER || LOGIN_WORDS.iter().any(|word| page.contains(word));
        let leads_back =
            |target: &str| is_login && query.ends_with(&percent::decode(target.as_bytes()));
        self.targets.iter().any(|target| match to == target {
            true => !is_result,
            false => leads_back(target) || target.contains('?') && to.ends_with(target),
        })
    }

    /// Whether this is how an origin is asked that gets its own name as `Host`.
    fn is_origin(&self, scheme: Option<&str>, authority: &str) -> bool {
        let Ok(Authority { host, .. }) = Authority::parse(authority) else { return false };
        self.site.origins.iter().any(|origin| {
            origin.domain_name == host.as_str()
                && origin.uses_tls(self.start.starts_with("https")) == (scheme == Some("https"))
        })
    }
}

/// Purges `tag` after each interval in which it has become due, and forgets it after another one.
async fn repeat(edge: Arc<Edge>, tag: SiteTag) {
    loop {
        edge.world.host.sleep(TAG_PURGE_INTERVAL).await;
        let mut recent = edge.tag_purges.0.lock();
        if !recent.get_mut(&tag).is_some_and(mem::take) {
            recent.remove(&tag);
            return;
        }
        purge(&edge.world, &tag);
    }
}

fn purge(world: &World, (site, tag): &SiteTag) {
    let scopes = vec![Scope::Tag(tag.clone())];
    let purge = Invalidation { distribution: site.clone(), scopes, effect: Effect::Hard };
    drop(world.ledger.change(purge, &[], INVALIDATION_WAIT));
}
