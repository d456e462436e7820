//! Which nodes reach an origin, and how far they are from it.

use std::future::ready;
use std::time::Duration;

use follow::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::{Member, NodeName, Origin, Tier};
use origins::Outbound;
use ports::Members;
use wire::origins::{Endpoint, GetFallbacks, ProbeOrigin, uses_tls_at};
use wire::query::QueryError;
use wire::tunnel::{Connected, ConnectorState};

use super::{ATTEMPTS_MAX, Relay};

/// The nodes that one search asks in this region, and in the others.
const ASKED_MAX: usize = 2;

impl Relay {
    /// Whether this node may connect to `endpoint` by itself, and can.
    pub async fn probe(&self, origins: &Outbound, endpoint: &Endpoint) -> bool {
        match self.origin_at(endpoint) {
            Some((origin, tls)) if may_connect(&self.member(), &origin) => {
                origins.probe(&origin, tls).await
            }
            Some(_) | None => false,
        }
    }

    /// The RTT to `endpoint`, or to the nearest of its connectors or named nodes.
    pub async fn origin_rtt(
        &self,
        origins: &Outbound,
        endpoint: &Endpoint,
    ) -> Result<Option<Duration>, QueryError> {
        // This node is behind in the log, which says nothing about the origin.
        let (origin, tls) = self.origin_at(endpoint).ok_or(QueryError::Busy)?;
        if let Some(tunnel) = origin.tunnel() {
            return Ok(self.connectors.rtt(tunnel));
        }
        if may_connect(&self.member(), &origin) {
            return Ok(match origin.local() {
                Some(site) => self.local_origins.get(site).map(|_| Duration::ZERO),
                None => origins.rtt(&origin, tls).await,
            });
        }
        let named = self.in_order(self.among(&origin.via), &origin.domain_name);
        let rtts = named.iter().take(ATTEMPTS_MAX).map(|node| self.links.rtt(node));
        Ok(join_all(rtts).await.into_iter().flatten().min())
    }

    /// Another node that connects to `endpoint`. The first to say so is on the shortest path.
    pub(super) async fn find_connecting(&self, endpoint: &Endpoint) -> Option<NodeName> {
        let (origin, _) = self.origin_at(endpoint)?;
        let query = &ProbeOrigin(endpoint.clone());
        let connects = |node| async move { self.nodes.ask(&node, query).await.unwrap_or(false) };
        if let Some(node) = first(self.candidates(&origin), connects).await {
            return Some(node);
        }
        // One that this node only reaches on a detour cannot be asked, but others may go through it.
        let is_cut_off = |node: &NodeName| *node != self.me.name && self.is_cut_off_from(node);
        if !self.replica.state().roster().any(|it| is_cut_off(&it.name)) {
            return None;
        }
        let mut used = self.nodes.ask_all(&GetFallbacks).await.into_values().flatten().flatten();
        Some(used.find(|it| it.endpoint == *endpoint && is_cut_off(&it.through))?.through)
    }

    /// A node that holds a working connector of `tunnel`. Of those that are `failing` here, only a
    /// silent one may work there.
    pub(super) async fn find_other_connector(
        &self,
        tunnel: &str,
        failing: &[(u64, ConnectorState)],
    ) -> Option<NodeName> {
        let holders = self.holders(tunnel).into_iter().map(|it| it.name).collect();
        let fails = |id| failing.iter().any(|it| it.0 == id && it.1 != ConnectorState::Silent);
        let works = |(it, state): &(Connected, ConnectorState)| {
            it.tunnel.as_str() == tunnel && *state == ConnectorState::Up && !fails(it.id)
        };
        let holds = |node| async move {
            self.nodes
                .ask(&node, &wire::tunnel::GetConnectorStates)
                .await
                .is_ok_and(|all| all.iter().any(works))
        };
        first(holders, holds).await
    }

    /// A few live nodes that may connect to `origin`. A firewall most likely admits the shields that
    /// fetch from it. Among equals, each search takes others.
    fn candidates(&self, origin: &Origin) -> Vec<NodeName> {
        let state = self.replica.state();
        let mesh = self.neighbours.mesh();
        let able = state.roster().filter(|it| mesh.lives(&it.name) && may_connect(it, origin));
        let mut able: Vec<&Member> = able.collect();
        able.sort_by_cached_key(|it| (!it.tiers.contains(Tier::Shield), rand::random::<u32>()));
        let region = self.member().region;
        let (near, mut far): (Vec<_>, Vec<_>) =
            able.into_iter().partition(|it| it.region == region);
        let nearest = serve::shield_region(origin, &state, &*self.neighbours);
        if let Some(at) = far.iter().position(|it| Some(&it.region) == nearest.as_ref()) {
            far.swap(0, at);
        }
        let asked = near.iter().take(ASKED_MAX).chain(far.iter().take(ASKED_MAX));
        asked.map(|it| it.name.clone()).collect()
    }

    /// An origin at `endpoint`, and whether it speaks TLS there. No other address is probed.
    fn origin_at(&self, endpoint: &Endpoint) -> Option<(Origin, bool)> {
        let state = self.replica.state();
        let mut origins = state.served_distributions().flat_map(|site| &site.origins);
        let origin = origins.find(|origin| endpoint.is_of(origin))?;
        Some((origin.clone(), uses_tls_at(origin, &endpoint.domain_name, endpoint.port)?))
    }
}

/// The first of `nodes` that turns out to be good.
pub(super) async fn first<F: Future<Output = bool>>(
    nodes: Vec<NodeName>,
    is_good: impl Fn(NodeName) -> F,
) -> Option<NodeName> {
    let ask = |node: NodeName| is_good(node.clone()).map(|it| it.then_some(node));
    let responses: FuturesUnordered<_> = nodes.into_iter().map(ask).collect();
    responses.filter_map(ready).next().await
}

fn may_connect(member: &Member, origin: &Origin) -> bool {
    !origin.is_relayed() || member.is_among(&origin.via)
}
