//! Answers queries about this node's own problems, and sends notifications.

use std::sync::Arc;
use std::time::Duration;

use follow::nodes::Handlers;
use machine::Machine;
use manage::Manager;
use model::resource::{Document, Kind};
use offload::spawn_blocking;
use storage::Condition;
use tokio::time::timeout;
use wire::incidents::{Deliver, Expiry, OwnProblems, SyncIncidents};
use wire::query::QueryError;

use super::Sources;

/// A disk that hangs must not keep the rest of the report back.
const READ_TIMEOUT: Duration = Duration::from_millis(400);

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, SyncIncidents(more)| async move {
        crate::data::THREADS
            .call(move || node.incidents.merge(more))
            .await
            .map_err(|_| QueryError::Busy)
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

pub(super) fn own_problems(node: &Sources) -> OwnProblems {
    let name = &node.world.name;
    let mut report = node.manager.get().map(Manager::own_problems).unwrap_or_default();
    if let Some(cause) = node.journal.history.problem() {
        report.problems.insert(
            format!("history/{name}"),
            format!("the traffic history of {name} is incomplete: {cause}"),
        );
    }
    let skew = *node.clock_skew.lock();
    report.problems.extend(skew.map(|it| (format!("clock/{name}"), it.describe(name))));
    for disk in node.store.disks() {
        let Condition::Resting(cause) = disk.condition else { continue };
        let directory = disk.directory.display();
        report.problems.insert(
            format!("disk/{name}/{directory}"),
            format!("node {name} serves without its disk {directory}: {cause}"),
        );
    }
    report
}

/// The certificates in this node's files that expire soon.
pub(super) async fn expiries(node: &Sources) -> Vec<Expiry> {
    let files = node.certificate_files.clone();
    let read = timeout(READ_TIMEOUT, spawn_blocking(move || files.lifetimes())).await;
    let now = Machine.since_1970().as_secs();
    let lifetimes = read.into_iter().flatten().flatten();
    lifetimes.filter(|it| it.ends_soon(now)).map(|it| it.expiry).collect()
}
