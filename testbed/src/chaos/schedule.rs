//! A schedule: when each fault begins, how long it lasts, and its targets. It is generated from a
//! seed, so a run can be repeated. Any part of a schedule is a schedule, too, which is used to find
//! the shortest one that fails.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use model::NodeName;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

use crate::disk::{self, Pace};
use crate::fault::{Direction, Fault};
use crate::processes;
use crate::scene::{Backend, Scene};
use crate::tool;
use crate::topology::Setup;

/// The time between the starts of two faults.
const APART_MS: std::ops::Range<u64> = 4_000..12_000;
/// The duration of a fault: sometimes longer than a lease.
const LASTS_MS: std::ops::Range<u64> = 2_000..16_000;
/// The time without faults at the end, to check that the mesh recovers by itself.
const CALM_MS: u64 = 5_000;
/// The time between two damaged logs. A voter needs a quorum to rejoin, which other faults delay,
/// and a mesh that loses most of its logs at once promises nothing.
const DAMAGES_APART_MS: u64 = 120_000;

/// The time for a retirement. Like an operator, it waits for a mesh without faults.
const RETIREMENT_MS: u64 = 15_000;

/// One fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) at_ms: u64,
    pub(crate) last_ms: u64,
    pub(crate) fault: Fault,
    pub(crate) whom: Vec<NodeName>,
}

/// The faults, in the order of their starts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Schedule {
    pub(crate) seed: u64,
    pub(crate) for_ms: u64,
    pub(crate) steps: Vec<Step>,
}

impl Schedule {
    /// Generates a random schedule for `scene`.
    pub(crate) fn draw(scene: &Scene, seed: u64, last: Duration) -> Schedule {
        let mut dice = StdRng::seed_from_u64(seed);
        let for_ms = u64::try_from(last.as_millis()).unwrap_or(u64::MAX);
        let kinds = kinds(scene);
        let (mut steps, mut at_ms) = (Vec::new(), 2_000);
        let mut damage_from_ms = 0;
        while at_ms + CALM_MS < for_ms {
            let last_ms = dice.random_range(LASTS_MS).min(for_ms - CALM_MS - at_ms);
            let Some(kind) = kinds.choose(&mut dice) else { break };
            let (fault, whom) = aim(kind, scene, &mut dice);
            if let Fault::DamageLog { .. } = fault {
                if at_ms < damage_from_ms {
                    continue;
                }
                damage_from_ms = at_ms + DAMAGES_APART_MS;
            }
            let is_retirement = fault == Fault::Retire;
            if is_retirement && steps.iter().any(|it: &Step| it.at_ms + it.last_ms > at_ms) {
                continue;
            }
            steps.push(Step { at_ms, last_ms, fault, whom });
            at_ms += if is_retirement { RETIREMENT_MS } else { 0 };
            at_ms += dice.random_range(APART_MS);
        }
        Schedule { seed, for_ms, steps }
    }

    pub(crate) fn load(path: &Path) -> anyhow::Result<Schedule> {
        let text = text::read(path, crate::topology::FILE_BYTES_MAX)?;
        serde_json::from_str(&text).with_context(|| path.display().to_string())
    }

    pub(crate) fn save(&self, path: &Path) -> anyhow::Result<()> {
        std::fs::write(path, serde_json::to_vec_pretty(self)?)?;
        Ok(())
    }

    /// The same schedule with these steps only, and no longer than they need.
    pub(crate) fn with(&self, steps: Vec<Step>) -> Schedule {
        let ends = steps.iter().map(|step| step.at_ms.saturating_add(step.last_ms));
        let needed = ends.max().unwrap_or(0).saturating_add(CALM_MS);
        Schedule { seed: self.seed, for_ms: self.for_ms.min(needed), steps }
    }
}

/// The kinds of faults that are possible here; common ones are listed more than once.
fn kinds(scene: &Scene) -> Vec<&'static str> {
    let mut kinds = vec![
        "kill",
        "kill",
        "kill-voter",
        "pause",
        "pause-voter",
        "isolate",
        "isolate-one-way",
        "partition",
        "slow",
        "loss",
        "restart",
        "move",
        "move-voters",
        "origin-kill",
        "origin-error",
        "origin-slow",
    ];
    if scene.origins.first().is_some_and(|origin| origin.connectors > 1) {
        kinds.extend(["connector-kill"; 6]);
    }
    if voters(scene).len() > 1 {
        kinds.extend(["retire"; 2]);
    }
    let offered = demanding(scene).into_iter().filter(|(_, lack)| lack.is_none());
    kinds.extend(offered.map(|(kind, _)| kind));
    kinds
}

/// Faults that do not work on every machine and backend, with what is missing here.
fn demanding(scene: &Scene) -> [(&'static str, Option<&'static str>); 5] {
    let clock = match (processes::clock_library(), scene.backend) {
        (None, _) => Some("libfaketime is not installed"),
        // This machine's library may not be compatible with the C library of the image.
        (Some(_), Backend::Docker) => Some("not in containers"),
        (Some(_), Backend::Process | Backend::Netns) => None,
    };
    let full = if tool::is_root() { None } else { Some("not root") };
    let damage = (voters(scene).len() < 3).then_some("fewer than three nodes can vote");
    [
        ("disk-full", full),
        ("hangs", full.or_else(disk::lacks_loop).or_else(crate::folder::lacks_fuse)),
        ("slow-disk", disk::lacks_pace()),
        ("clock", clock),
        ("damage-log", damage),
    ]
}

