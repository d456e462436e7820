//! Regions by RTT: which one a new node enters, how far apart they are, and which node is in the
//! wrong one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{Member, NodeName, Region};

/// The RTT up to which a new node enters the region of another. A miss pays it once more, on its
/// way to the regional owner.
pub const NEAR: Duration = Duration::from_millis(20);
/// The RTT above which two nodes should not share a region. Both may be [`NEAR`] to a third.
pub const FAR: Duration = Duration::from_millis(40);
/// Characters of a node's name in that of a region, which must fit into a DNS label.
const STEM_CHARS_MAX: usize = 48;

/// The RTT that one member has measured to another.
#[derive(Clone, Copy, Debug)]
pub struct Distance<'a> {
    /// Both members, in any order.
    pub ends: [&'a Member; 2],
    /// The RTT between them.
    pub rtt: Duration,
}

/// A node that is far from another one of its region.
#[derive(Clone, Debug)]
pub struct Outlier<'a> {
    /// The node that should move.
    pub node: &'a Member,
    /// The node that it is far from.
    pub other: &'a Member,
    /// The RTT between them.
    pub rtt: Duration,
    /// A region near it, or else a new one.
    pub destination: Region,
}

/// The name of a region that `founder` begins: `region-3` for `node-3`. Node names are unique, so
/// two founders do not choose the same one.
pub fn new_name(founder: &NodeName, taken: &BTreeSet<&Region>) -> Region {
    let stem = founder.as_str().strip_prefix("node-").unwrap_or(founder.as_str());
    let stem = stem.get(..STEM_CHARS_MAX).unwrap_or(stem);
    let numbered = (2_u32..).map(|number| format!("region-{stem}-{number}"));
    let names = std::iter::once(format!("region-{stem}")).chain(numbered);
    let free = names.filter_map(|name| name.parse().ok()).find(|name| !taken.contains(name));
    free.expect("fewer names are taken than there are numbers")
}

/// The first of each region, then the second of each, and so on. Within a round the order stays.
pub fn interleave<'a, T>(
    items: impl IntoIterator<Item = T>,
    region: impl Fn(&T) -> &'a Region,
) -> Vec<T> {
    let mut counts = BTreeMap::new();
    let rank = |item| (*counts.entry(region(&item)).and_modify(|n| *n += 1).or_insert(0), item);
    let mut ranked: Vec<(usize, T)> = items.into_iter().map(rank).collect();
    ranked.sort_by_key(|(round, _)| *round);
    ranked.into_iter().map(|(_, item)| item).collect()
}

/// The RTTs of a node in `own`, by their use to [`between`] and [`outliers`], since gossip has no
/// room for all: that to the farthest node of its region, then those to the nearest of each.
pub fn by_relevance<'a>(
    own: &Region,
    mut peers: Vec<(&'a Member, Duration)>,
) -> Vec<(&'a Member, Duration)> {
    peers.sort_by_key(|(_, rtt)| rtt.as_millis());
    let farthest = peers.iter().rposition(|(peer, _)| peer.region == *own);
    let farthest = farthest.map(|at| peers.remove(at));
    farthest.into_iter().chain(interleave(peers, |&(peer, _)| &peer.region)).collect()
}

/// The lowest RTT between the nodes of each two regions.
pub fn between<'a>(distances: &[Distance<'a>]) -> BTreeMap<[&'a Region; 2], Duration> {
    let lowest = lowest_by(distances, |member| &member.region).into_iter();
    lowest.filter(|([one, other], _)| one != other).map(|(pair, it)| (pair, it.rtt)).collect()
}

/// For each of `regions` whose nodes are far apart, the node that should move first.
pub fn outliers<'a>(distances: &[Distance<'a>], regions: &BTreeSet<&Region>) -> Vec<Outlier<'a>> {
    let mut pairs: Vec<_> = lowest_by(distances, |member| &member.name).into_values().collect();
    pairs.sort_by_key(|pair| pair.rtt);
    let is_far = |it: &&Distance<'a>| it.rtt > FAR && it.ends[0].region == it.ends[1].region;
    let widest: BTreeMap<_, _> =
        pairs.iter().filter(is_far).map(|pair| (&pair.ends[0].region, *pair)).collect();
    let outlier = |Distance { mut ends, rtt }: Distance<'a>| {
        // The node with a better place moves, or else that with fewer neighbours, or the newer one.
        ends.sort_by_cached_key(|&node| {
            let (neighbours, nearby) = surroundings(node, &pairs);
            (nearby.is_some(), Reverse(neighbours), node.name.as_str().len(), &node.name)
        });
        let [other, node] = ends;
        let (_, nearby) = surroundings(node, &pairs);
        let destination = nearby.cloned().unwrap_or_else(|| new_name(&node.name, regions));
        Outlier { node, other, rtt, destination }
    };
    widest.into_values().map(outlier).collect()
}

