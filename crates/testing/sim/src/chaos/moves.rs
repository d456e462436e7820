//! Moves: a node leaves the mesh, and another one takes its name and place later, with empty disks.
//!
//! So the shares that nodes have in the limits of origins change again and again, while requests
//! and purges are in progress. So do the owners of keys. Half of the nodes retire first.

use std::sync::Arc;
use std::time::Duration;

use crate::dice::Dice;
use crate::operators;
use crate::stage::Stage;

/// The minimum time after a move, so that the new node takes part before the run ends.
const SETTLED: Duration = Duration::from_secs(60);
/// How long it takes until viewers are sent to a new node: balancers look at it first.
const NOTICED: Duration = Duration::from_secs(1);

/// Repeats this until the time `until`.
pub(super) async fn reign(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    let clock = &stage.setting.clock;
    loop {
        let (up, away) = (dice.millis(5_000..=40_000), dice.millis(0..=40_000));
        if stage.setting.now() + up + away + SETTLED > until {
            return;
        }
        clock.sleep(up).await;
        let (nodes, voters) = (stage.setting.scenario.members.len(), stage.voters());
        let movable = stage.ready((0..nodes).filter(|node| !voters.contains(node)));
        let edges = stage.ready(stage.setting.scenario.edges());
        // Somebody must go on serving viewers.
        if voters.is_empty() || movable.is_empty() || edges.len() < 3 {
            continue;
        }
        let (node, sponsor) = (*dice.pick(&movable), *dice.pick(&voters));
        if dice.chance(50) {
            operators::retire(&stage, node, sponsor).await;
        }
        stage.lose(node);
        operators::remove(&stage, node, sponsor).await;
        clock.sleep(away).await;
        stage.start(node).await;
        let Some(process) = stage.process(node) else { continue };
        process.open(false);
        operators::join(&stage, node, sponsor).await;
        clock.sleep(NOTICED).await;
        process.open(true);
        stage.setting.history.write().moves += 1;
        stage.setting.note(format_args!("{} has joined anew", stage.setting.name(node)));
    }
}
