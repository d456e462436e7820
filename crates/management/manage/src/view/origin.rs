//! What all nodes together have seen of origins.

use std::collections::BTreeMap;
use std::time::Duration;

use follow::nodes::Responses;
use model::NodeName;
use model::limits::origins::ORIGINS_WATCHED_MAX;
use model::sort;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::origins::Seen;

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

/// One origin. All numbers count since the nodes started.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OriginStatus {
    /// The site that names it.
    pub distribution: String,
    /// Its id there.
    pub origin: String,
    /// Its server.
    pub server: String,
    /// The id of its pool, if it is in one. The first member has the pool's figures for the tiers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Whether it is drained.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drained: bool,
    /// The shields that ask it: `all`, `off`, or a region. For `auto`, the region that is chosen.
    pub shield: String,
    /// Requests for its content, and how many of them reached it.
    pub requests: OriginRequests,
    /// Requests that all nodes may have in progress, if there is a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests_max: Option<u32>,
    /// Requests in progress.
    pub under_way: u64,
    /// Requests that wait for their turn.
    pub waiting: u64,
    /// The p50 time to first byte of recent responses, in milliseconds, at the slowest node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<f64>,
    /// The p95 time to first byte of recent responses, at the slowest node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_p95_ms: Option<f64>,
    /// The nodes that avoid it at the moment, since it fails.
    pub avoided_by: Vec<AvoidedBy>,
}

/// Requests for the content of an origin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OriginRequests {
    /// Of viewers.
    pub viewers: u64,
    /// Of edges to regional nodes.
    pub regionals: u64,
    /// To shields.
    pub shields: u64,
    /// To the origin itself.
    pub origin: u64,
    /// Of these, how many failed.
    pub failed: u64,
    /// Requests that were refused since `requests_max` was reached.
    pub refused: u64,
    /// The share of viewers' requests that the origin was spared, from 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spared: Option<f64>,
}

/// A node that avoids an origin.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct AvoidedBy {
    /// The node.
    pub node: String,
    /// `open`: it sends no requests for a moment. `half-open`: it sends a few, to find out whether
    /// the origin works again.
    pub state: String,
    /// Why.
    pub reason: String,
}

impl Origins {
    /// Adds up what the nodes have seen of `all` origins. `configured` returns the settings of one,
    /// if it still exists.
    pub(crate) fn of(
        responses: &Responses<Vec<Seen>>,
        all: usize,
        configured: impl Fn(&Seen) -> Option<OriginStatus>,
    ) -> Origins {
        let mut origins = BTreeMap::new();
        for (node, response) in responses {
            for seen in response.iter().flatten() {
                let key = (&seen.distribution, &seen.origin);
                if let Some(status) = origins.entry(key).or_insert_with(|| configured(seen)) {
                    status.add(node, seen);
                }
            }
        }
        let mut origins: Vec<OriginStatus> = origins.into_values().flatten().collect();
        let mut pools = BTreeMap::new();
        for one in origins.iter().filter(|one| one.pool.is_some()) {
            *pools.entry(one.pool_key()).or_default() += one.requests.origin;
        }
        for one in &mut origins {
            one.finish(pools.get(&one.pool_key()).copied().unwrap_or(one.requests.origin));
        }
        // Below the limit, only an origin that was added a moment ago can be missing.
        let unlisted =
            if all > ORIGINS_WATCHED_MAX { all.saturating_sub(origins.len()) } else { 0 };
        Origins { origins, unlisted: unlisted as u64, silent: super::silent(responses) }
    }
}

impl OriginStatus {
    fn add(&mut self, node: &NodeName, seen: &Seen) {
        let requests = &mut self.requests;
        let [viewers, regionals, shields] = seen.asked;
        requests.viewers += viewers;
        requests.regionals += regionals;
        requests.shields += shields;
        requests.origin += seen.sent;
        requests.failed += seen.failed;
        requests.refused += seen.refused;
        self.under_way += u64::from(seen.under_way);
        self.waiting += u64::from(seen.waiting);
        if let Some([half, most]) = seen.latency.map(|both| both.map(millis))
            && self.latency_ms.is_none_or(|known| half > known)
        {
            (self.latency_ms, self.latency_p95_ms) = (Some(half), Some(most));
        }
        if let Some(trouble) = &seen.trouble {
            let state = if trouble.is_half_open { "half-open" } else { "open" }.to_owned();
            let reason = trouble.fault.clone();
            self.avoided_by.push(AvoidedBy { node: node.to_string(), state, reason });
        }
    }

    fn pool_key(&self) -> (String, Option<String>) {
        (self.distribution.clone(), self.pool.clone())
    }

    /// `sent` is the number of requests to it, or to its whole pool.
    fn finish(&mut self, sent: u64) {
        let viewers = self.requests.viewers;
        let reached = sent.min(viewers) as f64 / viewers.max(1) as f64;
        self.requests.spared = (viewers > 0).then_some(1.0 - reached);
        sort::ascending(&mut self.avoided_by);
    }
}

fn millis(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 10_000.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use wire::origins::Trouble;

    use super::*;

    #[test]
    fn the_nodes_together_say_how_much_the_origin_is_spared() {
        let seen = |asked, sent, millis| Seen {
            distribution: "shop".into(),
            origin: "web".into(),
            asked,
            sent,
            under_way: 2,
            latency: Some([Duration::from_millis(millis); 2]),
            ..Seen::default()
        };
        let trouble = Trouble { is_half_open: false, fault: "status".into() };
        let shield = Seen { trouble: Some(trouble), ..seen([0, 0, 40], 10, 80) };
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
        let seen = |origin: &str, viewers, sent| Seen {
            origin: origin.into(),
            asked: [viewers, 0, 0],
            sent,
            ..Seen::default()
        };
        let reports = [("e1".parse().unwrap(), Ok(vec![seen("a", 40, 10), seen("b", 0, 20)]))];
        let member = OriginStatus { pool: Some("pool".into()), ..OriginStatus::default() };
        let all = Origins::of(&reports.into(), 2, |_| Some(member.clone()));
        assert_eq!(all.origins[0].requests.spared, Some(0.25));
    }
}
