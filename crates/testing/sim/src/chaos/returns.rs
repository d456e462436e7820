//! Nodes that come back without their log, or at other addresses.
//!
//! The worst moment for a damaged log is directed: one voter is away while purges are fenced, then
//! the other two die, and the one that was away starts together with the damaged one.

use std::sync::Arc;
use std::time::Duration;

use control::lease::wait_for;

use super::{halt, part};
use crate::dice::Dice;
use crate::scenario::{Profile, VOTERS};
use crate::stage::Stage;

/// The longest that one fault lasts, with the time for the mesh to replace a voter afterwards.
const ROUND: Duration = Duration::from_secs(30);

/// Causes faults until the time `until`, each once the mesh has recovered from the last.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let nodes = stage.setting.scenario.members.len();
    while stage.setting.now() + ROUND < until {
        stage.setting.clock.sleep(dice.millis(500..=4_000)).await;
        let voters = stage.voters();
        if voters.len() < VOTERS || !stage.has_voters() || stage.ready(0..nodes).len() < nodes {
            continue;
        }
        if stage.setting.scenario.profile == Profile::Addresses {
            let moving = match dice.chance(50) {
                true => voters,
                false => {
                    (0..).zip(part(stage, dice)).filter_map(|(n, is)| is.then_some(n)).collect()
                }
            };
            relocate(stage, dice, moving).await;
        } else if !stage.voters_agree() {
            // The last lost log still counts, and a second one would be a lost majority.
        } else if voters.len() == VOTERS && dice.chance(60) {
            damage_behind(stage, dice, voters).await;
        } else {
            damage_one(stage, dice).await;
        }
    }
}

/// Kills `nodes`, and starts them at new addresses, one after the other in any order.
async fn relocate(stage: &Arc<Stage>, dice: &mut Dice, mut nodes: Vec<usize>) {
    for node in &nodes {
        stage.kill(*node);
        stage.relocate(*node);
    }
    while !nodes.is_empty() {
        stage.setting.clock.sleep(dice.millis(0..=1_500)).await;
        stage.start(nodes.swap_remove(dice.below(nodes.len()))).await;
    }
}

/// Damages the log of any node, and sometimes pauses another while it comes back.
async fn damage_one(stage: &Arc<Stage>, dice: &mut Dice) {
    let nodes = stage.setting.scenario.members.len();
    let (node, other) = (dice.below(nodes), dice.below(nodes));
    stage.kill(node);
    stage.damage(node, dice);
    stage.setting.clock.sleep(dice.millis(10..=3_000)).await;
    if dice.chance(40) {
        halt(stage, dice, other, ROUND);
    }
    stage.start(node).await;
}

async fn damage_behind(stage: &Arc<Stage>, dice: &mut Dice, mut voters: Vec<usize>) {
    let clock = &stage.setting.clock;
    let [behind, damaged, last] = [3, 2, 1].map(|left| voters.swap_remove(dice.below(left)));
    stage.kill(behind);
    clock.sleep(wait_for(stage.setting.scenario.lease()) + dice.millis(2_000..=5_000)).await;
    stage.kill(damaged);
    stage.kill(last);
    stage.damage(damaged, dice);
    stage.start(damaged).await;
    stage.start(behind).await;
    clock.sleep(dice.millis(3_000..=8_000)).await;
    stage.start(last).await;
}
