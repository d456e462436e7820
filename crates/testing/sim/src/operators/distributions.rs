//! The distributions of a run.

use model::{CacheBehavior, Distribution, DistributionName, Host, Logging, Origin, OriginGroup};

use crate::origin::staged;
use crate::scenario::outages::{BACKUP, COVERED, TIMEOUT_SECONDS, requests_max};
use crate::scenario::{COLLAPSE_TIMEOUT, Scenario};

pub(super) fn distributions(scenario: &Scenario) -> impl Iterator<Item = Distribution> {
    let limit = scenario.has_limit().then(|| requests_max(scenario.members.len()));
    let limited = (scenario.profile == crate::Profile::Limits).then(crate::limits::distribution);
    let has_writes = scenario.profile == crate::Profile::Writes;
    let sites = scenario.site.distributions().into_iter().map(move |(name, aliases)| {
        let is_covered = limit.is_some() && name.as_str() == COVERED;
        let mut site = distribution(name, aliases);
        site.origins[0].requests_max = limit;
        site.origins[0].response_timeout_seconds = TIMEOUT_SECONDS;
        if has_writes {
            // A write is only relayed if it would need a new connection with TLS.
            site.origins[0].protocol_policy = model::origin::OriginProtocolPolicy::HttpsOnly;
            site.origins[0].keepalive_timeout_seconds = 1;
        }
        let mut site = if is_covered { covered(site) } else { site };
        let timeout_ms = COLLAPSE_TIMEOUT.as_millis() as u32;
        site.default_cache_behavior.cache_policy.collapse_timeout_ms = timeout_ms;
        site
    });
    let has_rollouts = scenario.profile == crate::Profile::Rollouts;
    sites.chain(limited).chain(has_rollouts.then(|| staged::distribution("origin-0", 0)))
}

/// The site with a second origin, which answers when the first one fails.
fn covered(site: Distribution) -> Distribution {
    let backup = Origin::at("http://backup.example").expect("the URL of an origin");
    let backup = Origin { id: BACKUP.into(), ..backup };
    let group = OriginGroup {
        id: "both".into(),
        members: vec![site.origins[0].id.clone(), backup.id.clone()],
        failover_status_codes: vec![500, 502, 503, 504],
        always_try_primary: false,
        balance: None,
    };
    Distribution {
        origins: site.origins.into_iter().chain([backup]).collect(),
        default_cache_behavior: CacheBehavior::to_origin(&group.id),
        origin_groups: vec![group],
        ..site
    }
}

fn distribution(name: DistributionName, aliases: Vec<Host>) -> Distribution {
    let site = Distribution::of_origin(name, "http://origin.example");
    let (prefix, format) = Default::default();
    let logging = Some(Logging { enabled: true, include_cookies: false, prefix, format });
    Distribution { aliases, logging, ..site.expect("the URL of an origin") }
}
