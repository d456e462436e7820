//! Repeated forced recoveries: all voters but one lose their disks, and an operator recovers the
//! mesh from the remaining one, which has often fallen behind.
//!
//! The other nodes continue to run with what the lost voters had told them. Now and then, one of
//! them is killed and restarted, paused, or cut off from another.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use control::lease::wait_for;

use super::{Strike, cut, halt, kill, longest, split, strikes};
use crate::dice::Dice;
use crate::executor::Owner;
use crate::network::Way;
use crate::operators;
use crate::scenario::VOTERS;
use crate::setting::Setting;
use crate::stage::Stage;

/// The percentage of recoveries in which the survivor had been cut off long enough for purges to be
/// fenced without it.
const BEHIND: usize = 75;
/// The chance in percent that a node without a vote is cut off together with the survivor.
const COMPANY: usize = 35;
/// The minimum time between two recoveries, so that all nodes can reconnect.
const SETTLED: Duration = Duration::from_secs(15);

/// The phases of one recovery.
struct Course {
    /// The time before it begins.
    up: Duration,
    /// How long the survivor is cut off before.
    behind: Duration,
    /// How long there are no voters.
    silence: Duration,
    /// The time until the first lost voter joins again.
    anew: Duration,
}

impl Course {
    fn draw(dice: &mut Dice, lease: Duration) -> Course {
        let up = SETTLED + dice.millis(0..=20_000);
        let behind = match dice.chance(BEHIND) {
            true => wait_for(lease) + dice.millis(500..=4_000),
            false => Duration::ZERO,
        };
        Course { up, behind, silence: dice.millis(100..=8_000), anew: dice.millis(200..=8_000) }
    }

    fn lasts(&self) -> Duration {
        self.up + self.behind + self.silence + self.anew
    }
}

/// Causes recoveries until the time `until`.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let Setting { clock, scenario, .. } = &*stage.setting;
    let trouble: (_, Strike) = (2_000..=20_000, strike_follower);
    clock.spawn(Owner::WORLD, strikes(stage.clone(), dice.fork(), until, trouble));
    loop {
        let course = Course::draw(dice, scenario.lease());
        if stage.setting.now() + course.lasts() + SETTLED > until {
            return;
        }
        clock.sleep(course.up).await;
        let voters = stage.voters();
        if voters.len() >= VOTERS && stage.ready(voters.iter().copied()) == voters {
            recover(stage, dice, &course, &voters).await;
        }
    }
}

/// Destroys all voters but one, recovers the mesh from that one, and lets the others join again.
async fn recover(stage: &Arc<Stage>, dice: &mut Dice, course: &Course, voters: &[usize]) {
    let Setting { clock, scenario, .. } = &*stage.setting;
    let survivor = *dice.pick(voters);
    if !course.behind.is_zero() {
        let stays = |node: usize| match voters.contains(&node) {
            true => node == survivor,
            false => dice.chance(COMPANY),
        };
        let left: Vec<bool> = (0..scenario.members.len()).map(stays).collect();
        split(stage, &left, course.behind);
        let before = listed_processes(stage);
        clock.sleep(course.behind).await;
        let forgotten = listed_processes(stage).difference(&before).count();
        stage.setting.history.write().forgotten_processes += forgotten;
    }
    let lost = || voters.iter().copied().filter(|voter| *voter != survivor);
    stage.kill(survivor);
    lost().for_each(|voter| stage.lose(voter));
    clock.sleep(course.silence).await;
    stage.recover(survivor).await;
    stage.start(survivor).await;
    clock.sleep(course.anew).await;
    for voter in lost() {
        operators::join_anew(stage, voter, survivor).await;
        stage.admit(voter, survivor);
    }
}

fn listed_processes(stage: &Stage) -> BTreeSet<Owner> {
    let nodes = 0..stage.setting.scenario.members.len();
    let processes = nodes.filter_map(|node| stage.process(node));
    processes.filter(|it| it.follow.valid_until().is_some()).map(|it| it.owner).collect()
}

/// Causes a fault for a node without a vote.
fn strike_follower(stage: &Arc<Stage>, dice: &mut Dice, left: Duration) {
    let (nodes, voters) = (stage.setting.scenario.members.len(), stage.voters());
    let followers: Vec<usize> = (0..nodes).filter(|node| !voters.contains(node)).collect();
    // Without a leader, the voters are unknown.
    if voters.is_empty() || followers.is_empty() {
        return;
    }
    let node = *dice.pick(&followers);
    match dice.below(4) {
        0 | 1 => kill(stage, dice, node, left),
        2 => halt(stage, dice, node, left),
        _ => {
            let time = dice.millis(200..=longest(stage)).min(left);
            cut(stage, Way { from: node, to: dice.below(nodes) }, time);
        }
    }
}
