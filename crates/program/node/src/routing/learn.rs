//! Asks edges once a minute how far their viewers are.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use dns_records::Mesh;
use follow::nodes::Nodes;
use futures_util::{StreamExt, stream};
use model::{Network, NodeName, Tier};
use placement::routing::{EdgeId, Row};
use wire::routing::{Distances, GetDistances};

use crate::routing::guide::Guide;

const EVERY: Duration = Duration::from_secs(60);
/// The pause before the first question, when most connections are open.
const FIRST: Duration = Duration::from_secs(5);
/// Edges that are asked at once, and whose answers are taken in together: those of all edges would
/// need more memory than what is learned from them.
const AT_ONCE: usize = 8;
/// After so many questions an edge is asked for everything, which also shows what it has forgotten.
const ALL_AGAIN: u32 = 60;

/// Networks to which an edge is asked the way at once.
const PATHS_MAX: usize = 1_000;

/// What was asked of each edge.
type Asked = HashMap<NodeName, State>;

/// How far the news of an edge are known.
#[derive(Clone, Copy, Default)]
struct State {
    round: u32,
    /// How often it was asked since it was asked for everything.
    times: u32,
    has_paths: bool,
}

/// Learns for as long as the node runs.
pub(crate) async fn keep(guide: Arc<Guide>, nodes: Arc<dyn Nodes>) {
    let mut asked = Asked::new();
    tokio::time::sleep(FIRST).await;
    loop {
        if guide.mesh.is_name_server() {
            learn(&guide, &*nodes, &mut asked).await;
        }
        tokio::time::sleep(EVERY).await;
    }
}

async fn learn(guide: &Guide, nodes: &dyn Nodes, asked: &mut Asked) {
    let peers = guide.mesh.follow.members.peers();
    let edges = peers.into_iter().filter(|peer| peer.alive && peer.tiers.contains(Tier::Edge));
    let edges: Vec<NodeName> = edges.map(|peer| peer.name).collect();
    let before = asked.clone();
    let questions = edges.into_iter().map(|name| {
        let State { round, times, has_paths } = before.get(&name).copied().unwrap_or_default();
        let since = if times >= ALL_AGAIN { 0 } else { round };
        let edge = guide.learned.numbers().of(&name);
        let known = guide.learned.known.load();
        let paths = known.without_path(edge).take(if has_paths { PATHS_MAX } else { 0 }).collect();
        async move {
            let distances = nodes.ask(&name, &GetDistances { since, paths }).await.ok()?;
            Some((name, since, distances))
        }
    });
    let mut groups = pin!(stream::iter(questions).buffer_unordered(AT_ONCE).chunks(AT_ONCE));
    while let Some(told) = groups.next().await {
        take_in(guide, asked, told.into_iter().flatten());
    }
}

/// Adds what edges have told since a round to what is known.
fn take_in(
    guide: &Guide,
    asked: &mut Asked,
    told: impl Iterator<Item = (NodeName, u32, Distances)>,
) {
    let (mut news, mut anew) = (Vec::<(Network, Row)>::new(), Vec::new());
    let mut numbers = guide.learned.numbers();
    for (name, since, Distances { round, networks, edges, has_paths }) in told {
        let edge = numbers.of(&name);
        let is_all = since == 0;
        if is_all {
            anew.push(edge);
        }
        news.extend(networks.into_iter().map(|(at, distance)| (at, Row { edge, distance })));
        for (other, rtt) in edges {
            let other = numbers.of(&other);
            numbers.apart.insert((edge, other), rtt);
        }
        numbers.is_news = true;
        let state = asked.entry(name).or_default();
        *state = State { round, times: if is_all { 0 } else { state.times + 1 }, has_paths };
    }
    let members: Vec<EdgeId> = {
        let state = guide.mesh.state();
        numbers.edges.retain(|name, _| state.member(name).is_some());
        numbers.edges.values().copied().collect()
    };
    numbers.apart.retain(|(one, other), _| members.contains(one) && members.contains(other));
    drop(numbers);
    let known = guide.learned.known.load();
    let is_kept = |edge: EdgeId| members.contains(&edge) && !anew.contains(&edge);
    guide.learned.known.store(Arc::new(known.with(news, is_kept)));
}