/// The nodes that can vote.
fn voters(scene: &Scene) -> Vec<NodeName> {
    let places = scene.nodes.iter().filter(|place| place.tiers != "edge");
    places.map(|place| place.name.clone()).collect()
}

/// The faults that are left out of schedules for this scene, with the reasons.
pub(super) fn left_out(scene: &Scene) -> Vec<String> {
    let lacking = demanding(scene).into_iter();
    lacking.filter_map(|(kind, lack)| Some(format!("{kind}: {}", lack?))).collect()
}

fn aim(kind: &str, scene: &Scene, dice: &mut StdRng) -> (Fault, Vec<NodeName>) {
    let any = |dice: &mut StdRng, voter: bool| -> Vec<NodeName> {
        let fits = |place: &&crate::scene::Place| !voter || place.tiers != "edge";
        let places: Vec<_> = scene.nodes.iter().filter(fits).collect();
        places.choose(dice).map(|place| place.name.clone()).into_iter().collect()
    };
    let origin = || scene.origins.first().map(|origin| origin.name.clone()).into_iter().collect();
    match kind {
        "kill" => (Fault::Kill, any(dice, false)),
        "kill-voter" => (Fault::Kill, any(dice, true)),
        "pause" => (Fault::Pause, any(dice, false)),
        "pause-voter" => (Fault::Pause, any(dice, true)),
        "isolate" => (Fault::Isolate { direction: Direction::Both }, any(dice, false)),
        "isolate-one-way" => {
            let direction = if dice.random_bool(0.5) { Direction::In } else { Direction::Out };
            (Fault::Isolate { direction }, any(dice, false))
        }
        "partition" => {
            let regions: Vec<&str> = scene.nodes.iter().map(|place| &*place.region).collect();
            let region = regions.choose(dice).copied().unwrap_or("");
            let nodes = scene.nodes.iter().filter(|place| place.region == region);
            let origins = scene.origins.iter().filter(|origin| origin.region == region);
            let names = nodes.map(|place| place.name.clone());
            (Fault::Partition, names.chain(origins.map(|origin| origin.name.clone())).collect())
        }
        "slow" => (Fault::Slow { delay_ms: dice.random_range(50..400) }, any(dice, false)),
        "loss" => (Fault::Loss { percent: dice.random_range(1.0..15.0) }, any(dice, false)),
        // Origins may be reached via the first node.
        "retire" => (Fault::Retire, voters(scene)[1..].choose(dice).cloned().into_iter().collect()),
        "move" => (Fault::Move, any(dice, false)),
        // These nodes get no new seeds, so they find each other only if one keeps its address.
        "move-voters" if scene.setup == Setup::Tutorial => {
            let stays = any(dice, true);
            (Fault::Move, voters(scene).into_iter().filter(|it| !stays.contains(it)).collect())
        }
        "move-voters" => (Fault::Move, voters(scene)),
        "damage-log" => (Fault::DamageLog { delete: dice.random_bool(0.5) }, any(dice, true)),
        "disk-full" => {
            let voter = dice.random_bool(0.5);
            (Fault::DiskFull, any(dice, voter))
        }
        "hangs" => (Fault::Hangs, any(dice, true)),
        "slow-disk" => {
            let pace = Pace { operations: Some(dice.random_range(5..100)), bytes: None };
            (Fault::SlowDisk { pace }, any(dice, true))
        }
        "clock" => (Fault::Clock { rate: dice.random_range(0.93..1.07) }, any(dice, false)),
        "origin-kill" => (Fault::Kill, origin()),
        "connector-kill" => (Fault::ConnectorKill, origin()),
        "origin-error" => (Fault::OriginError, origin()),
        "origin-slow" => (Fault::OriginSlow { delay_ms: dice.random_range(100..2_000) }, origin()),
        _restart => (Fault::Restart, any(dice, false)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::Topology;

    fn hour_of(topology: &str) -> Vec<Step> {
        let topology = Topology::load(Path::new(topology)).unwrap();
        let scene = Scene::plan(&topology, Backend::Process, Path::new("state"));
        Schedule::draw(&scene, 1, Duration::from_secs(3_600)).steps
    }

    #[test]
    fn nodes_retire_and_are_slow() {
        let steps = hour_of("three-regions");
        for word in ["retire", "slow", "loss"] {
            assert!(steps.iter().any(|step| step.fault.word() == word), "{word}");
        }
    }

    #[test]
    fn logs_are_damaged_one_at_a_time_and_only_beside_a_quorum() {
        let is_damage = |step: &Step| step.fault.word() == "damage-log";
        let damages: Vec<Step> = hour_of("three-regions").into_iter().filter(is_damage).collect();
        assert!(damages.len() > 1 && damages.iter().all(|step| step.whom.len() == 1));
        assert!(damages.windows(2).all(|two| two[1].at_ms - two[0].at_ms >= DAMAGES_APART_MS));
        assert!(!hour_of("one-node").iter().any(is_damage));
    }
}
