//! The disks of one voter hang, mostly those of the leader, and with them a folder. Or the logs of all
//! are slow together.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use model::Distribution;

use crate::dice::Dice;
use crate::history::voters::{Hang, SlowLogs};
use crate::operators::{self, Answered};
use crate::stage::Stage;

/// Time for the voters to spread, and for a node to return after a hang.
const RECOVERY: Duration = Duration::from_secs(12);
/// How long the disks of one node hang, and how long all logs do.
const HANG: Duration = Duration::from_secs(36);
const SLOW: Duration = Duration::from_secs(12);
/// From when on the other nodes must have their leases, and get a command.
const NOTICED: Duration = Duration::from_secs(20);
/// The pause between two checks.
const LOOK: Duration = Duration::from_millis(200);

/// Repeats this until the time `until`.
pub(super) async fn reign(stage: &Arc<Stage>, rng: &mut Dice, until: Duration) {
    let clock = &stage.setting.clock;
    loop {
        clock.sleep(RECOVERY).await;
        let Some(leader) = stage.leader().filter(|_| clock.now() + HANG < until) else { return };
        match rng.below(4) {
            0 => slow_down_all(stage, leader).await,
            1 => hang(stage, *rng.pick(&stage.voters()), leader, rng).await,
            _ => hang(stage, leader, leader, rng).await,
        }
    }
}

async fn hang(stage: &Arc<Stage>, node: usize, leader: usize, rng: &mut Dice) {
    let clock = &stage.setting.clock;
    let at = clock.now();
    stage.hang(node, HANG);
    crate::folder::hang(stage, HANG);
    write(stage, leader);
    clock.sleep(NOTICED).await;
    let others = Vec::from_iter((0..stage.setting.scenario.members.len()).filter(|it| *it != node));
    let command = write(stage, *rng.pick(&others));
    let mut without_lease = None;
    while clock.now() + LOOK < at + HANG {
        let lost = stage.fenced().into_iter().find(|it| *it != node);
        without_lease = without_lease.or(lost.map(|it| (clock.now(), it)));
        clock.sleep(LOOK).await;
    }
    let is_fenced = command.at().is_some();
    stage.setting.history.write().voters.hangs.push(Hang { at, node, without_lease, is_fenced });
}

async fn slow_down_all(stage: &Arc<Stage>, leader: usize) {
    let clock = &stage.setting.clock;
    let term = || Some(stage.process(stage.leader()?)?.group.role().term);
    let (at, before) = (clock.now(), term());
    stage.voters().into_iter().for_each(|voter| stage.hang(voter, SLOW));
    write(stage, leader);
    clock.sleep(2 * SLOW).await;
    let terms = [before, term()];
    stage.setting.history.write().voters.slow_logs.push(SlowLogs { at, terms });
}

/// Sends a command through `node`, which every log has to write.
fn write(stage: &Arc<Stage>, node: usize) -> Answered {
    let name = "written".parse().expect("a DNS label");
    let mut site = Distribution::of_origin(name, "http://origin.example").expect("a URL");
    let id = stage.new_id();
    let alias = format!("t{}.example", stage.setting.now().as_millis());
    site.aliases = vec![model::Host::parse(&alias).expect("a host name")];
    operators::fence(stage, node, id, Command::put(site))
}
