//! The connectors of tunnels that this node holds, and new ones that other nodes have announced.
//!
//! A token is judged by the state that this node has, also without a lease: sites are served
//! without a quorum.

mod connector;

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use control::State;
use flow::nearest::NOTICEABLE;
use follow::Replica;
use follow::nodes::Nodes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use machine::Machine;
use model::limits::tunnels::{CONNECTORS_MAX, TUNNEL_NODES_MAX, TUNNELS_HELD_MAX};
use model::resource::{Document, Kind};
use model::sort;
use model::{DefinitionName, DistributionName, Member, Moment, NodeName, Tier, TokenSecret};
use parking_lot::Mutex;
use transport::pipe::Pipe;
use transport::tunnel::{Applicant, Downlink};
use transport::{LinkError, Sender};
use wire::tunnel::{self, Announce, Connected, ConnectorState, RetireConnections, Welcome};

use connector::Connector;

/// How often the expiry of a token is checked, if the state does not change.
const REVIEW: Duration = Duration::from_secs(1);
/// How long an announcement counts. By then gossip tells the same.
const ANNOUNCED: Duration = Duration::from_secs(5);
/// How often the state of a connector is looked at.
const TICK: Duration = Duration::from_millis(50);
/// How often the connections through a draining connector are retired.
const RETIRE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a connector may be silent while another one works. Then it is disconnected, so that its
/// requests are retried. Two on one line are back within that time of each other.
const SILENT_MAX: Duration = Duration::from_secs(1);
/// How often other nodes are asked for such a one.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);
/// How long a connection is awaited beyond two RTTs before the next connector is tried too.
const STAGGER: Duration = Duration::from_millis(250);
const REPLACED: &str = "it was silent, and another connector has taken over";

pub struct Connectors {
    me: NodeName,
    replica: Arc<Replica>,
    nodes: Arc<dyn Nodes>,
    held: Mutex<Vec<Arc<Connector>>>,
    /// Until when each counts.
    announced: Mutex<Vec<(Announce, Moment)>>,
}

/// Lists a connector until it is dropped.
struct Listed<'a>(&'a Connectors, Arc<Connector>);

impl Connectors {
    pub fn new(me: NodeName, replica: Arc<Replica>, nodes: Arc<dyn Nodes>) -> Connectors {
        Connectors { me, replica, nodes, held: Mutex::default(), announced: Mutex::default() }
    }

    /// Holds a connector until its connection ends, or its token does.
    pub async fn serve(&self, Applicant { link, hello, updates }: Applicant) {
        let Some(tunnel) = self.judge(&link, hello.secret) else {
            return tracing::debug!(address = %link.address(), "a connector was refused");
        };
        let connector = Connector::new(tunnel, hello.id, link);
        let Some(Listed(_, connector)) = &self.list(connector) else { return };
        let Connector { tunnel, link, .. } = &**connector;
        tracing::info!(%tunnel, address = %link.address(), "a connector has connected");
        // Once the connector is welcomed, and says so, requests to any node must find it.
        let announce = Announce { tunnel: tunnel.clone(), node: self.me.clone() };
        let announced = self.nodes.ask_all(&announce);
        tokio::select! {
            biased;
            () = link.run() => {}
            () = connector.probe() => {}
            () = self.watch(connector) => {}
            () = announced.then(|_| self.review(link, hello.secret, updates)) => {}
        }
        tracing::info!(%tunnel, address = %link.address(), "a connector has disconnected");
    }

    /// A connection through a connector of `tunnel`, or why they cannot connect. `None` if there is
    /// no connector.
    pub async fn open(&self, tunnel: &str) -> Option<Result<Pipe, String>> {
        let mut tried = Vec::new();
        let mut attempts = FuturesUnordered::new();
        let mut refusal = None;
        loop {
            let all = self.ranked(tunnel);
            let mut stagger = STAGGER;
            match all.iter().find(|it| !tried.iter().any(|other| Arc::ptr_eq(it, other))).cloned() {
                Some(next) => {
                    // A pool may have another member, and a silent connector may be replaced.
                    let has_alternative = all.len() > 1 || next.state() != ConnectorState::Up;
                    stagger += next.link.rtt() * 2;
                    tried.push(next.clone());
                    attempts.push(async move { next.open(has_alternative).await });
                }
                None if attempts.is_empty() => return refusal.map(Err),
                None => {}
            }
            match tokio::time::timeout(stagger, attempts.next()).await {
                Ok(Some(Ok(pipe))) => return Some(Ok(pipe)),
                Ok(Some(Err(LinkError::Refused(reason)))) => refusal = Some(reason),
                Ok(Some(Err(_)) | None) | Err(_) => {}
            }
        }
    }

    /// The connectors of `tunnel` by their state, their distance, and then their connections.
    fn ranked(&self, tunnel: &str) -> Vec<Arc<Connector>> {
        let near = self.rtt(tunnel).unwrap_or_default() * 2 + NOTICEABLE;
        let mut all = self.of(tunnel);
        // A connector that has dialled again closes its older connection once that is unused.
        let latest: BTreeMap<_, _> = all.iter().map(|it| (it.id, it.clone())).collect();
        all.retain(|it| Arc::ptr_eq(it, &latest[&it.id]));
        all.sort_by_cached_key(|it| (it.state(), it.link.lowest_rtt() > near, it.connections()));
        all
    }