/// How many nodes of its region are near `node`, and the first other region in `pairs` that is.
fn surroundings<'a>(node: &Member, pairs: &[Distance<'a>]) -> (usize, Option<&'a Region>) {
    let has_node = |pair: &&Distance<'a>| pair.ends.iter().any(|end| end.name == node.name);
    let near = pairs.iter().filter(|pair| pair.rtt <= NEAR).filter(has_node);
    let peers = near.flat_map(|pair| pair.ends).filter(|end| end.name != node.name);
    let (own, others): (Vec<_>, Vec<_>) = peers.partition(|peer| peer.region == node.region);
    (own.len(), others.first().map(|&peer| &peer.region))
}

fn lowest_by<'a, K: Ord>(
    distances: &[Distance<'a>],
    key: fn(&'a Member) -> K,
) -> BTreeMap<[K; 2], Distance<'a>> {
    let mut lowest = BTreeMap::new();
    for distance in distances {
        let mut pair = distance.ends.map(key);
        pair.sort();
        let known = lowest.entry(pair).or_insert(*distance);
        if distance.rtt < known.rtt {
            *known = *distance;
        }
    }
    lowest
}

#[cfg(test)]
mod tests {
    use model::{Instance, Tiers};

    use super::*;

    /// `node-1`, `node-2` and so on, each with its region and its place on a line, in ms.
    fn mesh(places: &[(&str, u64)]) -> Vec<(Member, Duration)> {
        let node = |(&(region, place), number): (&(&str, u64), u64)| {
            let member = Member {
                name: format!("node-{number}").parse().unwrap(),
                instance: Instance(number),
                region: region.parse().unwrap(),
                tiers: Tiers::ALL,
                capacity: 100,
                address: ([127, 0, 0, 1], 1).into(),
            };
            (member, Duration::from_millis(place))
        };
        places.iter().zip(1..).map(node).collect()
    }

    fn distances(mesh: &[(Member, Duration)]) -> Vec<Distance<'_>> {
        let pairs = mesh.iter().flat_map(|one| mesh.iter().map(move |other| (one, other)));
        pairs.map(|(a, b)| Distance { ends: [&a.0, &b.0], rtt: a.1.abs_diff(b.1) }).collect()
    }

    #[test]
    fn following_the_advice_ends_with_one_region_for_each_place() {
        for (places, expect) in [
            (&[0, 20, 40][..], "home home home"),
            (&[0, 41], "home region-2"),
            (&[130, 0, 15], "region-1 home home"),
            (&[0, 90, 280], "home region-2 region-3"),
            (&[0, 1, 2, 100, 101], "home home home region-5 region-5"),
        ] {
            let mut mesh = mesh(&places.iter().map(|at| ("home", *at)).collect::<Vec<_>>());
            for _ in places {
                let before = mesh.clone();
                let regions = before.iter().map(|(node, _)| &node.region).collect();
                for Outlier { node, destination, .. } in outliers(&distances(&before), &regions) {
                    mesh.iter_mut().find(|it| it.0 == *node).unwrap().0.region = destination;
                }
            }
            let regions: Vec<_> = mesh.iter().map(|(node, _)| node.region.as_str()).collect();
            assert_eq!(regions.join(" "), expect);
        }
    }

    #[test]
    fn one_slow_measurement_makes_no_outlier() {
        let mesh = mesh(&[("eu", 0), ("eu", 1)]);
        let mut distances = distances(&mesh);
        distances[1].rtt = 10 * FAR;
        assert!(outliers(&distances, &BTreeSet::new()).is_empty());
    }

    #[test]
    fn regions_are_as_far_apart_as_their_nearest_nodes() {
        let mesh = mesh(&[("us", 100), ("eu", 0), ("eu", 10)]);
        let expect = ([&mesh[1].0.region, &mesh[0].0.region], Duration::from_millis(90));
        assert_eq!(between(&distances(&mesh)), [expect].into());
    }

    #[test]
    fn farthest_neighbour_and_each_region_are_published_first() {
        let mesh = mesh(&[("eu", 2), ("eu", 1), ("us", 91), ("us", 90), ("eu", 70), ("ap", 200)]);
        let peers = mesh.iter().map(|(peer, rtt)| (peer, *rtt)).collect();
        let sorted = by_relevance(&mesh[0].0.region, peers);
        let rtts: Vec<_> = sorted.iter().map(|(_, rtt)| rtt.as_millis()).collect();
        assert_eq!(rtts, [70, 1, 90, 200, 2, 91]);
    }

    #[test]
    fn new_region_has_a_free_and_valid_name() {
        let taken = "region-2".parse().unwrap();
        let name = |node: &str| new_name(&node.parse().unwrap(), &[&taken].into()).to_string();
        assert_eq!(["node-3", "node-2", "syd"].map(name), ["region-3", "region-2-2", "region-syd"]);
        assert!(name(&format!("{}a", "a-".repeat(31))).starts_with("region-a-a"));
    }
}
