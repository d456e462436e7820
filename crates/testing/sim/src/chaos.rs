//! Chaos: nodes are killed, paused and restarted, links are cut and slowed down, leaders and whole
//! regions fail. The seed decides all of it.
//!
//! Faults end when the viewers stop. Then everything is repaired, so that the final state can be
//! checked.

mod distance;
mod hand_overs;
mod hangs;
mod holdouts;
mod moves;
mod recovery;
mod replacements;
mod restarts;
mod returns;

use std::ops::RangeInclusive;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use control::lease::wait_for;
use futures_util::future::select;

use crate::dice::Dice;
use crate::executor::Owner;
use crate::network::Way;
use crate::scenario::{Profile, REGIONS};
use crate::setting::Setting;
use crate::stage::{Halt, Process, Stage};
use crate::viewers;

/// Causes faults until the time `until`.
pub(crate) async fn reign(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    let Setting { clock, scenario, .. } = &*stage.setting;
    if scenario.profile == Profile::Moves {
        clock.spawn(Owner::WORLD, moves::reign(stage.clone(), dice.fork(), until));
    }
    let (least, most, strike): (usize, usize, Strike) = match scenario.profile {
        Profile::Calm | Profile::Sites => return,
        Profile::Comeback => {
            cut_off_first_leader(&stage, until).await;
            return come_back(&stage, &mut dice, until).await;
        }
        Profile::Recovery => return recovery::reign(&stage, &mut dice, until).await,
        Profile::Damage | Profile::Addresses => {
            return returns::reign(&stage, &mut dice, until).await;
        }
        Profile::Limits => {
            let until = stage.setting.now() + crate::limits::PARTITIONED;
            return strikes(stage.clone(), dice, until, (2_000..=12_000, partition)).await;
        }
        Profile::Distance => return distance::reign(&stage, &mut dice, until).await,
        Profile::Hangs => return hangs::reign(&stage, &mut dice, until).await,
        Profile::HandOvers => return hand_overs::reign(&stage, &mut dice, until).await,
        Profile::Replacements => return replacements::reign(&stage, &mut dice, until).await,
        Profile::StaleIfError => return holdouts::reign(&stage, &mut dice, until).await,
        Profile::Restarts => return restarts::reign(&stage, &mut dice, until).await,
        Profile::Ordinary
        | Profile::Outages
        | Profile::Moves
        | Profile::Writes
        | Profile::Rollouts
        | Profile::Deploys
        | Profile::Management => (800, 3_000, strike),
        Profile::Orders | Profile::Keys => (2_000, 9_000, strike_edge),
        Profile::Heavy => (100, 900, strike),
        Profile::Correlated => (2_000, 4_000, strike_region),
    };
    let apart = scenario.pace.faults_apart;
    strikes(stage.clone(), dice, until, (least * apart..=most * apart, strike)).await;
}

/// Causes one fault, which is over after the given time at most.
type Strike = fn(&Arc<Stage>, &mut Dice, Duration);

/// Causes faults until the time `until`, with a random pause in milliseconds between them.
async fn strikes(
    stage: Arc<Stage>,
    mut dice: Dice,
    until: Duration,
    (pause, strike): (RangeInclusive<usize>, Strike),
) {
    loop {
        let wait = dice.millis(pause.clone());
        stage.setting.clock.sleep(wait).await;
        let left = until.saturating_sub(stage.setting.now());
        if left.is_zero() {
            return;
        }
        strike(&stage, &mut dice, left);
    }
}

/// A token from before the mesh was formed would have the default lease, and outlast a shorter one.
async fn cut_off_first_leader(stage: &Arc<Stage>, until: Duration) {
    let time = control::Times::default().lease().min(until.saturating_sub(stage.setting.now()));
    isolate(stage, stage.leader().unwrap_or(0), time);
    stage.setting.clock.sleep(time).await;
}

/// Cuts `node` off from all others.
pub(crate) fn isolate(stage: &Arc<Stage>, node: usize, time: Duration) {
    let nodes = stage.setting.scenario.members.len();
    let alone: Vec<bool> = (0..nodes).map(|other| other == node).collect();
    split(stage, &alone, time);
}

