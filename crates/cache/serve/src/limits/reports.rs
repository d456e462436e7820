//! The messages of rate limits: counted requests to the owners of their keys, and refused keys to
//! all edges. A task that sends them only exists while there are any.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use flow::rate_limit::{Key, Limit};
use futures_util::FutureExt;
use model::limits::rules::{
    RATE_LIMIT_PERIOD_MAX, RATE_LIMIT_REQUESTS_MAX, RATE_REFUSAL_DELAY, RATE_REPORT_DELAY,
    RATE_REPORT_ITEMS_MAX,
};
use model::{Member, Moment, NodeName, Tier};
use ports::Mesh;
use wire::limits::{Counted, Due, LimitMessage, Refused};

use crate::world::World;

/// How long a message is assumed to take until that is measured. A time that is too long ends a
/// refusal early; one that is too short would refuse a client below its limit.
const DELAY_UNKNOWN: Duration = Duration::from_millis(200);
/// How late a message can be before its sender gives up. More than that is a wrong clock.
const LATE_MAX: Duration = Duration::from_millis(1_500);

/// Has a counted request reported.
pub(super) fn queue(world: &Arc<World>, key: Key, limit: Limit, at: Moment) {
    let mut counted = world.limiter.counted.lock();
    if counted.is_empty() {
        later(world, RATE_REPORT_DELAY, send_counted);
    }
    if counted.len() < RATE_REPORT_ITEMS_MAX {
        counted.push((key, limit, at));
    }
}

/// As the owner, counts what an edge has reported.
pub(super) fn add_up(world: &Arc<World>, due: Due, reported: Vec<Counted>) {
    let (now, late) = (world.host.now(), lateness(world, due));
    for Counted { key: (site, client), limit: (requests, per_ms), ages_ms } in reported {
        let (key, requests) = (Key { site, client }, requests.clamp(1, RATE_LIMIT_REQUESTS_MAX));
        let limit = Limit { requests, per: duration(per_ms) };
        let mut counters = world.limiter.as_owner.of(key);
        let untils =
            ages_ms.into_iter().map(|age| counters.count(key, limit, duration(age) + late, now));
        let Some(until) = untils.max().flatten() else { continue };
        drop(counters);
        let mut refused = world.limiter.refused.lock();
        if refused.is_empty() {
            later(world, RATE_REFUSAL_DELAY, send_refused);
        }
        if refused.len() < RATE_REPORT_ITEMS_MAX {
            refused.insert(key, until);
        }
    }
}

/// As an edge, refuses what an owner says.
pub(super) fn refuse(world: &World, due: Due, refused: &[Refused]) {
    let (now, late) = (world.host.now(), lateness(world, due));
    for &Refused { key: (site, client), for_ms } in refused {
        let key = Key { site, client };
        world.limiter.as_edge.of(key).refuse(
            key,
            now.plus(duration(for_ms).saturating_sub(late)),
            now,
        );
    }
}

fn send_counted(world: &Arc<World>) {
    let counted = mem::take(&mut *world.limiter.counted.lock());
    let mesh = world.members.mesh();
    if edges(&mesh).nth(1).is_none() {
        return;
    }
    let mut by_key = BTreeMap::<Key, (Limit, Vec<Moment>)>::new();
    for (key, limit, at) in counted {
        by_key.entry(key).or_insert((limit, Vec::new())).1.push(at);
    }
    let (mut by_owner, now) = (BTreeMap::<&NodeName, Vec<Counted>>::new(), world.host.now());
    for (Key { site, client }, (limit, times)) in by_key {
        // One broken response makes an edge doubt a node that all others still report to.
        let name = client.to_le_bytes();
        let first = super::owners(world, &mesh, &name).next();
        let substitute = super::owner(world, &mesh, &name).filter(|live| Some(*live) != first);
        for owner in first.into_iter().chain(substitute) {
            let arrival = now.plus(delay(world, owner));
            let ages_ms = times.iter().map(|at| millis(arrival.since(*at)) + 1).collect();
            let (key, limit) = ((site, client), (limit.requests, millis(limit.per)));
            by_owner.entry(owner).or_default().push(Counted { key, limit, ages_ms });
        }
    }
    for (owner, counted) in by_owner {
        match *owner == world.name {
            true => add_up(world, due(world, owner), counted),
            false => send(world, owner, LimitMessage::Counted(due(world, owner), counted)),
        }
    }
}

fn send_refused(world: &Arc<World>) {
    let refused = mem::take(&mut *world.limiter.refused.lock());
    let mesh = world.members.mesh();
    // An edge that this node takes for dead may still serve the client.
    for Member { name, .. } in edges(&mesh) {
        let arrival = world.host.now().plus(delay(world, name));
        let all = refused.iter().map(|(key, until)| Refused {
            key: (key.site, key.client),
            for_ms: millis(until.since(arrival)),
        });
        let all: Vec<_> = all.filter(|refused| refused.for_ms > 0).collect();
        if *name == world.name {
            refuse(world, due(world, name), &all);
        } else if !all.is_empty() {
            send(world, name, LimitMessage::Refused(due(world, name), all));
        }
    }
}

/// Sends `message`, and measures how long that takes.
fn send(world: &Arc<World>, to: &NodeName, message: LimitMessage) {
    let (sent, began) = (world.peers.send_limits(to, message), world.host.now());
    let (own, to) = (world.clone(), to.clone());
    let measure = async move {
        if sent.await.is_some() {
            let mesh = own.members.mesh();
            let mut delays = own.limiter.delays.lock();
            if delays.insert(to, own.host.now().since(began) / 2).is_none() {
                delays.retain(|name, _| mesh.view.seat_of(name).is_some());
            }
        }
    };
    world.host.spawn(measure.boxed());
}

fn later(world: &Arc<World>, delay: Duration, task: fn(&Arc<World>)) {
    let (own, sleep) = (world.clone(), world.host.sleep(delay));
    world.host.spawn(sleep.map(move |()| task(&own)).boxed());
}

fn delay(world: &World, to: &NodeName) -> Duration {
    match *to == world.name {
        true => Duration::ZERO,
        false => world.limiter.delays.lock().get(to).copied().unwrap_or(DELAY_UNKNOWN),
    }
}

fn due(world: &World, to: &NodeName) -> Due {
    Due(world.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default() + delay(world, to))
}

fn lateness(world: &World, Due(expected): Due) -> Duration {
    due(world, &world.name).0.saturating_sub(expected).min(LATE_MAX)
}

fn edges(mesh: &Mesh) -> impl Iterator<Item = &Member> {
    mesh.view.members().iter().filter(|member| member.tiers.contains(Tier::Edge))
}

fn duration(millis: u32) -> Duration {
    Duration::from_millis(millis.into()).min(RATE_LIMIT_PERIOD_MAX)
}

fn millis(time: Duration) -> u32 {
    time.min(RATE_LIMIT_PERIOD_MAX).as_millis() as u32
}
