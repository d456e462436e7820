//! Finds out whether viewers reach other edges, and how far these are: asks them at the door that
//! viewers use.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use edge::HEALTH_HOST;
use follow::join_all;
use futures_util::FutureExt;
use futures_util::future::select_ok;
use http::Method;
use http_client::{Call, Error};
use membership::{Gossip, Neighbours};
use model::{Member, NodeName, Tier};
use placement::routing::{Sight, watchers};
use ports::Members;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::routing::measurements::Measurements;

const EVERY: Duration = Duration::from_secs(1);
/// How long an edge may take to answer.
const PATIENCE: Duration = Duration::from_millis(900);

/// Asks edges for as long as the node runs: those that it watches each second, and of the others
/// one after another.
pub(crate) async fn keep(
    measurements: Arc<Measurements>,
    neighbours: Arc<Neighbours>,
    gossip: Arc<Gossip>,
    me: NodeName,
) {
    let mut sights: HashMap<NodeName, Sight> = HashMap::new();
    let (mut ticks, mut turn) = (interval(EVERY), 0_usize);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let edges = edges(&neighbours, &me);
        let other = edges.get(turn % edges.len().max(1)).map(|(name, _)| name.clone());
        turn = turn.wrapping_add(1);
        let heard = gossip.heard();
        let asked = edges.iter().filter(|(name, is_ours)| *is_ours || Some(name) == other.as_ref());
        let asked = asked.filter_map(|(name, is_ours)| {
            let said = &heard.get(name)?.facts;
            let (front, port) = (said.front.as_ref()?, said.http?.port());
            Some((name, *is_ours, front.addresses.clone(), port))
        });
        let asked = asked.map(|(name, is_ours, addresses, port)| async move {
            (name, is_ours, ask(&addresses, port).await)
        });
        for (name, is_ours, answered) in join_all(asked).await {
            if let Some(rtt) = answered {
                measurements.note_edge(name, rtt.as_secs_f32() * 1_000.0);
            }
            if is_ours {
                sights.entry(name.clone()).or_default().note(answered.is_some());
            }
        }
        sights.retain(|name, _| edges.iter().any(|(edge, is_ours)| *is_ours && edge == name));
        let unreached = sights.iter().filter(|(_, sight)| sight.is_unreached());
        let unreached = Sight::marks(model::sort::distinct(unreached.map(|it| it.0)).into_iter());
        measurements.note_edges(unreached, |name| edges.iter().any(|(edge, _)| edge == name));
    }
}

/// The other live edges, and whether this node watches them.
fn edges(neighbours: &Neighbours, me: &NodeName) -> Vec<(NodeName, bool)> {
    let mesh = neighbours.mesh();
    let alive = mesh.view.members().iter().filter(|member| mesh.lives(&member.name));
    let alive: Vec<&Member> = alive.collect();
    let edges = alive.iter().filter(|one| one.tiers.contains(Tier::Edge) && one.name != *me);
    edges
        .map(|edge| {
            let watchers = watchers(edge, alive.iter().copied());
            (edge.name.clone(), watchers.contains(&me))
        })
        .collect()
}

/// Asks an edge at all of its addresses, and returns the round trip time of the first answer.
async fn ask(addresses: &[IpAddr], port: u16) -> Option<Duration> {
    let knocks = addresses.iter().map(|address| knock(SocketAddr::new(*address, port)).boxed());
    let knocks: Vec<_> = knocks.collect();
    if knocks.is_empty() {
        return None;
    }
    let (rtt, _) = timeout(PATIENCE, select_ok(knocks)).await.ok()?.ok()?;
    Some(rtt)
}

async fn knock(address: SocketAddr) -> Result<Duration, Error> {
    let began = Instant::now();
    let stream = http_client::connect(address).await?;
    let rtt = began.elapsed();
    let call = Call { method: Method::HEAD, ..Call::get(HEALTH_HOST, "/") };
    http_client::send_over(async { Ok(stream) }, call, PATIENCE).await.map(|_| rtt)
}