/// Repeatedly kills an edge and keeps it dead until purges are fenced without it. Then it starts
/// with the data on its disks, cut off from all other nodes, while viewers send it requests.
async fn come_back(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let lease = stage.setting.scenario.lease();
    let clock = &stage.setting.clock;
    loop {
        let (up, more) = (dice.millis(1_000..=6_000), dice.millis(500..=3_000));
        let (dead, apart) = (wait_for(lease) + more, lease + more);
        if stage.setting.now() + up + dead + apart > until {
            return;
        }
        clock.sleep(up).await;
        let edges = stage.ready(stage.setting.scenario.edges());
        if edges.len() < 2 {
            continue;
        }
        let node = *dice.pick(&edges);
        stage.kill(node);
        clock.sleep(dead).await;
        isolate(stage, node, apart);
        stage.start(node).await;
        let together = stage.setting.now() + apart;
        while stage.setting.now() < together {
            viewers::knock(stage, dice, node);
            let pause = dice.millis(20..=400);
            clock.sleep(pause.min(together.saturating_sub(stage.setting.now()))).await;
        }
    }
}

/// Splits the mesh, for a moment or for longer than connections last.
fn partition(stage: &Arc<Stage>, dice: &mut Dice, left: Duration) {
    let longest = *dice.pick(&[1_500, 30_000]);
    split(stage, &part(stage, dice), dice.millis(100..=longest).min(left));
}

/// The maximum duration of a fault in milliseconds.
fn longest(stage: &Stage) -> usize {
    stage.setting.scenario.pace.fault_ms
}

fn strike(stage: &Arc<Stage>, dice: &mut Dice, left: Duration) {
    let nodes = stage.setting.scenario.members.len();
    match dice.below(12) {
        0..=3 => {
            let node = dice.below(nodes);
            kill(stage, dice, node, left);
        }
        4 | 5 => {
            let node = stage.leader().unwrap_or(0);
            kill(stage, dice, node, left);
        }
        6 => {
            let apart = part(stage, dice);
            let time = dice.millis(500..=longest(stage)).min(left);
            split(stage, &apart, time);
        }
        7 | 8 => {
            let time = dice.millis(200..=longest(stage)).min(left);
            let way = Way { from: dice.below(nodes), to: dice.below(nodes) };
            cut(stage, way, time);
        }
        9 | 10 => {
            let node = dice.below(nodes);
            halt(stage, dice, node, left);
        }
        _ => {
            let time = dice.millis(500..=3_000).min(left);
            let way = Way { from: dice.below(nodes), to: dice.below(nodes) };
            stage.network.slow_down(way, time);
        }
    }
}

/// Cuts an edge off from all others, or pauses it, often for longer than its claims on orders last.
fn strike_edge(stage: &Arc<Stage>, dice: &mut Dice, left: Duration) {
    let edges: Vec<usize> = stage.setting.scenario.edges().collect();
    let (node, time) = (*dice.pick(&edges), dice.millis(5_000..=60_000).min(left));
    match dice.below(3) {
        0 => isolate(stage, node, time),
        1 => {
            let how = if dice.chance(50) { Halt::Stopped } else { Halt::Sleeps };
            stage.halt(node, how, time);
        }
        _ => strike(stage, dice, left),
    }
}

/// Causes the same fault for a whole region, or for some random nodes.
fn strike_region(stage: &Arc<Stage>, dice: &mut Dice, left: Duration) {
    let struck = part(stage, dice);
    let what = dice.below(4);
    for node in (0..struck.len()).filter(|node| struck[*node]) {
        match what {
            0 | 1 => kill(stage, dice, node, left),
            2 => halt(stage, dice, node, left),
            _ => {}
        }
    }
    if what == 3 || dice.chance(30) {
        let time = dice.millis(500..=longest(stage)).min(left);
        split(stage, &struck, time);
    }
}

/// Pauses a node for a while.
fn halt(stage: &Arc<Stage>, dice: &mut Dice, node: usize, left: Duration) {
    let time = dice.millis(50..=longest(stage)).min(left);
    let how = if dice.chance(50) { Halt::Stopped } else { Halt::Sleeps };
    stage.halt(node, how, time);
}

/// Kills or stops a node, unless it is the last one that serves viewers, and starts it again later.
fn kill(stage: &Arc<Stage>, dice: &mut Dice, node: usize, left: Duration) {
    let down = dice.millis(200..=5_000);
    let edges = stage.ready(stage.setting.scenario.edges());
    if !stage.process(node).is_some_and(|process| process.is_open()) || edges == [node] {
        return;
    }
    let exit = if dice.chance(25) { Exit::Stop } else { Exit::Kill };
    restart(stage, node, exit, down, left);
}

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Exit {
    /// At once.
    Kill,
    /// After its last response and its entry in the log.
    Stop,
}

