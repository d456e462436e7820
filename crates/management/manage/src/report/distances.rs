//! Advice about long distances: to the members of a pool, and from edges to their next tier.

use std::collections::BTreeMap;
use std::time::Duration;

use advice::Switch;
use follow::{Peer, join_all};
use model::{Distribution, NodeName, Origin, Region, Tier};
use wire::origins::{Endpoint, GetOriginRtt};
use wire::report::Section;

use crate::report::advice::of_switch;
use crate::session::Session;
use crate::view::Advised;

/// By how much the RTTs to two members must differ.
const FARTHER: Duration = Duration::from_millis(40);
/// The sites, and the members of each, that are measured for one report.
const MEASURED_MAX: usize = 8;
/// The requests that an edge must have had.
const REQUESTS_MIN: u64 = 100;

/// The live edges of each region.
type Edges = BTreeMap<Region, Vec<NodeName>>;

impl Session {
    /// Nothing in a mesh with one region.
    pub(super) async fn advise_distances(&self) -> Vec<Advised> {
        let mut peers = self.members.peers();
        peers.retain(|it| it.alive);
        if peers.iter().all(|it| it.region == self.me.region) {
            return Vec::new();
        }
        let mut edges = Edges::new();
        for peer in peers.iter().filter(|it| it.tiers.contains(Tier::Edge)) {
            edges.entry(peer.region.clone()).or_default().push(peer.name.clone());
        }
        let state = self.state();
        let sites = state.distributions().filter(|it| it.prefer.is_none() && members(it).len() > 1);
        let sites = Vec::from_iter(sites.take(MEASURED_MAX));
        let nearest =
            join_all(sites.into_iter().map(|site| self.advise_nearest(site, &edges))).await;
        nearest.into_iter().flatten().chain(self.advise_regionals(&peers, &edges).await).collect()
    }

    async fn advise_nearest(&self, site: &Distribution, edges: &Edges) -> Option<Advised> {
        let queries = Vec::from_iter(members(site).into_iter().map(Endpoint::of).map(GetOriginRtt));
        let mut spreads = Vec::new();
        for (region, nodes) in edges {
            let rtts = join_all(queries.iter().map(|query| self.nodes.ask(&nodes[0], query))).await;
            let rtts = rtts.into_iter().flatten().flatten();
            spreads
                .extend(rtts.clone().min().zip(rtts.max()).map(|(near, far)| (near, far, region)));
        }
        let (near, far, region) = spreads.into_iter().max_by_key(|(near, far, _)| *far - *near)?;
        let switch = Switch::PreferNearest { distribution: site.name.clone() };
        (far - near >= FARTHER).then_some(Advised {
            gain: format!("up to -{} ms", (far - near).as_millis()),
            paths: "all".to_owned(),
            change: "prefer the nearest members of the pool".to_owned(),
            reason: format!(
                "In {region}, one member is {} ms away and another {} ms, and both get requests. \
                 Each object would be fetched once in each member's region.",
                near.as_millis(),
                far.as_millis()
            ),
            ..of_switch(&self.state(), &switch)?
        })
    }

    async fn advise_regionals(&self, peers: &[Peer], edges: &Edges) -> Vec<Advised> {
        let has_parent =
            |region: &Region| peers.iter().any(|it| it.region == *region && it.tiers.may_vote());
        let lone =
            Vec::from_iter(edges.iter().filter(|(it, all)| all.len() > 1 && !has_parent(it)));
        if lone.is_empty() || self.is_scoped() {
            return Vec::new();
        }
        let seen = self.section(Section::Origins, |it| it.origins).await;
        let is_busy = |node: &&NodeName| {
            let origins = seen.get(*node).into_iter().flatten().flatten();
            origins.map(|it| it.requests.viewers).sum::<u64>() >= REQUESTS_MIN
        };
        let busy =
            lone.into_iter().map(|(region, all)| (region, all.iter().filter(is_busy).count()));
        let advice = busy.filter(|(_, count)| *count > 1).map(|(region, count)| Advised {
            gain: "less traffic between regions".to_owned(),
            paths: "all".to_owned(),
            change: format!("add a node with the tier regional in {region}"),
            details: serde_json::json!({ "Regional": { "region": region } }),
            reason: format!(
                "Its {count} edges each fetch the same bodies from another region. A regional would \
                 fetch them once."
            ),
            ..Advised::default()
        });
        advice.collect()
    }
}

/// The members of the pools of `site` that get new viewers.
fn members(site: &Distribution) -> Vec<&Origin> {
    let pools = site.origin_groups.iter().filter(|group| group.is_pool());
    let all = pools.flat_map(|pool| &pool.members).filter_map(|id| site.origin_called(id));
    all.filter(|it| !it.backup && !it.drain).take(MEASURED_MAX).collect()
}
