//! Two nodes that may vote, of which one does. It stops, while either is killed or stops too. Or
//! all nodes crash just after a site has changed, and one of them starts alone.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use futures_util::future::{join, select};
use model::{Distribution, Host};

use super::restarts::keep_knocking;
use crate::dice::Dice;
use crate::operators;
use crate::stage::Stage;

/// The longest time from a stop to the restart.
const ROUND_MAX: Duration = Duration::from_secs(25);
/// The pause between two checks.
const LOOK: Duration = Duration::from_millis(5);

/// Repeats this until the time `until`.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let clock = &stage.setting.clock;
    while clock.now() + ROUND_MAX < until {
        clock.sleep(dice.millis(500..=2_000)).await;
        let Some(voter) = stage.leader().filter(|_| stage.fenced().is_empty()) else { continue };
        let successor = 1 - voter;
        match dice.below(6) {
            0 => crash_after_change(stage, dice, voter).await,
            1 => {
                let is_settled = stage.voters() == [voter];
                stage.stop(voter).await;
                if is_settled && votes(stage, successor) {
                    stage.check_secret(successor);
                }
            }
            2 => {
                let second = async {
                    clock.sleep(dice.millis(0..=3_000)).await;
                    stage.stop(successor).await
                };
                join(stage.stop(voter), second).await;
            }
            _ => interrupt(stage, dice, voter).await,
        }
        for node in 0..stage.setting.scenario.members.len() {
            if stage.process(node).is_none() {
                stage.start(node).await;
            }
        }
    }
}

/// Stops `voter`, and kills it or both nodes while the voters change.
async fn interrupt(stage: &Arc<Stage>, dice: &mut Dice, voter: usize) {
    let clock = &stage.setting.clock;
    let successor = 1 - voter;
    let one_way = stage.setting.scenario.latency(0, 1) + stage.setting.scenario.sync_time;
    let crashes = async {
        while !stage.voters().contains(&successor) {
            clock.sleep(LOOK).await;
        }
        clock.sleep(one_way * dice.within(0..=50) as u32 / 10).await;
        if dice.chance(70) {
            stage.kill(successor);
            clock.sleep(dice.millis(0..=500)).await;
        }
        stage.kill(voter);
    };
    select(pin!(stage.stop(voter)), pin!(crashes)).await;
}

/// Changes a site, kills all nodes once one of them has applied that, and lets it serve alone.
async fn crash_after_change(stage: &Arc<Stage>, dice: &mut Dice, leader: usize) {
    let clock = &stage.setting.clock;
    let nodes = stage.setting.scenario.members.len();
    let node = dice.below(nodes);
    let name = "changed".parse().expect("a DNS label");
    let site = Distribution::of_origin(name, "http://origin.example").expect("a URL");
    let alias = Host::parse(&format!("h{}.example", dice.roll())).expect("a host name");
    let id = stage.new_id();
    let site = Distribution { aliases: vec![alias], ..site };
    operators::fence(stage, leader, id, Command::put(site));
    let deadline = clock.now() + ROUND_MAX / 5;
    let lacks_it =
        || stage.process(node).is_some_and(|it| it.follow.replica.state().outcome(&id).is_none());
    while lacks_it() && clock.now() < deadline {
        clock.sleep(LOOK).await;
    }
    (0..nodes).for_each(|node| stage.kill(node));
    stage.tear(node, 3);
    stage.start(node).await;
    keep_knocking(stage, dice, &[node], Duration::from_secs(2)).await;
}

fn votes(stage: &Stage, node: usize) -> bool {
    stage.process(node).is_some_and(|process| process.group.role().votes)
}
