//! Conditional writes: callers on different nodes replace the same version of one resource.

use std::sync::Arc;
use std::time::Duration;

use control::Condition;
use model::Level;
use model::resource::{Key, Kind, Version};

use super::client::{Request, random_node};
use super::unique_put;
use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::management::ConditionalWrite;
use crate::stage::Stage;

/// The name of the store that all callers write.
const STORE: &str = "conditional-writes";

/// Until the time `until`, reads the version from any replica, which may be stale, and starts two
/// or three writers with it. It does not wait for them, so that retries overlap with later writes.
pub(super) async fn run(stage: Arc<Stage>, mut rng: Dice, until: Duration) {
    let key = Key::new(Kind::Store, STORE).expect("letters and hyphens");
    let scenario = &stage.setting.scenario;
    while stage.setting.now() < until {
        if let Some(reader) = stage.process(random_node(&stage, &mut rng)) {
            let version = reader.follow.replica.state().resource(&key).map(|it| it.version);
            let first = random_node(&stage, &mut rng);
            for offset in 0..rng.within(2..=3) {
                let node = (first + offset) % scenario.members.len();
                let writer = write(stage.clone(), node, version, rng.fork(), until);
                stage.setting.clock.spawn(Owner::WORLD, writer);
            }
        }
        let pause = rng.millis(100..=scenario.pace.changes_ms);
        stage.setting.clock.sleep(pause).await;
    }
}

async fn write(
    stage: Arc<Stage>,
    node: usize,
    version: Option<Version>,
    mut rng: Dice,
    until: Duration,
) {
    // Without a delay, writes often share a log entry.
    if rng.chance(50) {
        let delay = rng.millis(0..=200);
        stage.setting.clock.sleep(delay).await;
    }
    let (id, at) = (stage.new_id(), stage.setting.now());
    let condition = version.map_or(Condition::Absent, Condition::Version);
    stage.setting.note(format_args!("command {id} writes only if {condition:?}"));
    stage.setting.history.write().management.writes.push(ConditionalWrite { id, at, version });
    let change = unique_put(STORE, id).only_if(condition);
    let request = Request { id, change, level: Level::Committed, token: None };
    request.send(&stage, node, &mut rng, until).await;
}
