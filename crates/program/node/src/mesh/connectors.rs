//! The connectors of tunnels that this node holds, and new ones that other nodes have announced.
//!
//! A token is judged by the state that this node has, also without a lease: sites are served
//! without a quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use control::State;
use flow::nearest::NOTICEABLE;
use follow::Replica;
use follow::nodes::Nodes;
use futures_util::FutureExt;
use model::limits::tunnels::{CONNECTORS_MAX, TUNNEL_NODES_MAX, TUNNELS_HELD_MAX};
use model::resource::{Document, Kind};
use model::{DefinitionName, DistributionName, Member, Moment, NodeName, Tier, TokenSecret};
use serve::lock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use transport::Sender;
use transport::pipe::Pipe;
use transport::tunnel::{Applicant, Downlink};
use wire::tunnel::{self, Announce, Connected, Welcome};

use crate::system::host::Machine;

/// How often the expiry of a token is checked, if the state does not change.
const REVIEW: Duration = Duration::from_secs(1);
/// How long an announcement counts. By then gossip tells the same.
const ANNOUNCED: Duration = Duration::from_secs(5);
/// How often a connector that cannot reach its origin is probed: at first, and at least.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);
const PROBE_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// Longer than a connector tries to connect. Without a refusal by then, it has connected.
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);

pub(crate) struct Connectors {
    me: NodeName,
    replica: Arc<Replica>,
    nodes: Arc<dyn Nodes>,
    held: Mutex<Vec<Arc<Connector>>>,
    /// Until when each counts.
    announced: Mutex<BTreeMap<Announce, Moment>>,
}

struct Connector {
    tunnel: DefinitionName,
    id: u64,
    link: Downlink,
    since: u64,
    /// Each open connection has a clone.
    connections: Arc<()>,
    /// Whether it has refused its last connection, or has joined others and not connected yet.
    is_failing: Arc<AtomicBool>,
}

/// Lists a connector until it is dropped.
struct Listed<'a>(&'a Connectors, Arc<Connector>);

impl Connectors {
    pub(crate) fn new(me: NodeName, replica: Arc<Replica>, nodes: Arc<dyn Nodes>) -> Connectors {
        Connectors { me, replica, nodes, held: Mutex::default(), announced: Mutex::default() }
    }

    /// Holds a connector until its connection ends, or its token does.
    pub(crate) async fn serve(&self, Applicant { link, hello, updates }: Applicant) {
        let Some(tunnel) = self.judge(&link, hello.secret) else {
            return tracing::debug!(address = %link.address(), "a connector was refused");
        };
        let since = Machine.since_1970().as_secs();
        let is_failing = Arc::new(AtomicBool::new(self.rtt(tunnel.as_str()).is_some()));
        let connector =
            Connector { tunnel, id: hello.id, link, since, is_failing, connections: Arc::new(()) };
        let Some(Listed(_, connector)) = &self.list(connector) else { return };
        let Connector { tunnel, link, .. } = &**connector;
        tracing::info!(%tunnel, address = %link.address(), "a connector has connected");
        // Once the connector is welcomed, and says so, requests to any node must find it.
        let announce = Announce { tunnel: tunnel.clone(), node: self.me.clone() };
        let announced = self.nodes.ask_all(&announce);
        tokio::select! {
            biased;
            () = link.run() => {}
            () = connector.probe_while_failing() => {}
            () = announced.then(|_| self.review(link, hello.secret, updates)) => {}
        }
        tracing::info!(%tunnel, address = %link.address(), "a connector has disconnected");
    }

    /// A connection through a connector of `tunnel`: of the nearest that work, the one that has the
    /// fewest. `None` if there is none.
    pub(crate) async fn open(&self, tunnel: &str) -> Option<Pipe> {
        loop {
            let near = self.rtt(tunnel).unwrap_or_default() * 2 + NOTICEABLE;
            let connector = {
                let held = lock(&self.held);
                let own =
                    held.iter().filter(|it| it.tunnel.as_str() == tunnel && it.link.is_open());
                own.min_by_key(|it| {
                    (it.is_failing(), it.link.lowest_rtt() > near, it.connections())
                })?
                .clone()
            };
            let counted = connector.connections.clone();
            if let Ok(pipe) = connector.link.open().await {
                let is_failing = connector.is_failing.clone();
                let note =
                    move |has_connected: bool| is_failing.store(!has_connected, Ordering::Relaxed);
                return Some(pipe.holding(counted).inspect_connected(note));
            }
        }
    }