    fn of(&self, tunnel: &str) -> Vec<Arc<Connector>> {
        let held = self.held.lock();
        held.iter()
            .filter(|it| it.tunnel.as_str() == tunnel && it.link.is_open())
            .cloned()
            .collect()
    }

    /// The RTT to the nearest connector of `tunnel` that works.
    pub fn rtt(&self, tunnel: &str) -> Option<Duration> {
        let working = self.of(tunnel).into_iter().filter(|it| it.state() == ConnectorState::Up);
        working.map(|it| it.link.lowest_rtt()).min()
    }

    /// The ids and states of the connectors of `tunnel`; none if one of them works.
    pub(crate) fn all_failing(&self, tunnel: &str) -> Vec<(u64, ConnectorState)> {
        let all = Vec::from_iter(self.of(tunnel).iter().map(|it| (it.id, it.state())));
        if all.iter().any(|(_, state)| *state == ConnectorState::Up) { Vec::new() } else { all }
    }

    /// Logs the state of `connector`, and takes requests away from it while it is silent or
    /// draining. Returns when another one replaces it.
    async fn watch(&self, connector: &Connector) {
        let Connector { tunnel, link, .. } = connector;
        let mut known = ConnectorState::Up;
        let mut retired_at = Moment::START;
        let mut needed_at = Machine.now();
        while Machine.now().since(needed_at) < SILENT_MAX {
            tokio::time::sleep(TICK).await;
            let state = connector.state();
            let is_new = std::mem::replace(&mut known, state) != state;
            if is_new {
                tracing::warn!(%tunnel, address = %link.address(), "a connector {}", describe(state));
            }
            let is_due = Machine.now().since(retired_at) >= RETIRE_INTERVAL;
            if state == ConnectorState::Silent && is_new
                || state == ConnectorState::Draining && is_due
            {
                retired_at = Machine.now();
                let nodes = self.nodes.clone();
                let query = RetireConnections(tunnel.clone());
                // It ends with the timeout of the query.
                tokio::spawn(async move { nodes.ask_all(&query).await });
            }
            if state != ConnectorState::Silent || !self.has_other(connector).await {
                needed_at = Machine.now();
            }
        }
        link.close(REPLACED);
    }

    /// Whether another connector of the same tunnel works, at any node.
    async fn has_other(&self, connector: &Connector) -> bool {
        let replaces = |(it, state): &(Connected, ConnectorState)| {
            it.tunnel == connector.tunnel && it.id != connector.id && *state == ConnectorState::Up
        };
        if self.states().iter().any(replaces) {
            return true;
        }
        tokio::time::sleep(SEARCH_INTERVAL).await;
        let nodes = nodes_for(&self.replica.state(), &connector.tunnel).into_iter();
        let asked = FuturesUnordered::from_iter(nodes.map(|(node, _)| async move {
            self.nodes.ask(&node, &wire::tunnel::GetConnectorStates).await
        }));
        asked.any(|held| ready(held.is_ok_and(|all| all.iter().any(replaces)))).await
            && connector.link.is_silent()
    }

    pub fn note(&self, announce: Announce) {
        let now = Machine.now();
        let mut announced = self.announced.lock();
        announced.retain(|(known, until)| now < *until && *known != announce);
        announced.push((announce, now.plus(ANNOUNCED)));
    }

    /// The other nodes that have just announced a connector of `tunnel`.
    pub fn announced(&self, tunnel: &str) -> BTreeSet<NodeName> {
        let now = Machine.now();
        let counts = |it: &Announce| it.tunnel.as_str() == tunnel && it.node != self.me;
        let announced = self.announced.lock();
        let recent = announced.iter().filter(|(it, until)| now < *until && counts(it));
        recent.map(|(it, _)| it.node.clone()).collect()
    }

    /// The marks of the tunnels, for gossip.
    pub fn marks(&self) -> Vec<u32> {
        let state = self.replica.state();
        let held = self.held.lock();
        let marks = held.iter().map(|it| tunnel::mark(state.secret(), it.tunnel.as_str()));
        sort::distinct(marks)
    }

    pub fn describe(&self) -> Vec<Connected> {
        self.held.lock().iter().map(|it| it.describe()).collect()
    }

    pub fn states(&self) -> Vec<(Connected, ConnectorState)> {
        self.held.lock().iter().map(|it| (it.describe(), it.state())).collect()
    }

    /// The tunnel that `secret` is for. Without one, the connection is closed.
    fn judge(&self, link: &Downlink, secret: TokenSecret) -> Option<DefinitionName> {
        let state = self.replica.state();
        if state.member(&self.me).is_none() {
            link.close("the node is not in the mesh");
            return None;
        }
        let token = state.authenticate_tunnel(secret, Machine.since_1970().as_secs());
        let name = token.map(|token| token.name.clone());
        if name.is_none() {
            link.revoke();
        }
        name
    }

