//! Restarts at the worst moment: an edge crashes or stops just after a purge was fenced, and
//! restarts immediately, cut off from all others or all but one, while viewers send it requests.
//!
//! After a crash, it has lost the end of its log, so it is behind the position that its former
//! process acknowledged. After a normal stop, purges no longer wait for the node; its last message
//! may also arrive late, when the new process already runs. In a fourth case the edge keeps
//! running, cut off with a lease that the next leader does not know. In a fifth, all edges of its
//! region are cut off with one regional, long after their leases have ended.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use model::{Effect, Level, NodeName, Tier};

use super::{kill, split};
use crate::dice::Dice;
use crate::stage::Stage;
use crate::viewers;

/// How long to wait for a purge after which the edge is killed.
const PATIENCE: Duration = Duration::from_secs(10);
/// The pause between two checks.
const LOOK: Duration = Duration::from_millis(5);
/// The maximum number of entries that a disk loses: those of the last half second.
const LOST_MAX: usize = 3;
/// How long to wait until the log lists a new process.
const LISTED: Duration = Duration::from_secs(5);
/// How much longer a region is cut off than an edge: time for purges that wait for no lease.
const STRANDED: Duration = Duration::from_secs(15);

/// What happens to the edge before it is alone.
#[derive(Clone, Copy, Debug)]
enum Course {
    /// It crashes, loses the last entries that it had acknowledged, and is cut off when it starts.
    Dies,
    /// It stops, and is cut off when it starts.
    Stops,
    /// It stops, starts, and is cut off. Then its former process's goodbye arrives again.
    IsOvertaken,
    /// It keeps running, and the leader that knew of its lease is killed.
    IsOrphaned,
    /// It keeps running, and gets copies that its regional has validated for other edges.
    IsStranded,
}

impl Course {
    const ALL: [Course; 5] =
        [Course::Dies, Course::Stops, Course::IsOvertaken, Course::IsOrphaned, Course::IsStranded];
}

/// Repeats this until the time `until`.
pub(super) async fn reign(stage: &Arc<Stage>, dice: &mut Dice, until: Duration) {
    let (clock, lease) = (&stage.setting.clock, stage.setting.scenario.lease());
    loop {
        let (up, apart) = (dice.millis(500..=4_000), lease + dice.millis(500..=3_000));
        if stage.setting.now() + up + STRANDED.max(PATIENCE + LISTED) + apart > until {
            return;
        }
        clock.sleep(up).await;
        let edges = stage.ready(stage.setting.scenario.edges());
        if edges.len() < 2 {
            continue;
        }
        let node = *dice.pick(&edges);
        let nodes = stage.setting.scenario.members.len();
        let company = dice.chance(60).then(|| dice.below(nodes));
        let left: Vec<bool> =
            (0..nodes).map(|other| other == node || Some(other) == company).collect();
        let course = *dice.pick(&Course::ALL);
        stage.setting.note(format_args!("{} {course:?}", stage.setting.name(node)));
        match course {
            Course::Dies => {
                let page = purged_just_now(stage).await;
                stage.kill(node);
                stage.tear(node, dice.within(1..=LOST_MAX));
                clock.sleep(dice.millis(1..=200)).await;
                split(stage, &left, apart);
                stage.start(node).await;
                page.into_iter().for_each(|page| viewers::knock_for(stage, dice, node, page));
            }
            Course::Stops => {
                stage.stop(node).await;
                split(stage, &left, apart);
                stage.start(node).await;
            }
            Course::IsOrphaned => {
                split(stage, &left, apart);
                if let Some(leader) = stage.leader().filter(|leader| !left[*leader]) {
                    kill(stage, dice, leader, apart);
                }
            }
            Course::IsOvertaken => {
                let goodbye = stage.stop(node).await;
                stage.start(node).await;
                listed(stage, node).await;
                split(stage, &left, apart);
                let others = (0..nodes).filter(|other| !left[*other]);
                let others = stage.ready(others);
                if let (Some(goodbye), false) = (goodbye, others.is_empty()) {
                    say_again(stage, *dice.pick(&others), (stage.setting.name(node), goodbye));
                }
            }
            Course::IsStranded => {
                strand(stage, dice, node, apart + STRANDED).await;
                continue;
            }
        }
        keep_knocking(stage, dice, &[node], apart).await;
    }
}

/// Cuts off the edges in the region of `node`, together with one regional, for `time`.
async fn strand(stage: &Arc<Stage>, dice: &mut Dice, node: usize, time: Duration) {
    let scenario = &stage.setting.scenario;
    let nodes = 0..scenario.members.len();
    let near = |tier| {
        let is_near = |other: &usize| scenario.region_of(*other) == scenario.region_of(node);
        let serves = |other: &usize| scenario.members[*other].tiers.contains(tier);
        nodes.clone().filter(is_near).filter(serves).collect::<Vec<usize>>()
    };
    let (edges, regional) = (near(Tier::Edge), *dice.pick(&near(Tier::Regional)));
    let left: Vec<bool> = nodes.map(|other| other == regional || edges.contains(&other)).collect();
    split(stage, &left, time);
    keep_knocking(stage, dice, &edges, time).await;
}

/// Sends requests to each of `edges` in turn, for `time`.
pub(super) async fn keep_knocking(
    stage: &Arc<Stage>,
    dice: &mut Dice,
    edges: &[usize],
    time: Duration,
) {
    let until = stage.setting.now() + time;
    for edge in edges.iter().cycle().take_while(|_| stage.setting.now() < until) {
        viewers::knock(stage, dice, *edge);
        let pause = dice.millis(20..=300) / edges.len() as u32;
        stage.setting.clock.sleep(pause.min(until.saturating_sub(stage.setting.now()))).await;
    }
}

/// Waits for a purge that has just been fenced, and returns one of its pages.
async fn purged_just_now(stage: &Stage) -> Option<usize> {
    let since = stage.setting.now();
    while stage.setting.now() < since + PATIENCE {
        let page = {
            let records = stage.setting.history.write();
            let mut last = records.purges.iter().rev().take(20);
            last.find_map(|purge| {
                let (at, _) = purge.fenced().filter(|_| purge.effect == Effect::Hard)?;
                (at >= since).then(|| purge.covered.keys().next().copied())?
            })
        };
        if page.is_some() {
            return page;
        }
        stage.setting.clock.sleep(LOOK).await;
    }
    None
}

/// Waits until the log lists the process of `node`.
async fn listed(stage: &Stage, node: usize) {
    let until = stage.setting.now() + LISTED;
    while stage.fenced().contains(&node) && stage.setting.now() < until {
        stage.setting.clock.sleep(LOOK).await;
    }
}

/// Sends the goodbye of an ended process again, through another node.
fn say_again(stage: &Arc<Stage>, through: usize, (node, incarnation): (&NodeName, u64)) {
    let Some(process) = stage.process(through) else { return };
    let (id, node) = (stage.new_id(), node.clone());
    stage.setting.clock.spawn(process.owner, async move {
        let goodbye = Command::Stop { node, incarnation };
        drop(follow::submit(&process.follow, id, goodbye, Level::Committed, LISTED).await);
    });
}