    /// The RTT to the nearest connector of `tunnel` that works.
    pub(crate) fn rtt(&self, tunnel: &str) -> Option<Duration> {
        let held = lock(&self.held);
        let working = held.iter().filter(|it| it.tunnel.as_str() == tunnel && !it.is_failing());
        working.map(|it| it.link.lowest_rtt()).min()
    }

    /// The ids of the connectors of `tunnel`; none if one of them works.
    pub(crate) fn all_failing(&self, tunnel: &str) -> Vec<u64> {
        let held = lock(&self.held);
        let own = held.iter().filter(|it| it.tunnel.as_str() == tunnel);
        own.map(|it| it.is_failing().then_some(it.id)).collect::<Option<_>>().unwrap_or_default()
    }

    pub(crate) fn note(&self, announce: Announce) {
        let now = Machine.now();
        let mut announced = lock(&self.announced);
        announced.retain(|_, until| now < *until);
        announced.insert(announce, now.plus(ANNOUNCED));
    }

    /// The other nodes that have just announced a connector of `tunnel`.
    pub(crate) fn announced(&self, tunnel: &str) -> BTreeSet<NodeName> {
        let now = Machine.now();
        let counts = |it: &Announce| it.tunnel.as_str() == tunnel && it.node != self.me;
        let announced = lock(&self.announced);
        let recent = announced.iter().filter(|(it, until)| now < **until && counts(it));
        recent.map(|(it, _)| it.node.clone()).collect()
    }

    /// The marks of the tunnels, for gossip.
    pub(crate) fn marks(&self) -> Vec<u32> {
        let state = self.replica.state();
        let held = lock(&self.held);
        let marks = held.iter().map(|it| tunnel::mark(state.secret(), it.tunnel.as_str()));
        marks.collect::<BTreeSet<_>>().into_iter().collect()
    }

    pub(crate) fn describe(&self) -> Vec<Connected> {
        let describe = |connector: &Arc<Connector>| Connected {
            tunnel: connector.tunnel.clone(),
            id: connector.id,
            address: connector.link.address(),
            rtt: connector.link.rtt(),
            connections: connector.connections() as u32,
            since: connector.since,
        };
        lock(&self.held).iter().map(describe).collect()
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
        let mut held = lock(&self.held);
        let own = held.iter().filter(|it| it.tunnel == new.tunnel).count();
        let tunnels = held.iter().map(|it| &it.tunnel).collect::<BTreeSet<_>>().len();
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

impl Connector {
    fn is_failing(&self) -> bool {
        self.is_failing.load(Ordering::Relaxed)
    }

    /// Finds out with empty connections when it works, so that no request has to. Never returns.
    async fn probe_while_failing(&self) {
        let mut pause = PROBE_INTERVAL;
        loop {
            if self.is_failing()
                && let Ok(mut pipe) = self.link.open().await
            {
                drop(pipe.shutdown().await);
                let read = tokio::time::timeout(PROBE_TIMEOUT, pipe.read_u8()).await;
                let is_refused =
                    matches!(read, Ok(Err(it)) if it.kind() == ErrorKind::ConnectionRefused);
                self.is_failing.store(is_refused, Ordering::Relaxed);
            }
            tokio::time::sleep(pause).await;
            pause = match self.is_failing() {
                true => PROBE_INTERVAL_MAX.min(pause * 2),
                false => PROBE_INTERVAL,
            };
        }
    }

    fn connections(&self) -> usize {
        Arc::strong_count(&self.connections) - 1
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        lock(&self.0.held).retain(|other| !Arc::ptr_eq(other, &self.1));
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
