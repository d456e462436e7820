//! Runs the real `dns_records` against a provider in memory, while edges die, leaders change, the
//! provider loses and delays requests, and an operator adds and removes `delegate` and a domain.

mod world;
mod ports;
mod checker;

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::dns::Update;
use dns_records::DnsRecords;
use parking_lot::Mutex;

use crate::dice::Dice;
use crate::executor::{Budget, Clock, Order, Owner};
use crate::host::{Counts, Host, Machine};
use crate::trace::{Keep, Trace};
use checker::Checker;
use ports::Node;
use world::World;

const EPISODES: usize = 16;
const EPISODE_SECONDS: std::ops::RangeInclusive<usize> = 2..=130;
/// Time for the longest pause after failures, and for a delegation to end and to begin again.
const REST_SECONDS: usize = 240;

/// What is wrong on purpose. Each breaks another promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsMutant {
    /// A write deletes the records first, and adds the new ones later.
    SplitWrites,
    /// Dead edges look healthy.
    BlindProbes,
    /// The leader takes the TTL for one second.
    ShortTtl,
    /// Domains get addresses while an edge is dead.
    AliasFollowsHealth,
    /// The operator's agreement is lost.
    LostAgreement,
}

/// Simulates one seed.
///
/// # Errors
/// With the first promise that is broken.
pub fn keep_records(seed: u64, mutant: Option<RecordsMutant>) -> Result<(), String> {
    let clock = Clock::new(Arc::new(Trace::new(Keep::Hash)));
    let world = Arc::new(World::new(clock.clone(), Dice::new(seed), mutant));
    let outcome = Arc::new(Mutex::new(Err("the run has not ended".to_owned())));
    let result = outcome.clone();
    let main = async move { *result.lock() = run(world).await };
    let budget = Budget { steps: 50_000_000, time: Duration::from_secs(86_400) };
    clock.run(main, Order::Fifo, budget).map_err(|it| format!("{it:?}"))?;
    outcome.lock().clone()
}

async fn run(world: Arc<World>) -> Result<(), String> {
    let mut rng = world.lock().rng.fork();
    let mut checker = Checker::default();
    let mut leader = elect(&world);
    for episode in 0..=EPISODES {
        let is_rest = episode == EPISODES;
        match rng.below(7) {
            _ if is_rest => world.heal(),
            0 | 1 => world.toggle_edge(),
            2 => leader = elect(&world),
            3 | 4 => world.toggle_delegate(),
            5 => world.toggle_domain(),
            _ => world.make_flaky(rng.millis(5_000..=40_000)),
        }
        for _ in 0..if is_rest { REST_SECONDS } else { rng.within(EPISODE_SECONDS) } {
            world.clock.sleep(Duration::from_secs(1)).await;
            let proposed = leader.delegation().map(|it| it.proposed).unwrap_or_default();
            if !proposed.is_empty() && world.mutant != Some(RecordsMutant::LostAgreement) {
                drop(world.lock().apply(Command::DnsUpdate(Update::Agree(proposed))));
            }
            let now = world.clock.now();
            checker.observe(now, &world.lock()).map_err(|it| format!("at {now:?}: {it}"))?;
        }
    }
    checker::at_rest(&world.lock())
}

/// Starts a new leader. The last one goes on running, and learns that it no longer leads.
fn elect(world: &Arc<World>) -> Arc<DnsRecords> {
    let term = world.next_term();
    let machine = Machine { rate: 1.0, up_for: Duration::from_secs(term), counts: Counts::Always };
    let rng = Arc::new(Mutex::new(world.lock().rng.fork()));
    let host = Arc::new(Host::boot(world.clock.clone(), Owner::WORLD, machine, rng));
    let node = Arc::new(Node { world: world.clone(), term });
    let records =
        Arc::new(DnsRecords::new(dns_records::Ports { host, mesh: node.clone(), nodes: node }));
    world.clock.spawn(Owner::WORLD, records.clone().keep());
    records
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_follow_the_edges_and_never_leave_a_domain_without_an_answer() {
        for seed in 1..=6 {
            assert_eq!(keep_records(seed, None), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn each_checker_catches_its_mutant() {
        use RecordsMutant::*;
        for (mutant, words) in [
            (SplitWrites, "has no record"),
            (BlindProbes, "still has the dead"),
            (ShortTtl, "is not delegated"),
            (AliasFollowsHealth, "is no CNAME any more"),
            (LostAgreement, "at rest"),
        ] {
            let is_caught =
                |seed| keep_records(seed, Some(mutant)).is_err_and(|it| it.contains(words));
            assert!((1..=20).any(is_caught), "{mutant:?}");
        }
    }
}
