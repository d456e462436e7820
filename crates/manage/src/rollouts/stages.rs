//! Chooses the edges for each stage of a rollout. Some edges always keep the current version, since
//! the candidate is compared with them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use model::rollout::Stage;
use model::{Member, NodeName};

/// The stages of a mesh with one edge, in percent of the viewers.
const VIEWERS: [u8; 2] = [5, 25];

/// A live edge that does not drain.
pub(super) struct Edge<'a> {
    pub(super) member: &'a Member,
    /// Those for the changed sites lately, or those for all sites if no edge had any.
    pub(super) requests: u64,
}

/// First the edges `first`, or else one; then a quarter, from all regions.
pub(super) fn of(edges: Vec<Edge<'_>>, first: BTreeSet<NodeName>) -> Result<Vec<Stage>, String> {
    let count = edges.len();
    if let Some(name) = first.iter().find(|name| edges.iter().all(|it| it.member.name != **name)) {
        return Err(format!("edges: {name} is no live edge, or it drains: see `shoal status`"));
    } else if count < 2 && first.is_empty() {
        return Ok(VIEWERS.map(Stage::Viewers).into());
    } else if first.len() == count {
        return Err("edges: leave out at least one, to compare the candidate with".into());
    }
    let mut order = in_order(edges).into_iter();
    let mut chosen = if first.is_empty() { order.next().into_iter().collect() } else { first };
    let mut stages = vec![Stage::Edges(chosen.clone())];
    if chosen.len() < count.div_ceil(4) {
        while chosen.len() < count.div_ceil(4) {
            chosen.extend(order.next());
        }
        stages.push(Stage::Edges(chosen));
    }
    Ok(stages)
}

/// One edge of each region in turn, from the largest region on. Within a region, the one with the
/// median traffic comes first, and idle ones last.
fn in_order(edges: Vec<Edge<'_>>) -> Vec<NodeName> {
    let mut regions = BTreeMap::<_, Vec<Edge<'_>>>::new();
    edges.into_iter().for_each(|edge| regions.entry(&edge.member.region).or_default().push(edge));
    let mut ranked = Vec::new();
    for mut edges in regions.into_values() {
        edges.sort_by_key(|edge| Reverse(edge.requests));
        let busy = edges.iter().filter(|edge| edge.requests > 0).count();
        edges[..busy].rotate_left(busy / 2);
        let rank = |(turn, edge): (usize, Edge<'_>)| {
            (edge.requests == 0, turn, Reverse(busy), edge.member.name.clone())
        };
        ranked.extend(edges.into_iter().enumerate().map(rank));
    }
    ranked.sort();
    ranked.into_iter().map(|(.., name)| name).collect()
}
