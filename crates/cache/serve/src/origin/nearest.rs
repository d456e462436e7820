//! Times a small request to an origin, by which the leader finds the nearest shields.

use std::time::Duration;

use futures_util::future::BoxFuture;
use model::{DistributionName, Path};

use crate::origin::check;
use crate::world::World;

/// Requests that one measurement consists of: the fastest counts, which has a connection already.
const REQUESTS: usize = 3;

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
            let took = check::time(world, &distribution, origin, path.clone()).await?;
            fastest = Some(fastest.map_or(took, |fastest: Duration| fastest.min(took)));
        }
        fastest
    })
}
