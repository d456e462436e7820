//! Chooses who gets the candidate in each stage of a rollout. Most viewers keep the current
//! version, since the candidate is compared with it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use model::rollout::Stage;
use model::{NodeName, Region};

/// The stages where edges do not divide the traffic, in percent of the viewers.
const VIEWERS: [u8; 2] = [5, 25];
/// If one edge has more of a site's requests, the others may see only monitors and crawlers.
const EDGE_SHARE_MAX: f64 = 2.0 / 3.0;
/// The share of a site's requests that the edges of a stage may have.
const STAGE_SHARE_MAX: f64 = 0.5;
/// The part of an average edge's requests that they must have, so that the stage ends.
const OF_AVERAGE_MIN: f64 = 0.25;

/// The live edges that do not drain.
pub(super) type Edges = BTreeMap<NodeName, Region>;

/// The recent requests for one site, at each edge that had any.
pub(super) type Requests = BTreeMap<NodeName, u64>;

/// First the edges `named`, or else one; then a quarter, from all regions. If none are named and
/// one edge is not known to be a fair sample of all `sites`, shares of the viewers instead.
pub(super) fn of(
    edges: &Edges,
    sites: &[Requests],
    named: BTreeSet<NodeName>,
) -> Result<Vec<Stage>, String> {
    let count = edges.len();
    if let Some(name) = named.iter().find(|name| !edges.contains_key(*name)) {
        return Err(format!("edges: {name} is no live edge, or it drains: see `shoal status`"));
    } else if !named.is_empty() && named.len() == count {
        return Err("edges: leave out at least one, to compare the candidate with".into());
    }
    let sites: Vec<_> = sites.iter().filter(|site| !site.is_empty()).collect();
    let mut order = in_order(edges, &sites).into_iter();
    let mut chosen = named;
    if chosen.is_empty() {
        let is_fair = |edge: &NodeName| sites.iter().all(|site| is_sample(site, edge, edges));
        let Some(first) = order.next().filter(|edge| !sites.is_empty() && is_fair(edge)) else {
            return Ok(VIEWERS.map(Stage::Viewers).into());
        };
        chosen.insert(first);
    }
    let mut stages = vec![Stage::Edges(chosen.clone())];
    for edge in order {
        let fits = |site: &&Requests| share(site, chosen.iter().chain([&edge])) <= STAGE_SHARE_MAX;
        if chosen.len() < count.div_ceil(4) && sites.iter().all(fits) {
            chosen.insert(edge);
        }
    }
    stages.push(Stage::Edges(chosen));
    stages.dedup();
    Ok(stages)
}

/// Whether `chosen` leaves enough of a site's viewers to both versions, also in its own region:
/// latencies are only compared there.
fn is_sample(site: &Requests, chosen: &NodeName, edges: &Edges) -> bool {
    let share_min = OF_AVERAGE_MIN / edges.len() as f64;
    let neighbours = edges.keys().filter(|edge| *edge != chosen && edges[*edge] == edges[chosen]);
    (share_min..=STAGE_SHARE_MAX).contains(&share(site, [chosen]))
        && share(site, neighbours) >= share_min
        && site.keys().all(|edge| share(site, [edge]) <= EDGE_SHARE_MAX)
}

fn share<'a>(site: &Requests, edges: impl IntoIterator<Item = &'a NodeName>) -> f64 {
    let part: u64 = edges.into_iter().filter_map(|edge| site.get(edge)).sum();
    part as f64 / site.values().sum::<u64>() as f64
}

/// One edge of each region in turn, from the largest region on. Within a region, the one with the
/// median traffic comes first, and idle ones last.
fn in_order(edges: &Edges, sites: &[&Requests]) -> Vec<NodeName> {
    let mut regions = BTreeMap::<_, Vec<_>>::new();
    for (name, region) in edges {
        let requests: u64 = sites.iter().filter_map(|site| site.get(name)).sum();
        regions.entry(region).or_default().push((name.clone(), requests));
    }
    let mut ranked = Vec::new();
    for mut edges in regions.into_values() {
        edges.sort_by_key(|(_, requests)| Reverse(*requests));
        let busy = edges.iter().filter(|(_, requests)| *requests > 0).count();
        edges[..busy].rotate_left(busy / 2);
        let rank = |(turn, (name, requests))| (requests == 0, turn, Reverse(busy), name);
        ranked.extend(edges.into_iter().enumerate().map(rank));
    }
    ranked.sort();
    ranked.into_iter().map(|(.., name)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const BY_VIEWERS: [&str; 2] = ["5 % of the viewers", "25 % of the viewers"];

    /// The stages for the edges e0, e1 and so on, which are dealt out to so many regions.
    fn stages(regions: usize, sites: &[&[u64]], named: &[usize]) -> Vec<String> {
        let name = |index: usize| format!("e{index}").parse::<NodeName>().unwrap();
        let edge = |index: usize| (name(index), format!("r{}", index % regions).parse().unwrap());
        let edges: Edges = (0..sites[0].len()).map(edge).collect();
        let requests = |site: &&[u64]| -> Requests {
            (0..).map(name).zip(site.iter().copied()).filter(|(_, count)| *count > 0).collect()
        };
        let sites: Vec<_> = sites.iter().map(requests).collect();
        let stages = of(&edges, &sites, named.iter().copied().map(name).collect());
        stages.unwrap().iter().map(Stage::to_string).collect()
    }

    #[test]
    fn even_traffic_is_divided_by_edges() {
        assert_eq!(stages(1, &[&[10, 10]], &[]), ["e1"]);
        assert_eq!(stages(1, &[&[50, 20, 30], &[0, 0, 0]], &[]), ["e2"]);
        assert_eq!(stages(3, &[&[10; 9]], &[]), ["e3", "e3, e4, e5"]);
    }

    #[test]
    fn uneven_or_unknown_traffic_is_divided_by_viewers() {
        let sites: [&[u64]; 7] = [
            &[100],
            &[0, 0, 0],
            &[100, 0, 0],
            &[0, 0, 100],
            &[1, 1_000, 1],
            &[15, 70, 15],
            &[1, 1, 1, 500, 500],
        ];
        for site in sites {
            for regions in [1, site.len()] {
                assert_eq!(stages(regions, &[site], &[]), BY_VIEWERS, "{site:?} in {regions}");
            }
        }
    }

    #[test]
    fn edge_without_a_busy_neighbour_is_no_sample() {
        assert_eq!(stages(3, &[&[10, 10, 10]], &[]), BY_VIEWERS);
        assert_eq!(stages(3, &[&[10, 10, 10, 0, 0, 0]], &[]), BY_VIEWERS);
    }

    #[test]
    fn small_site_on_one_edge_is_not_hidden_by_a_large_one() {
        assert_eq!(stages(1, &[&[900, 900, 900], &[9, 0, 0]], &[]), BY_VIEWERS);
    }

    #[test]
    fn second_stage_leaves_out_the_edge_with_most_viewers() {
        assert_eq!(stages(5, &[&[10, 60, 10, 10, 10]], &[0]), ["e0", "e0, e2"]);
        assert_eq!(stages(5, &[&[100, 0, 0, 0, 1]], &[4]), ["e4", "e1, e4"]);
    }

    #[test]
    fn named_edges_come_first_whatever_their_traffic() {
        assert_eq!(stages(1, &[&[100, 0, 0, 0, 0]], &[0]), ["e0"]);
        assert_eq!(stages(1, &[&[0; 5]], &[0]), ["e0", "e0, e1"]);
    }
}
