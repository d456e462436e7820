//! Rate limits over the whole mesh.
//!
//! An edge enforces a limit by itself, and reports the requests that it has counted to the owner of
//! their key. The owner adds them up, and tells every edge until when a key is refused. No request
//! waits for that, and nothing is sent again: a lost message can only let more requests pass.

pub(crate) mod budget;
pub(crate) mod comparisons;
mod reports;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flow::rate_limit::{Key, Limit};
use model::{CacheKey, DistributionName, NodeName, Secret, Tier};
use ports::{Account, Mesh};
use wire::limits::{Grant, LimitMessage};

use crate::failure::CacheError;
use crate::miss_limits::{Counting, MissLimits};
use crate::world::World;

/// Handles a message about limits from another node.
pub fn receive_limits(world: &Arc<World>, message: LimitMessage) -> Option<Grant> {
    match message {
        LimitMessage::Counted(due, counted) => reports::add_up(world, due, counted),
        LimitMessage::Refused(due, refused) => reports::refuse(world, due, &refused),
        LimitMessage::Budget(site, claim) => return budget::grant(world, &site, claim),
        LimitMessage::Comparison(site, party, step) => {
            return Some(comparisons::decide(world, &site, party, step));
        }
    }
    None
}

/// The key of `client` for the limit called `name`. Viewers cannot compute it, so they can choose
/// neither its owner nor a collision.
pub fn key(
    secret: &Secret,
    site: &DistributionName,
    (name, limit): (&str, Limit),
    client: &str,
) -> Key {
    let Limit { requests, per } = limit;
    let text = format!("limit {site} {name} {requests} {} {client}", per.as_millis());
    Key { site: secret.mark(site.as_str()) as u32, client: secret.mark(&text) }
}

/// Refuses a request beyond its limit, and otherwise counts it, unless its status is to decide
/// that.
pub fn check(
    world: &Arc<World>,
    counting: Counting,
    account: &mut Account,
) -> Result<(), CacheError> {
    let Counting { index, is_enforced, key, limit, is_by_status } = counting;
    let Err(wait) = admit(world, key, (!is_by_status).then_some(limit)) else { return Ok(()) };
    account.note_refusal(index);
    match is_enforced {
        true => Err(CacheError::RateLimit(wait)),
        false => Ok(()),
    }
}

/// The same for the limits of a request that the cache cannot answer.
pub fn check_miss(
    world: &Arc<World>,
    limits: Option<&Arc<MissLimits>>,
    account: &mut Account,
) -> Result<(), CacheError> {
    let unchecked = limits.filter(|it| !it.are_checked.swap(true, Ordering::Relaxed));
    unchecked.iter().flat_map(|it| &it.limits).try_for_each(|it| check(world, *it, account))
}

/// Counts a request of `key` against `limit`, if one is given; or returns how long it is refused.
pub fn admit(world: &Arc<World>, key: Key, limit: Option<Limit>) -> Result<(), Duration> {
    let (mut counters, now) = (world.limiter.as_edge.of(key), world.host.now());
    if let Some(until) = counters.refused_until(key, now) {
        return Err(until.since(now));
    }
    if let Some(limit) = limit {
        counters.count(key, limit, Duration::ZERO, now);
        drop(counters);
        reports::queue(world, key, limit, now);
    }
    Ok(())
}

/// Counts a request that has been answered.
pub fn count(world: &Arc<World>, key: Key, limit: Limit) {
    let now = world.host.now();
    world.limiter.as_edge.of(key).count(key, limit, Duration::ZERO, now);
    reports::queue(world, key, limit, now);
}

/// The owners of `name` on the ring of shields, then all members.
fn owners<'a>(world: &World, mesh: &'a Mesh, name: &[u8]) -> impl Iterator<Item = &'a NodeName> {
    let seats = mesh.view.owners(Tier::Shield, &world.region, &CacheKey::of(&[name]));
    let owners = seats.into_iter().map(|seat| mesh.view.member(seat));
    owners.chain(mesh.view.members()).map(|member| &member.name)
}

/// The first of them that lives.
fn owner<'a>(world: &World, mesh: &'a Mesh, name: &[u8]) -> Option<&'a NodeName> {
    owners(world, mesh, name).find(|name| mesh.lives(name))
}
