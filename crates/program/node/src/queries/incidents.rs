//! Answers queries about this node's own problems, and sends notifications.

use std::sync::Arc;

use follow::nodes::Handlers;
use manage::Manager;
use model::resource::{Document, Kind};
use offload::spawn_blocking;
use storage::Condition;
use wire::incidents::{Deliver, GetNodeReport, GetProblems, NodeReport, SyncIncidents};
use wire::query::QueryError;

use super::Sources;
use crate::system::host::Machine;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, GetNodeReport| async move {
        spawn_blocking(move || report(&node)).await.map_err(|_| QueryError::Busy)
    });
    handlers.add(node, |node, GetProblems| async move {
        node.manager.get().map(Manager::last_problems).ok_or(QueryError::Busy)
    });
    handlers.add(node, |node, SyncIncidents(more)| async move {
        spawn_blocking(move || node.incidents.merge(more)).await.map_err(|_| QueryError::Busy)
    });
    handlers.add(node, |node, Deliver(name, message)| async move {
        let state = Arc::clone(&node.follow.replica.state());
        let to = state.document(Kind::Notification, &name).and_then(Document::as_notification);
        let to =
            to.ok_or_else(|| QueryError::Refused("it does not know the notification yet".into()))?;
        let result = telemetry::webhook::deliver(
            &node.origins,
            to,
            &message,
            node.world.name.as_str(),
            Machine.since_1970(),
        )
        .await;
        Ok(result.inspect_err(
            |error| tracing::warn!(%name, "a notification was not delivered: {}", error.cause),
        ))
    });
}

fn report(node: &Sources) -> NodeReport {
    let name = &node.world.name;
    let mut report = node.manager.get().map(Manager::node_report).unwrap_or_default();
    if let Some(cause) = node.journal.history.problem() {
        report.problems.insert(
            format!("history/{name}"),
            format!("the traffic history of {name} is incomplete: {cause}"),
        );
    }
    let skew = *serve::lock(&node.clock_skew);
    report.problems.extend(skew.map(|it| (format!("clock/{name}"), it.describe(name))));
    for disk in node.store.disks() {
        let Condition::Resting(cause) = disk.condition else { continue };
        let directory = disk.directory.display();
        report.problems.insert(
            format!("disk/{name}/{directory}"),
            format!("node {name} serves without its disk {directory}: {cause}"),
        );
    }
    let now = Machine.since_1970().as_secs();
    let ending = node.certificate_files.lifetimes().into_iter().filter(|it| it.ends_soon(now));
    NodeReport { expiries: ending.map(|it| it.expiry).collect(), ..report }
}
