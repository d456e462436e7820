//! What all nodes have seen of origins, and filling caches from them.

use std::collections::BTreeMap;

use model::origin::ORIGIN_ID;
use model::{CacheKey, NodeName, Region, Tier, Url};
use wire::origins::{self, Fallback, GetFallbacks, GetOrigins, GetOverloads, Warm};
use wire::tunnel::GetDetours;

use crate::error::Error;
use crate::session::Session;
use crate::view::{OriginStatus, Origins, Trouble, WarmRequest, Warmed};

impl Session {
    /// The origins of all distributions.
    pub async fn origins(&self) -> Origins {
        let (state, responses) = (self.state(), self.nodes.ask_all(&GetOrigins).await);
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

    /// The origins at which adaptive concurrency holds cache misses back.
    pub(super) async fn overloads(&self) -> Vec<Trouble> {
        let all = self.nodes.ask_all(&GetOverloads).await.into_values().flatten().flatten();
        let mut sums = BTreeMap::<_, (u64, u64)>::new();
        for one in all.filter(|it| self.token.covers(&it.distribution)) {
            let (limit, waiting) = sums.entry((one.distribution, one.origin)).or_default();
            *limit += u64::from(one.limit);
            *waiting += u64::from(one.waiting);
        }
        let lines = sums.into_iter().map(|((site, id), (limit, waiting))| {
            let key = format!("origin-overload/{site}/{id}");
            let id = if id == ORIGIN_ID { String::new() } else { format!("{id} ") };
            let what = format!(
                "the origin {id}of {site} is overloaded: adaptive concurrency limits cache misses \
                 to {limit} at once, and {waiting} wait"
            );
            Trouble::new(key, what).of_site(&site)
        });
        lines.collect()
    }

    /// The nodes that cannot connect to an origin, although others can.
    pub(super) async fn fallbacks(&self) -> Vec<Trouble> {
        let responses = self.nodes.ask_all(&GetFallbacks).await;
        let state = self.state();
        let mut lines = BTreeMap::new();
        for (node, response) in responses {
            for Fallback { endpoint, through } in response.unwrap_or_default() {
                let mut sites =
                    state.distributions().filter(|it| self.token.covers(it.name.as_str()));
                let Some(site) = sites.find(|it| it.origins.iter().any(|it| endpoint.is_of(it)))
                else {
                    continue;
                };
                let line = format!(
                    "node {node} cannot connect to the origin of {} ({}:{}), and goes through \
                     {through}: check the origin's firewall and the node's DNS",
                    site.name, endpoint.domain_name, endpoint.port
                );
                let id = format!("origin-route/{node}/{}:{}", endpoint.domain_name, endpoint.port);
                lines.insert(
                    (endpoint, node.clone()),
                    Trouble::new(id, line).of_site(site.name.as_str()),
                );
            }
        }
        lines.into_values().collect()
    }

    /// The paths between two nodes that are broken, where one needs the other to reach an origin.
    pub(super) async fn detours(&self) -> Vec<Trouble> {
        let responses = self.nodes.ask_all(&GetDetours).await.into_iter();
        let all = responses.flat_map(|(from, detours)| {
            detours.unwrap_or_default().into_iter().map(move |(to, through)| {
                let what = format!(
                    "node {from} cannot reach {to}, and goes through {through} to the origins \
                     behind it: check the network and the firewalls between {from} and {to}"
                );
                Trouble::new(format!("path/{from}/{to}"), what)
            })
        });
        all.filter(|_| !self.is_scoped()).collect()
    }

    /// Has an edge of the region request a URL.
    pub async fn warm(&self, WarmRequest { url, region }: WarmRequest) -> Result<Warmed, Error> {
        let url = Url::parse(&url)?;
        self.require_host(&url.authority.host)?;
        let url = url.to_string();
        let edge = self.edge_for(&url, &region)?;
        let Ok(warmed) = self.nodes.ask(&edge, &Warm(url)).await else {
            let problem = Some(format!("{edge} did not answer"));
            return Ok(Warmed { status: 504, problem, ..Warmed::default() });
        };
        let origins::Warmed { status, bytes, was_cached, problem, try_again } = warmed;
        let problem = Some(problem).filter(|problem| !problem.is_empty());
        Ok(Warmed { status, bytes, was_cached, problem, try_again })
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
