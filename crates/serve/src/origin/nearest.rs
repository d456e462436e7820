//! Finds the region that reaches an origin fastest, for origins with `shield = "auto"`.
//!
//! For each such origin, one shield asks a shield of every region how long a small request takes,
//! and puts the result into the log if it should change. So all nodes use the same region.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use flow::Nearest;
use futures_util::future::{BoxFuture, join_all};
use http::Method;
use model::origin::ShieldChoice;
use model::{CacheKey, Distribution, DistributionName, Moment, NodeName, Origin, Path, Region};
use placement::Shields;

use crate::origin::check::{Place, ask, each_once, is_due};
use crate::origin::exchange::Purpose;
use crate::origin::shields::living;
use crate::world::World;

/// How often this node looks whether anything has to be measured.
const TICK: Duration = Duration::from_secs(2);
/// How often the times of an origin are measured.
const EVERY: Duration = Duration::from_secs(5 * 60);
/// The same, as long as no region has reached it.
const FIRST_EVERY: Duration = Duration::from_secs(10);
/// Requests that one measurement consists of: the fastest counts, which has a connection already.
const REQUESTS: usize = 3;

/// Measures the origins that this node is responsible for, until the future is dropped.
pub fn keep_nearest(world: Arc<World>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut known: BTreeMap<String, Nearest> = BTreeMap::new();
        let mut looked_at = world.host.now();
        loop {
            world.host.sleep(TICK).await;
            let now = world.host.now();
            let due = due(&world, looked_at, now);
            looked_at = now;
            for (distribution, at) in due {
                let origin = &distribution.origins[at];
                let server = origin.server();
                let measured = measure(&world, &distribution, origin).await;
                let present = world.ledger.state().nearest(&server).cloned();
                let nearest = known.entry(server.clone()).or_default();
                if let Some(region) = nearest.review(present.as_ref(), &measured) {
                    world.ledger.place_shields(server, region).await;
                }
            }
            let state = world.ledger.state();
            known.retain(|server, _| state.nearest(server).is_some());
        }
    })
}

/// The origins to measure now.
fn due(world: &World, since: Moment, now: Moment) -> Vec<Place> {
    let (mesh, state) = (world.members.mesh(), world.ledger.state());
    let Some(me) = mesh.view.seat_of(&world.name) else { return Vec::new() };
    each_once(&state, |_, origin| {
        let is_auto = origin.shield == Some(ShieldChoice::Auto);
        let server = is_auto.then(|| origin.server())?;
        let key = CacheKey::of(&[server.as_bytes()]);
        let every = if state.nearest(&server).is_some() { EVERY } else { FIRST_EVERY };
        let is_mine = || living(world, &mesh, Shields::All, &key).next() == Some(me);
        (is_due(&key, every, since, now) && is_mine()).then_some(key)
    })
}

/// The time that a request to `origin` takes from each region that has shields.
async fn measure(
    world: &World,
    distribution: &Arc<Distribution>,
    origin: &Origin,
) -> Vec<(Region, Duration)> {
    let timed = surveyors(world, &origin.server()).into_iter().map(|(region, node)| async move {
        let took = match node == world.name {
            true => time(world, &distribution.name, &origin.id).await,
            false => world.peers.time(&node, &distribution.name, &origin.id).await,
        };
        Some((region, took?))
    });
    join_all(timed).await.into_iter().flatten().collect()
}

/// A living shield of each region.
fn surveyors(world: &World, server: &str) -> Vec<(Region, NodeName)> {
    let mesh = world.members.mesh();
    let key = CacheKey::of(&[server.as_bytes()]);
    let of = |region: &Region| {
        let seat = living(world, &mesh, Shields::Of(region), &key).next()?;
        let member = mesh.view.member(seat);
        (member.region == *region).then(|| (region.clone(), member.name.clone()))
    };
    mesh.view.shield_regions().filter_map(of).collect()
}

/// How long a small request to an origin takes from this node; `None` if there is no response.
pub fn time<'a>(
    world: &'a World,
    distribution: &'a DistributionName,
    id: &'a str,
) -> BoxFuture<'a, Option<Duration>> {
    Box::pin(async move {
        let distribution = world.ledger.state().distribution(distribution)?.clone();
        let origin = distribution.origin_called(id)?;
        let root = Path::parse("/").ok()?;
        let path = origin.health_check.as_ref().map_or(root, |check| check.path.clone());
        let mut fastest = None;
        for _ in 0..REQUESTS {
            let asked = (Method::HEAD, path.clone());
            let took = ask(world, &distribution, origin, asked, Purpose::Time).await?;
            fastest = Some(fastest.map_or(took, |fastest: Duration| fastest.min(took)));
        }
        fastest
    })
}
