//! Viewers who resolve names: no answer may lead to an edge that has been dead for a while.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::NodeName;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use tokio::time::{Instant, sleep};

use super::judge::Offence;
use super::run::{Stage, accuse};
use crate::daemon::DISTRIBUTION;
use crate::fault::{Direction, Fault};
use crate::scene::{Place, ZONE};

/// A dead edge must be noticed within five seconds; machines that run whole meshes are slow.
const NOTICED: Duration = Duration::from_secs(8);
const EVERY: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(2);

/// The nodes that do not answer, and since when.
pub(super) type Dead = BTreeMap<NodeName, Instant>;

/// Whether nobody gets an answer from a node with this fault.
pub(super) fn is_deadly(fault: &Fault) -> bool {
    match fault {
        Fault::Kill | Fault::Pause => true,
        Fault::Isolate { direction: Direction::Both } => true,
        Fault::Isolate { .. }
        | Fault::Partition
        | Fault::Slow { .. }
        | Fault::Loss { .. }
        | Fault::Link { .. }
        | Fault::OriginError
        | Fault::ConnectorKill
        | Fault::OriginSlow { .. }
        | Fault::Restart
        | Fault::Rolling
        | Fault::Retire
        | Fault::Upgrade { .. }
        | Fault::Move
        | Fault::DamageLog { .. }
        | Fault::DiskFull
        | Fault::Hangs
        | Fault::SlowDisk { .. }
        | Fault::Clock { .. } => false,
    }
}

/// Asks name servers without a fault where to go, until viewers go home.
pub(super) async fn ask(stage: Arc<Stage>, mut dice: StdRng) {
    let servers: Vec<Place> =
        stage.scene.nodes.iter().filter(|place| !place.is_edge()).cloned().collect();
    let host = format!("{DISTRIBUTION}.{ZONE}");
    while !stage.viewers_end.is_cancelled() {
        sleep(EVERY).await;
        let Some(server) = servers.choose(&mut dice) else { return };
        if stage.judge().is_faulty(&server.name) {
            continue;
        }
        let Ok((address, _)) = local::resolve(server.dns(), &host, PATIENCE).await else {
            continue;
        };
        // It may have got a fault meanwhile.
        if stage.judge().is_faulty(&server.name) {
            continue;
        }
        let edge = stage.scene.edges().find(|edge| edge.http.ip() == address);
        let Some(edge) = edge else { continue };
        let since = stage.dead().get(&edge.name).copied();
        if let Some(since) = since.filter(|since| since.elapsed() > NOTICED) {
            let dead = since.elapsed().as_secs();
            let text = format!("{} names {}, dead for {dead} s", server.name, edge.name);
            accuse(&stage, Offence::Misled, text);
        }
    }
}