    fn list(&self, new: Connector) -> Option<Listed<'_>> {
        let mut held = self.held.lock();
        let is_own = |it: &&Arc<Connector>| it.tunnel == new.tunnel && it.link.is_open();
        // A connector that crashes again and again leaves many silent connections.
        if held.iter().filter(is_own).count() >= CONNECTORS_MAX
            && let Some(old) = held.iter().filter(is_own).find(|it| it.link.is_silent())
        {
            old.link.close(REPLACED);
        }
        let own = held.iter().filter(is_own).count();
        let tunnels = sort::distinct(held.iter().map(|it| &it.tunnel)).len();
        if own >= CONNECTORS_MAX {
            new.link.close(&format!("the node has {CONNECTORS_MAX} connectors of this tunnel"));
        } else if own == 0 && tunnels >= TUNNELS_HELD_MAX && !self.make_room(&mut held, &new.tunnel)
        {
            new.link.close(&format!("the node has {TUNNELS_HELD_MAX} tunnels: add a node"));
        } else {
            held.push(Arc::new(new));
            return held.last().map(|connector| Listed(self, connector.clone()));
        }
        None
    }

    /// Disconnects a tunnel of the site with the most, if `new` is of one with far fewer.
    fn make_room(&self, held: &mut Vec<Arc<Connector>>, new: &DefinitionName) -> bool {
        let state = self.replica.state();
        let tunnels = held.iter().map(|it| (site_of(&state, &it.tunnel), it.tunnel.clone()));
        let Some(tunnel) = displaced(tunnels, &site_of(&state, new)) else { return false };
        for connector in held.extract_if(.., |it| it.tunnel == tunnel) {
            connector.link.close("the node needs room for another site's tunnel: add a node");
        }
        true
    }

    /// Tells a connector of the nodes as they change, until its token is no longer valid.
    async fn review(&self, link: &Downlink, secret: TokenSecret, mut updates: Sender) {
        let mut told = None;
        loop {
            let applied = self.replica.applied();
            let Some(tunnel) = self.judge(link, secret) else { return };
            let welcome = Welcome { nodes: nodes_for(&self.replica.state(), &tunnel), tunnel };
            if told.as_ref() != Some(&welcome) {
                // A connector that does not read must not outlast its token.
                let sent = tokio::time::timeout(REVIEW, updates.send(welcome.encode())).await;
                if !matches!(sent, Ok(Ok(()))) {
                    return link.close("the connector does not read");
                }
                told = Some(welcome);
            }
            let has_changed = || (self.replica.applied() != applied).then_some(());
            drop(tokio::time::timeout(REVIEW, self.replica.changed().until(has_changed)).await);
        }
    }
}

/// The site that a tunnel counts for; `None` if it is for all.
fn site_of(state: &State, tunnel: &DefinitionName) -> Option<DistributionName> {
    let Document::Token(token) = state.document(Kind::Token, tunnel.as_str())? else { return None };
    token.distributions.as_ref()?.first().cloned()
}

/// The tunnel that gives way to a new one of `site`. Its own site then still has as many.
fn displaced<S: Ord, T: Ord>(held: impl Iterator<Item = (S, T)>, site: &S) -> Option<T> {
    let mut by_site = BTreeMap::<S, BTreeSet<T>>::new();
    for (site, tunnel) in held {
        by_site.entry(site).or_default().insert(tunnel);
    }
    let own = by_site.get(site).map_or(0, BTreeSet::len);
    by_site.into_values().max_by_key(BTreeSet::len).filter(|it| it.len() > own + 1)?.pop_last()
}

/// Shields if there are two, since they ask origins most; else all nodes.
fn nodes_for(state: &State, tunnel: &DefinitionName) -> Vec<(NodeName, std::net::SocketAddr)> {
    let is_shield = |member: &&Member| member.tiers.contains(Tier::Shield);
    let has_shields = state.roster().filter(is_shield).count() >= 2;
    let mut nodes: Vec<_> = state.roster().filter(|it| !has_shields || is_shield(it)).collect();
    nodes.sort_by_cached_key(|it| state.secret().mark(&format!("{tunnel} {}", it.name)));
    nodes.into_iter().take(TUNNEL_NODES_MAX).map(|it| (it.name.clone(), it.address)).collect()
}

fn describe(state: ConnectorState) -> &'static str {
    match state {
        ConnectorState::Up => "works again",
        ConnectorState::Draining => "is draining",
        ConnectorState::OriginDown => "cannot connect to its origin",
        ConnectorState::Silent => "is silent",
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        self.0.held.lock().retain(|other| !Arc::ptr_eq(other, &self.1));
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_site_with_more_than_its_share_loses_a_tunnel() {
        let held = [("a", 1), ("a", 2), ("b", 3), ("b", 3), ("b", 3)];
        let lost = ["a", "b", "c"].map(|site| super::displaced(held.into_iter(), &site));
        assert_eq!(lost, [None, None, Some(2)]);
    }
}
