//! What must hold for the records that the provider's name server gives.

use std::collections::BTreeSet;
use std::time::Duration;

use model::dns::{DnsRecord, RecordType};

use super::world::{APEX, IMAGES, Inner, TTL, WWW, ZONE};

/// From the death of an edge until no record has it.
const FAILOVER: Duration = Duration::from_secs(30);
/// The longest pause after failures of the provider, with a request that arrives late.
const BACK_OFF: Duration = Duration::from_secs(70);

#[derive(Default)]
pub(super) struct Checker {
    /// The domains that have had records.
    written: BTreeSet<&'static str>,
    /// Those that are CNAMEs.
    aliased: BTreeSet<&'static str>,
    /// Until when a resolver may have a CNAME.
    cached_until: Duration,
}

impl Checker {
    pub(super) fn observe(&mut self, now: Duration, world: &Inner) -> Result<(), String> {
        for domain in [APEX, WWW, IMAGES] {
            match served(world, domain) {
                [] if self.written.contains(domain) => {
                    return Err(format!("{domain} has no record"));
                }
                [] => {}
                _ => drop(self.written.insert(domain)),
            }
            let may_change = world.removed_at.is_some_and(|at| now - at < FAILOVER + 2 * BACK_OFF)
                || now < world.flaky_until + BACK_OFF;
            if is_alias(world, domain) {
                self.aliased.insert(domain);
                self.cached_until = now + TTL;
            } else if self.aliased.remove(domain) && !may_change {
                return Err(format!("{domain} is no CNAME any more"));
            }
        }
        let servers = Vec::from_iter(DnsRecord::values(served(world, ZONE)));
        if now < self.cached_until
            && (servers.is_empty() || servers.iter().any(|it| served(world, it).is_empty()))
        {
            return Err(format!("resolvers may have a CNAME, and {ZONE} is not delegated"));
        }
        let is_calm =
            now > world.flaky_until + BACK_OFF + FAILOVER && now > world.restarted_at + FAILOVER;
        let dead = world
            .edges
            .iter()
            .filter(|it| is_calm && it.dead_since.is_some_and(|at| now - at > FAILOVER));
        let kept = [APEX, WWW].into_iter().chain(world.has_images.then_some(IMAGES));
        let kept = Vec::from_iter(kept.chain(servers));
        for edge in dead {
            if let Some(name) =
                kept.iter().find(|it| DnsRecord::addresses(served(world, it)).contains(&edge.ip()))
            {
                return Err(format!("{name} still has the dead {}", edge.member.name));
            }
        }
        Ok(())
    }
}

/// Long after the last change, the zone has what the settings ask for, and nothing else.
pub(super) fn at_rest(world: &Inner) -> Result<(), String> {
    let names = world.served.values().filter(|it| !it.is_empty()).count();
    let domains = 2 + usize::from(!served(world, IMAGES).is_empty());
    let found =
        [is_alias(world, APEX), is_alias(world, WWW), is_alias(world, IMAGES), names > domains];
    let delegates = world.has_delegate;
    let is_right = found == [false, delegates, delegates && world.has_images, delegates]
        && world.state.delegation().is_some() == delegates;
    is_right.then_some(()).ok_or_else(|| format!("at rest, the zone has {:?}", world.served))
}

fn served<'a>(world: &'a Inner, name: &str) -> &'a [DnsRecord] {
    world.served.get(name).map_or(&[], Vec::as_slice)
}

fn is_alias(world: &Inner, domain: &str) -> bool {
    served(world, domain).iter().any(|it| it.kind == RecordType::Cname)
}
