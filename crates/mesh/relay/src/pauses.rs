//! Connections through a node that is about to stop. Only the node that has opened one knows where
//! its requests end. So it closes each after its response, and holds the requests that it has not
//! sent. None is repeated.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use follow::join_all;
use futures_util::future::BoxFuture;
use machine::Machine;
use model::{Moment, NodeName};
use origins::Outbound;
use ports::Members;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use transport::Target;
use wire::members::{IsRelayPaused, PAUSE_TIMEOUT, PauseRelay};

use super::Relay;

/// How long after its last notice requests wait for a node.
const HOLD_MAX: Duration = Duration::from_secs(20);
/// The same for one that stops. A supervisor may start it again.
const STOP_HOLD_MAX: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);

/// The nodes through which no connection is to be opened.
#[derive(Default)]
pub struct Pauses(watch::Sender<HashMap<NodeName, Pause>>);

#[derive(Clone, Copy, PartialEq, Eq)]
struct Pause {
    since: Moment,
    will_return: bool,
}

impl Pauses {
    pub(super) fn has(&self, node: &NodeName) -> bool {
        self.0.borrow().contains_key(node)
    }

    /// Waits until `node` is paused.
    pub(super) fn next(&self, node: NodeName) -> BoxFuture<'static, ()> {
        let mut all = self.0.subscribe();
        Box::pin(async move { drop(all.wait_for(|all| all.contains_key(&node)).await) })
    }
}

impl Relay {
    /// Carries out a peer's `notice`, and returns whether all connections through it have ended.
    pub async fn pause(&self, origins: &Outbound, notice: PauseRelay) -> bool {
        let PauseRelay { node, will_return } = notice;
        if node == self.me.name || self.replica.state().member(&node).is_none() {
            return true;
        }
        let pause = Pause { since: Machine.now(), will_return };
        self.pauses.0.send_modify(|all| all.extend([(node.clone(), pause)]));
        let Some(open) = self.open.lock().get(&node).cloned() else { return true };
        open.holders().iter().for_each(|origin| origins.retire_connections(origin));
        let closing = async {
            loop {
                open.holders().iter().for_each(|origin| origins.close_retired(origin));
                if open.total() == 0 {
                    return;
                }
                sleep(POLL).await;
            }
        };
        timeout(PAUSE_TIMEOUT, closing).await.is_ok()
    }

    /// Waits while a node of `via` is paused, and no other one is alive.
    pub(super) async fn hold(&self, via: &[NodeName]) {
        if self.pauses.0.borrow().is_empty() {
            return;
        }
        let nodes = self.among(via);
        let may_go_on = |all: &HashMap<NodeName, Pause>| {
            let mesh = self.neighbours.mesh();
            let (paused, others): (Vec<_>, Vec<_>) =
                nodes.iter().partition(|it| all.contains_key(&it.name));
            paused.is_empty() || others.iter().any(|it| mesh.lives(&it.name))
        };
        drop(timeout(HOLD_MAX, self.pauses.0.subscribe().wait_for(may_go_on)).await);
    }

    /// Ends each pause when its node relays again, for as long as this one runs.
    pub async fn end_pauses(self: Arc<Self>) {
        let mut pauses = self.pauses.0.subscribe();
        while let Ok(all) = pauses.wait_for(|all| !all.is_empty()).await.map(|all| all.clone()) {
            join_all(all.iter().map(|(node, pause)| self.end_if_over(node, *pause))).await;
            sleep(POLL).await;
        }
    }

    async fn end_if_over(&self, node: &NodeName, pause: Pause) {
        let is_over = match self.nodes.ask(node, &IsRelayPaused).await {
            Ok(true) | Err(_) => false,
            // The connection for bodies may have failed later than the one for queries.
            Ok(false) => self.links.prepare(&Target::Node(node.clone())).await.is_ok(),
        };
        let limit = if pause.will_return { HOLD_MAX } else { STOP_HOLD_MAX };
        if is_over || Machine.now().since(pause.since) > limit {
            // A later notice stays.
            self.pauses.0.send_modify(|all| all.retain(|name, it| name != node || *it != pause));
        }
    }
}
