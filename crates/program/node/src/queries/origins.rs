//! Answers queries about origins: whether this node reaches one, and how fast.

use std::sync::Arc;

use follow::nodes::Handlers;
use model::Url;
use wire::origins::{
    Fallback, GetFallbacks, GetOriginRtt, ProbeOrigin, ReportLoad, TimeOrigin, Warm,
};
use wire::query::QueryError;
use wire::tunnel::{Announce, GetConnectorStates, ReachesNode, RetireConnections};

use super::Sources;

/// The fallbacks that a node reports: so many fit into a response.
const FALLBACKS_MAX: usize = 100;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, TimeOrigin { distribution, origin }| async move {
        Ok(serve::time(&node.world, &distribution, &origin).await)
    });
    handlers.add(node, |node, GetOriginRtt(endpoint)| async move {
        node.relay.origin_rtt(&node.origins, &endpoint).await
    });
    handlers.add(node, |node, ProbeOrigin(endpoint)| async move {
        Ok(node.relay.probe(&node.origins, &endpoint).await)
    });
    handlers.add(node, |node, GetFallbacks| async move { Ok(fallbacks(&node)) });
    handlers.add(node, |node, report: ReportLoad| async move {
        Ok(serve::origin::receive_load(&node.world, report))
    });
    handlers
        .add(node, |node, ReachesNode(other)| async move { Ok(node.relay.reaches(other).await) });
    handlers
        .add(node, |node, GetConnectorStates| async move { Ok(node.relay.connectors.states()) });
    handlers.add(node, |node, RetireConnections(tunnel)| async move {
        node.origins.retire_connections(&format!("tunnel://{tunnel}"));
        Ok(())
    });
    handlers.add(node, |node, announce: Announce| async move {
        node.relay.connectors.note(announce);
        Ok(())
    });
    handlers.add(node, |node, Warm(url, headers)| async move {
        let (url, headers) =
            Url::parse(&url).ok().zip(headers.to_map()).ok_or(QueryError::Malformed)?;
        Ok(edge::warm(&node.edge, &url, &headers).await)
    });
}

pub(super) fn fallbacks(node: &Sources) -> Vec<Fallback> {
    node.origins.fallbacks().into_iter().take(FALLBACKS_MAX).collect()
}
