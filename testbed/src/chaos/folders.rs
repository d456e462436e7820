//! Viewers of the nodes' folders: they pile up requests while one hangs, and need it back afterwards.

use std::time::Duration;

use local::client::{self, Call};
use model::NodeName;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::judge::Offence;
use super::run::{Stage, accuse};
use super::schedule::Schedule;
use crate::fault::Fault;
use crate::folder;
use crate::scene::Place;
use crate::topology::Setup;

/// Between two requests while a folder hangs: within seconds, they are more than a node has threads.
const PAUSE: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a folder may take to be served again.
const RECOVERY: Duration = Duration::from_secs(40);

/// Creates the sites of the nodes that the fault `hangs` can hit.
pub(super) async fn publish(stage: &Stage, schedule: &Schedule) -> anyhow::Result<()> {
    for place in servers(stage, schedule) {
        let site = folder::distribution(&place.name);
        stage.operator.publish(place, &folder::site(&place.name), &site).await?;
    }
    Ok(())
}

/// Requests different files from the folders of `nodes`, until it is dropped.
pub(super) async fn crowd(stage: &Stage, nodes: &[NodeName]) {
    let mut requests = JoinSet::new();
    let targets = stage.scene.edges().flat_map(|edge| nodes.iter().map(move |node| (edge, node)));
    for (number, (edge, node)) in Vec::from_iter(targets).into_iter().cycle().enumerate() {
        let address = edge.http;
        let host = folder::site(node);
        requests.spawn(async move {
            drop(client::send(address, Call::get(&host, &format!("/{number}")), TIMEOUT).await);
        });
        sleep(PAUSE).await;
    }
}

/// Checks that every folder answers.
pub(super) async fn are_served(stage: &Stage, schedule: &Schedule) {
    let Some(edge) = stage.scene.edges().next() else { return };
    let began = Instant::now();
    for place in servers(stage, schedule) {
        let host = folder::site(&place.name);
        let file = folder::path(&stage.scene.home(&place.name)).join("present.txt");
        drop(std::fs::write(file, "present"));
        let get = || client::send(edge.http, Call::get(&host, "/present.txt"), TIMEOUT);
        while !get().await.is_ok_and(|it| it.body == "present") {
            if began.elapsed() > RECOVERY {
                let what = format!("the folder of {} is not served", place.name);
                return accuse(stage, Offence::Unsettled, what);
            }
            sleep(TIMEOUT).await;
        }
    }
}

/// `shoal serve` writes its own settings, which name no folder. A node with such a site cannot retire.
fn servers<'a>(stage: &'a Stage, schedule: &'a Schedule) -> impl Iterator<Item = &'a Place> {
    let retires =
        |name| schedule.steps.iter().any(|it| it.fault == Fault::Retire && it.whom.contains(name));
    let has_folders = stage.scene.setup == Setup::Certificates;
    stage
        .scene
        .nodes
        .iter()
        .filter(move |place| has_folders && place.tiers != "edge" && !retires(&place.name))
}
