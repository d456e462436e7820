//! What all nodes have seen of origins, and filling caches from them.

use model::{CacheKey, NodeName, Region, Tier, Url};
use wire::origins::{self, Warm};
use wire::report::Section;

use super::handling::header_lines;
use crate::error::Error;
use crate::session::Session;
use crate::view::{OriginStatus, Origins, WarmRequest, Warmed};

impl Session {
    /// The origins of all distributions.
    pub async fn origins(&self) -> Origins {
        let state = self.state();
        let responses = self.section(Section::Origins, |it| it.origins).await;
        let all = state.distributions().map(|one| one.origins.len()).sum();
        Origins::of(&responses, all, |seen| {
            let distribution = state.distribution(&seen.distribution.parse().ok()?)?;
            let origin = distribution.origin_called(&seen.origin)?;
            let mut pools = distribution.origin_groups.iter().filter(|group| group.is_pool());
            let pool = pools.find(|pool| pool.members.contains(&origin.id));
            Some(OriginStatus {
                pool: pool.map(|pool| pool.id.clone()),
                drained: origin.drain,
                distribution: seen.distribution.clone(),
                origin: seen.origin.clone(),
                server: origin.route(),
                shield: self.process.shields_before(origin),
                requests_max: origin.requests_max,
                ..OriginStatus::default()
            })
        })
    }

    /// Has an edge of the region request a URL.
    pub async fn warm(&self, request: WarmRequest) -> Result<Warmed, Error> {
        let url = Url::parse(&request.url)?;
        self.require_host(&url.authority.host)?;
        let state = self.state();
        let signature_in_path =
            state.distribution_for(&url.authority.host).is_some_and(|it| it.signature_in_path);
        let query = Warm(url.to_string(), header_lines("headers", request.headers)?);
        let edge = self.edge_for(&query.0, &request.region)?;
        let warmed = self.nodes.ask(&edge, &query).await.unwrap_or_else(|error| origins::Warmed {
            status: 504,
            problem: format!("{edge}: {error}"),
            ..Default::default()
        });
        let origins::Warmed { status, bytes, was_cached, problem, try_again, playlist } = warmed;
        let problem = Some(problem).filter(|problem| !problem.is_empty());
        Ok(Warmed { status, bytes, was_cached, problem, try_again, playlist, signature_in_path })
    }

    /// The edge of `region` that requests `url`: always the same one, as long as it lives.
    fn edge_for(&self, url: &str, region: &Region) -> Result<NodeName, Error> {
        let mut edges = self.members.peers();
        edges
            .retain(|peer| peer.alive && peer.region == *region && peer.tiers.contains(Tier::Edge));
        let point = |name: &NodeName| {
            CacheKey::of(&[name.as_str().as_bytes(), url.as_bytes()]).ring_point()
        };
        let edge = edges.into_iter().map(|peer| peer.name).max_by_key(point);
        edge.ok_or_else(|| Error::Invalid(format!("no edge is alive in the region {region}")))
    }
}
