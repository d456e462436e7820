//! One voter that does not lead is paused, cut off and restarted, again and again. All other nodes
//! are watched.

use std::sync::Arc;
use std::time::Duration;

use super::{halt, isolate, kill};
use crate::dice::Dice;
use crate::history::voters::Healthy;
use crate::stage::Stage;

/// Time for the voters to spread, and for all nodes to find their parents.
const SETTLE: Duration = Duration::from_secs(10);
/// The pause between two checks.
const LOOK: Duration = Duration::from_millis(100);

/// Repeats this until the time `until`.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let clock = &stage.setting.clock;
    clock.sleep(SETTLE).await;
    let mut followers = stage.voters();
    followers.retain(|voter| Some(*voter) != stage.leader());
    let faulty = *dice.pick(&followers);
    let nodes = 0..stage.setting.scenario.members.len();
    while clock.now() < until {
        let left = until - clock.now();
        match dice.below(3) {
            0 => halt(stage, dice, faulty, left),
            1 => kill(stage, dice, faulty, left),
            _ => isolate(stage, faulty, dice.millis(500..=6_000).min(left)),
        }
        for _ in 0..dice.within(20..=80) {
            clock.sleep(LOOK).await;
            let leader = stage.leader().and_then(|leader| stage.process(leader));
            let term = leader.map(|leader| leader.group.role().term);
            let fenced = stage.fenced();
            let check =
                |node| Healthy { at: clock.now(), node, term, has_lease: !fenced.contains(&node) };
            let checks = nodes.clone().filter(|node| *node != faulty).map(check);
            stage.setting.history.write().voters.healthy.extend(checks);
        }
    }
}
