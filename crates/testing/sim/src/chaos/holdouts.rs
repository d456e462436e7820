//! An edge misses a purge of the site with `stale-if-error`, or forgets one, and is then alone with
//! its cache for longer than any lease.

use std::sync::Arc;
use std::time::Duration;

use control::lease::wait_for;
use model::WhenFenced;

use super::isolate;
use crate::dice::Dice;
use crate::operators;
use crate::stage::Stage;
use crate::stale_if_error::{purge, put};

/// Time for all edges to get a copy.
const WARM_UP: Duration = Duration::from_secs(9);
/// How long to wait for a purge after which the edge crashes, and the pause between two checks.
const PATIENCE: Duration = Duration::from_secs(5);
const LOOK: Duration = Duration::from_millis(5);
/// The entries that a crash loses.
const LOST: usize = 3;

/// Repeats this until the time `until`.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let clock = &stage.setting.clock;
    let apart = wait_for(stage.setting.scenario.lease()) * 3;
    while stage.setting.now() + WARM_UP + PATIENCE + apart < until {
        clock.sleep(WARM_UP).await;
        let [first, second, ..] = stage.ready(stage.setting.scenario.edges())[..] else { continue };
        let [node, other] = if dice.chance(50) { [first, second] } else { [second, first] };
        let set_mode = |mode| drop(operators::fence(stage, other, stage.new_id(), put(mode)));
        match dice.below(4) {
            // It crashes after it has acknowledged the purge.
            0 => {
                let deadline = stage.setting.now() + PATIENCE;
                let fenced = purge(stage, other);
                while fenced.at().is_none() && stage.setting.now() < deadline {
                    clock.sleep(LOOK).await;
                }
                stage.kill(node);
                stage.tear(node, LOST);
                isolate(stage, node, apart);
                stage.start(node).await;
            }
            // It has stopped, so that no lease of it is awaited.
            1 => {
                stage.stop(node).await;
                purge(stage, other);
                isolate(stage, node, apart);
                stage.start(node).await;
            }
            // It is cut off, and may also miss that the site has left the mode.
            course => {
                isolate(stage, node, apart);
                if course == 2 {
                    set_mode(WhenFenced::Revalidate);
                    clock.sleep(Duration::from_secs(1)).await;
                }
                purge(stage, other);
            }
        }
        clock.sleep(apart.min(until.saturating_sub(stage.setting.now()))).await;
        set_mode(WhenFenced::StaleIfError);
    }
}