/// Ends the process of `node`, and starts another `down` later, but within `left` from now. A stop
/// that would take longer ends in a kill.
fn restart(stage: &Arc<Stage>, node: usize, exit: Exit, down: Duration, left: Duration) {
    let Some(Process { owner, .. }) = stage.process(node) else { return };
    let deadline = stage.setting.now() + left;
    if exit == Exit::Kill {
        stage.kill(node);
    }
    let stage = stage.clone();
    stage.setting.clone().clock.spawn(Owner::WORLD, async move {
        let clock = &stage.setting.clock;
        if exit == Exit::Stop {
            select(pin!(stage.stop(node)), clock.sleep_until(deadline)).await;
            if stage.network.is_run_by(node, owner) {
                stage.kill(node);
            }
        }
        clock.sleep_until(deadline.min(clock.now() + down)).await;
        stage.start(node).await;
    });
}

fn cut(stage: &Stage, way: Way, time: Duration) {
    if way.from != way.to && !time.is_zero() {
        let [from, to] = [way.from, way.to].map(|node| stage.setting.name(node));
        stage.setting.note(format_args!("nothing passes between {from} and {to} for {time:?}"));
        stage.setting.history.write().cuts += 1;
        stage.network.cut(way, time);
    }
}

/// Chooses some of the nodes: a region, or random ones.
fn part(stage: &Stage, dice: &mut Dice) -> Vec<bool> {
    let nodes = stage.setting.scenario.members.len();
    let region = dice.chance(50).then(|| dice.below(REGIONS.len()));
    let lots: Vec<bool> = (0..nodes).map(|_| dice.chance(35)).collect();
    let apart = |node: usize| match region {
        Some(region) => stage.setting.scenario.region_of(node) == region,
        None => lots[node],
    };
    (0..nodes).map(apart).collect()
}

/// Cuts some nodes off from all others.
fn split(stage: &Stage, apart: &[bool], time: Duration) {
    for from in (0..apart.len()).filter(|node| apart[*node]) {
        for to in (0..apart.len()).filter(|node| !apart[*node]) {
            cut(stage, Way { from, to }, time);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::{Budget, Clock, Order};
    use crate::history::History;
    use crate::operators;
    use crate::scenario::{Level, Scenario};
    use crate::trace::{Keep, Trace};

    const SECOND: Duration = Duration::from_secs(1);

    /// Runs `script` on a mesh without viewers or other faults, and returns its setting.
    fn run<F>(script: impl FnOnce(Arc<Stage>) -> F + Send + 'static) -> Arc<Setting>
    where
        F: Future<Output = ()> + Send,
    {
        let mut dice = Dice::new(1);
        let trace = Arc::new(Trace::new(Keep::Hash));
        let clock = Clock::new(trace.clone());
        let scenario = Scenario::draw(Level::L0, Profile::Calm, &mut dice);
        let setting = Arc::new(Setting { clock, trace, scenario, history: History::default() });
        let stage = Stage::set(setting.clone(), None, &mut dice);
        let main = async move {
            for node in 0..stage.setting.scenario.members.len() {
                stage.start(node).await;
            }
            stage.setting.clock.sleep(SECOND * 5).await;
            script(stage).await;
        };
        let budget = Budget { steps: 10_000_000, time: SECOND * 120 };
        setting.clock.run(main, Order::Fifo, budget).unwrap();
        setting
    }

    #[test]
    fn restart_is_over_in_the_time_left() {
        // A paused process takes four seconds to stop.
        for (exit, left) in [(Exit::Kill, 1), (Exit::Stop, 1), (Exit::Stop, 5)] {
            let setting = run(move |stage| async move {
                let clock = &stage.setting.clock;
                let first = stage.process(0).unwrap().owner;
                clock.stop(first);
                restart(&stage, 0, exit, SECOND * 3, SECOND * left);
                clock.sleep(SECOND * left + Duration::from_millis(1)).await;
                if stage.process(0).is_some_and(|process| process.owner != first) {
                    stage.setting.history.write().healed = Some(clock.now());
                }
                clock.sleep(SECOND * 5).await;
            });
            let records = setting.history.close();
            assert!(records.healed.is_some(), "{exit:?} within {left} s");
            assert_eq!(records.kills, 1, "{exit:?} within {left} s");
        }
    }

    #[test]
    fn last_purges_wait_until_nodes_run() {
        let setting = run(|stage| async move {
            let nodes = 0..stage.setting.scenario.members.len();
            nodes.for_each(|node| restart(&stage, node, Exit::Kill, SECOND * 2, SECOND * 2));
            operators::purge_last(&stage, Dice::new(2));
            stage.setting.clock.sleep(SECOND * 25).await;
        });
        let purges = setting.history.close().purges;
        assert_eq!(purges.len(), setting.scenario.members.len());
        assert!(purges.iter().all(|purge| purge.fenced().is_some()));
    }
}
