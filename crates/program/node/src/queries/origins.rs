//! Answers queries about origins: what this node has seen of them, and how fast it reaches one.

use std::sync::Arc;

use edge::Edge;
use flow::Light;
use follow::nodes::Handlers;
use model::Url;
use ports::Scheme;
use serve::Sight;
use telemetry::OriginReading;
use wire::images::GetImages;
use wire::origins::{
    GetFallbacks, GetLocalOrigins, GetOriginRtt, GetOrigins, GetOverloads, Overload, ProbeOrigin,
    ReportLoad, Seen, TimeOrigin, Trouble, Warm, Warmed,
};
use wire::tunnel::{Announce, GetConnectorStates, GetDetours, ReachesNode, RetireConnections};
use wire::versioned::GetVersioned;

use super::Sources;
use crate::system::host::Machine;

/// The fallbacks that a node reports: so many fit into a response.
const FALLBACKS_MAX: usize = 100;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, GetOrigins| async move {
        let readings = node.journal.origins.readings(&node.world, Machine.now());
        Ok(readings.into_iter().map(seen).collect())
    });
    handlers.add(node, |node, GetOverloads| async move {
        let readings = node.journal.origins.readings(&node.world, Machine.now());
        Ok(readings.into_iter().filter_map(overload).collect())
    });
    handlers.add(node, |node, TimeOrigin { distribution, origin }| async move {
        Ok(serve::time(&node.world, &distribution, &origin).await)
    });
    handlers.add(node, |node, GetOriginRtt(endpoint)| async move {
        node.relay.origin_rtt(&node.origins, &endpoint).await
    });
    handlers.add(node, |node, GetLocalOrigins| async move { Ok(node.relay.local_origins.sites()) });
    handlers.add(node, |node, ProbeOrigin(endpoint)| async move {
        Ok(node.relay.probe(&node.origins, &endpoint).await)
    });
    handlers.add(node, |node, GetFallbacks| async move {
        Ok(node.origins.fallbacks().into_iter().take(FALLBACKS_MAX).collect())
    });
    handlers.add(node, |node, report: ReportLoad| async move {
        Ok(serve::origin::receive_load(&node.world, report))
    });
    handlers
        .add(node, |node, ReachesNode(other)| async move { Ok(node.relay.reaches(other).await) });
    handlers.add(node, |node, GetDetours| async move { Ok(node.relay.detours()) });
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
    handlers
        .add(node, |node, GetVersioned| async move { Ok(node.world.fills.versioned.counts.all()) });
    handlers.add(node, |node, GetImages| async move { Ok(node.world.fills.images.counts.all()) });
    handlers.add(node, |node, Warm(url)| async move { Ok(warm(&node.edge, url).await) });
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

fn overload(OriginReading { distribution, origin, sight, .. }: OriginReading) -> Option<Overload> {
    Some(Overload { distribution, origin, limit: sight.adaptive_limit?, waiting: sight.waiting })
}

fn seen(reading: OriginReading) -> Seen {
    let OriginReading { distribution, origin, asked, answers, sight, is_failing: _ } = reading;
    let Sight { light, latency, under_way, waiting, share, refused, adaptive_limit: _ } = sight;
    let trouble = match light {
        Light::Closed => None,
        Light::Open(fault) => Some((false, fault)),
        Light::HalfOpen(fault) => Some((true, fault)),
    };
    let trouble = trouble.map(|(is_half_open, fault)| {
        let fault = fault.as_str().to_owned();
        Trouble { is_half_open, fault }
    });
    let (sent, failed) = (answers.all(), answers.failed());
    Seen {
        distribution,
        origin,
        asked,
        sent,
        failed,
        refused,
        under_way,
        waiting,
        share,
        trouble,
        latency,
    }
}
