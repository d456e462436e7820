//! Raft messages over the connections between nodes. The roster has the node for each Raft id.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use consensus::{Network, Unreachable};
use follow::Replica;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::Instance;
use transport::{Links, Target};
use wire::hello::Kind;

/// Carries Raft messages.
pub(crate) struct Messages {
    /// The connections to peers, which are opened after the log.
    pub(crate) links: OnceLock<Links>,
    /// The roster.
    pub(crate) replica: Arc<Replica>,
}

impl Network for Messages {
    fn send(
        &self,
        to: Instance,
        message: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, Unreachable>> {
        let links = self.links.get().cloned();
        let state = self.replica.state();
        let name = state.roster().find(|m| m.instance == to).map(|m| m.name.clone());
        async move {
            let name = name.ok_or_else(|| Unreachable::new(to, "not in the roster"))?;
            let links = links.ok_or_else(|| Unreachable::new(to, "this node is starting"))?;
            let target = Target::Instance(name, to);
            let answer = links.call(&target, Kind::Raft, message, deadline).await;
            answer.map_err(|error| Unreachable::new(to, error))
        }
        .boxed()
    }
}
