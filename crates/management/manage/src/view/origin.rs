//! What all nodes together have seen of origins.

use std::collections::BTreeMap;

use follow::nodes::Responses;
use model::limits::origins::ORIGINS_WATCHED_MAX;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::origins::OriginStatus;

/// The origins of all sites.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Origins {
    /// Sorted by site.
    pub origins: Vec<OriginStatus>,
    /// How many more there are: nodes keep figures of 1,000 origins.
    #[serde(default)]
    pub unlisted: u64,
    /// Nodes that did not answer: what they have seen is missing.
    pub silent: Vec<String>,
}

impl Origins {
    /// Adds up what the nodes have seen of `all` origins. `configured` returns the settings of one,
    /// if it still exists.
    pub(crate) fn of(
        responses: &Responses<Vec<OriginStatus>>,
        all: usize,
        configured: impl Fn(&OriginStatus) -> Option<OriginStatus>,
    ) -> Origins {
        let mut origins = BTreeMap::new();
        for seen in responses.values().flatten().flatten() {
            let key = (&seen.distribution, &seen.origin);
            if let Some(status) = origins.entry(key).or_insert_with(|| configured(seen)) {
                add(status, seen);
            }
        }
        let mut origins: Vec<OriginStatus> = origins.into_values().flatten().collect();
        let mut pools = BTreeMap::new();
        for one in origins.iter().filter(|one| one.pool.is_some()) {
            *pools.entry(pool_key(one)).or_default() += one.requests.origin;
        }
        for one in &mut origins {
            finish(one, pools.get(&pool_key(one)).copied().unwrap_or(one.requests.origin));
        }
        // Below the limit, only an origin that was added a moment ago can be missing.
        let unlisted =
            if all > ORIGINS_WATCHED_MAX { all.saturating_sub(origins.len()) } else { 0 };
        Origins { origins, unlisted: unlisted as u64, silent: super::silent(responses) }
    }
}

fn add(sum: &mut OriginStatus, seen: &OriginStatus) {
    let requests = &mut sum.requests;
    requests.viewers += seen.requests.viewers;
    requests.regionals += seen.requests.regionals;
    requests.shields += seen.requests.shields;
    requests.origin += seen.requests.origin;
    requests.failed += seen.requests.failed;
    requests.refused += seen.requests.refused;
    sum.under_way += seen.under_way;
    sum.waiting += seen.waiting;
    if seen.latency_ms > sum.latency_ms {
        sum.latency_ms = seen.latency_ms;
        sum.latency_p95_ms = seen.latency_p95_ms;
    }
    sum.failing |= seen.failing;
    sum.avoided_by.extend_from_slice(&seen.avoided_by);
}

fn pool_key(status: &OriginStatus) -> (String, Option<String>) {
    (status.distribution.clone(), status.pool.clone())
}

/// `sent` is the number of requests to the origin, or to its whole pool.
fn finish(status: &mut OriginStatus, sent: u64) {
    let viewers = status.requests.viewers;
    let reached = sent.min(viewers) as f64 / viewers.max(1) as f64;
    status.requests.spared = (viewers > 0).then_some(1.0 - reached);
}

#[cfg(test)]
mod tests {
    use wire::origins::{AvoidedBy, OriginRequests};

    use super::*;

    #[test]
    fn the_nodes_together_say_how_much_the_origin_is_spared() {
        let seen = |[viewers, regionals, shields]: [u64; 3], origin, millis: u8| OriginStatus {
            requests: OriginRequests { viewers, regionals, shields, origin, ..Default::default() },
            under_way: 2,
            latency_ms: Some(millis.into()),
            ..OriginStatus::default()
        };
        let avoided =
            AvoidedBy { node: "s1".into(), state: "open".into(), reason: "status".into() };
        let shield = OriginStatus { avoided_by: vec![avoided], ..seen([0, 0, 40], 10, 80) };
        let reports = [
            ("s1".parse().unwrap(), Ok(vec![shield])),
            ("e2".parse().unwrap(), Err(wire::query::QueryError::Down)),
            ("e1".parse().unwrap(), Ok(vec![seen([1_000, 0, 0], 0, 9)])),
        ];
        let all = Origins::of(&reports.into(), 1, |_| Some(OriginStatus::default()));
        assert_eq!(all.silent, ["e2"]);
        let [one] = &all.origins[..] else { panic!("{all:?}") };
        let OriginRequests { viewers, shields, origin, spared, .. } = one.requests;
        assert_eq!((viewers, shields, origin, spared), (1_000, 40, 10, Some(0.99)));
        assert_eq!((one.under_way, one.latency_ms), (4, Some(80.0)));
        let avoided = &one.avoided_by[0];
        assert_eq!((avoided.node.as_str(), avoided.state.as_str()), ("s1", "open"));
    }

    #[test]
    fn requests_to_any_member_are_not_spared_its_pool() {
        let seen = |id: &str, viewers, origin| OriginStatus {
            origin: id.into(),
            requests: OriginRequests { viewers, origin, ..OriginRequests::default() },
            ..OriginStatus::default()
        };
        let reports = [("e1".parse().unwrap(), Ok(vec![seen("a", 40, 10), seen("b", 0, 20)]))];
        let member = OriginStatus { pool: Some("pool".into()), ..OriginStatus::default() };
        let all = Origins::of(&reports.into(), 2, |_| Some(member.clone()));
        assert_eq!(all.origins[0].requests.spared, Some(0.25));
    }
}
