//! Answers queries about nodes that retire or restart.

use std::sync::Arc;

use follow::nodes::Handlers;
use wire::members::{IsRelayPaused, PauseRelay, ReleaseVote};

use super::Sources;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, ReleaseVote(name)| async move {
        Ok(adapters::release_vote(&node.member, &node.voter_secrets, &name).await)
    });
    handlers.add(node, |node, notice: PauseRelay| async move {
        Ok(node.relay.pause(&node.origins, notice).await)
    });
    handlers.add(node, |node, IsRelayPaused| async move { Ok(node.peer_drain.is_paused()) });
}
