//! Answers queries about origins: whether this node reaches one, and how fast.

use std::sync::Arc;

use edge::Edge;
use follow::nodes::Handlers;
use model::Url;
use ports::Scheme;
use wire::origins::{
    Fallback, GetFallbacks, GetOriginRtt, ProbeOrigin, ReportLoad, TimeOrigin, Warm, Warmed,
};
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
    handlers.add(node, |node, Warm(url)| async move { Ok(warm(&node.edge, url).await) });
}

pub(super) fn fallbacks(node: &Sources) -> Vec<Fallback> {
    node.origins.fallbacks().into_iter().take(FALLBACKS_MAX).collect()
}

async fn warm(edge: &Arc<Edge>, url: String) -> Warmed {
    let Ok(Url { is_https, authority, target, .. }) = Url::parse(&url) else {
        return Warmed { status: 400, problem: url, ..Warmed::default() };
    };
    let scheme = if is_https == Some(false) { Scheme::Http } else { Scheme::Https };
    let warmed = edge::warm(edge, scheme, &authority.to_string(), &target).await;
    let edge::Warmed { status, bytes, was_cached, is_cached, is_whole, is_early } = warmed;
    let problem = match () {
        () if !is_whole => "the response broke off".to_owned(),
        () if status.is_client_error() || status.is_server_error() => {
            format!("status {}", status.as_u16())
        }
        () if !is_cached => "the response may not be stored".to_owned(),
        () => String::new(),
    };
    Warmed { status: status.as_u16(), bytes, was_cached, problem, try_again: is_early }
}
