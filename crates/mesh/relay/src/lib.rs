//! Connections to origins that not every node reaches: through a connector, through a node that
//! the origin's `via` names, or through a fallback. Only bytes are relayed. HTTP and TLS stay at the
//! node that asks. `requests` is the other kind of relaying: whole requests, for speed.

mod detours;
mod local_origins;
mod pauses;
mod probes;
mod requests;
pub mod connectors;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::State;
use follow::Replica;
use follow::nodes::Nodes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use machine::Machine;
use membership::{Gossip, Neighbours};
use model::limits::HANDSHAKE;
use model::limits::tunnels::RELAYED_MAX;
use model::origin::{local_name, tunnel_name};
use model::{Member, Moment, NodeName, Origin};
use origins::{Outbound, Relayed};
use parking_lot::Mutex;
use ports::{Members, OriginAnswer, OriginRequest};
use serve::Quota;
use transport::pipe::{self, Duplex, Pipe};
use transport::{Channel, Links, Target};
use wire::hello::Kind;
use wire::origins::{Endpoint, uses_tls_at};
use wire::tunnel::{self, Dial};

use crate::connectors::Connectors;

pub use detours::Detours;
pub use local_origins::LocalOrigins;
pub use pauses::Pauses;

/// How long other nodes are preferred to one through which a connection has failed: until gossip
/// has told that it is dead, or has lost its connector.
const AVOIDED: Duration = Duration::from_secs(3);
/// Nodes that are tried for one connection.
const ATTEMPTS_MAX: usize = 3;

/// Until when a node is avoided for a `domain_name`.
type Avoided = Mutex<HashMap<(NodeName, String), Moment>>;

pub struct Relay {
    pub me: Member,
    pub connectors: Arc<Connectors>,
    pub local_origins: Arc<LocalOrigins>,
    pub replica: Arc<Replica>,
    pub gossip: Arc<Gossip>,
    pub neighbours: Arc<Neighbours>,
    pub links: Links,
    pub nodes: Arc<dyn Nodes>,
    pub avoided: Arc<Avoided>,
    /// The connections through each node, by `domain_name`.
    pub open: Mutex<HashMap<NodeName, Arc<Quota<String>>>>,
    pub pauses: Pauses,
    pub detours: Detours,
}

impl fmt::Debug for Relay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Relay")
    }
}

impl origins::Relay for Relay {
    fn open<'a>(
        &'a self,
        domain_name: &'a str,
        port: u16,
        via: &'a [NodeName],
        is_websocket: bool,
    ) -> BoxFuture<'a, Result<Option<Box<dyn Relayed>>, String>> {
        if let Some(site) = self.own_local(domain_name, via) {
            let dial = Dial { domain_name: domain_name.to_owned(), port };
            return self
                .open_local_or_other(site, dial, via)
                .map(|opened| opened.map(Some))
                .boxed();
        }
        let open = async move {
            let dial = Dial { domain_name: domain_name.to_owned(), port };
            let (nodes, failure) = match tunnel_name(domain_name) {
                Some(name) => match self.through_connector(name, &dial).await {
                    Some(opened) => return opened.map(Some),
                    None => (self.holders(name), NO_CONNECTOR.to_owned()),
                },
                None if self.member().is_among(via) => return Ok(None),
                None => (self.among(via), format!("no node or region in its via exists: {via:?}")),
            };
            let mut nodes = self.in_order(nodes, domain_name);
            nodes.truncate(ATTEMPTS_MAX);
            let (node, pipe) = self.through_any(&nodes, &dial, failure).await?;
            // It would never end by itself, and its client connects again.
            Ok(Some(if is_websocket { pipe.until(self.pauses.next(node)) } else { pipe }))
        };
        open.map(|opened| Ok(opened?.map(|pipe| Box::new(pipe) as _))).boxed()
    }

    fn revalidate(&self, origin: &Origin, request: &mut OriginRequest) -> Option<OriginAnswer> {
        let site = self.own_local(&origin.domain_name, &origin.via)?;
        self.local_origins.revalidate(site, &self.replica, request)
    }

    fn wait_for_restart<'a>(&'a self, via: &'a [NodeName]) -> BoxFuture<'a, ()> {
        self.hold(via).boxed()
    }

    fn find_fallback(&self, to: Endpoint) -> BoxFuture<'_, Option<NodeName>> {
        Box::pin(async move {
            let node = self.find_connecting(&to).await?;
            self.avoided.lock().remove(&(node.clone(), to.domain_name));
            Some(node)
        })
    }

    fn open_fallback(
        &self,
        node: NodeName,
        to: Endpoint,
    ) -> BoxFuture<'_, Option<Box<dyn Relayed>>> {
        Box::pin(async move {
            if self.pauses.has(&node) {
                return None;
            }
            let dial = Dial { domain_name: to.domain_name, port: to.port };
            let nodes = [node];
            let [node] = &nodes;
            let is_usable =
                self.neighbours.mesh().lives(node) && !self.is_avoided(node, &dial.domain_name);
            let (_, pipe) = match is_usable {
                true => self.through_any(&nodes, &dial, String::new()).await.ok()?,
                false => self.on_detour(&nodes, &dial).await?,
            };
            Some(Box::new(pipe) as _)
        })
    }
}

const NO_CONNECTOR: &str = "no connector is running: start `shoal tunnel run` beside the origin";

impl Relay {
    /// Connects to an origin for another node, and moves the bytes.
    pub async fn answer(&self, origins: &Outbound, from: &NodeName, mut channel: Channel) {
        let Ok(Ok(Some(frame))) = tokio::time::timeout(HANDSHAKE, channel.receiver.next()).await
        else {
            return;
        };
        let Ok(dial) = Dial::decode(&frame) else { return };
        pipe::splice(channel, self.connect(origins, from, &dial).await).await;
    }

    async fn connect(
        &self,
        origins: &Outbound,
        from: &NodeName,
        dial: &Dial,
    ) -> Result<Box<dyn Duplex>, String> {
        let me = &self.me.name;
        if let Some(name) = tunnel_name(&dial.domain_name) {
            let pipe = self.through_connector(name, dial).await;
            return Ok(Box::new(pipe.ok_or_else(|| format!("{me} has lost its connector"))??));
        }
        // A peer reaches nothing through this node that no site names.
        let found = configured(&self.replica.state(), &self.member(), dial);
        let (origin, tls) = found.first().ok_or_else(|| format!("no site reaches it via {me}"))?;
        if let Some(site) = origin.local() {
            return self.open_local(site).await;
        }
        let explain = |error| format!("at {me}, {error}");
        // A peer that may connect by itself has chosen this node as its fallback: that cannot loop.
        // A dial has no `via`, so all origins that it may mean must have the same.
        let may_fall_back = !origin.via.is_empty()
            && found.iter().all(|(other, _)| other.via == origin.via)
            && self.replica.state().member(from).is_some_and(|it| !it.is_among(&origin.via));
        Ok(match may_fall_back {
            true => Box::new(origins.connect_with_fallback(origin, *tls).await.map_err(explain)?),
            false => Box::new(origins.connect(origin, *tls).await.map_err(explain)?),
        })
    }

    /// The site whose folder or socket `domain_name` is, if this node is to open it.
    fn own_local<'a>(&self, domain_name: &'a str, via: &[NodeName]) -> Option<&'a str> {
        local_name(domain_name).filter(|_| via.is_empty() || self.member().is_among(via))
    }

    /// If this node lacks the folder of `site`, another one in `via` may have a copy.
    async fn open_local_or_other(
        &self,
        site: &str,
        dial: Dial,
        via: &[NodeName],
    ) -> Result<Box<dyn Relayed>, String> {
        let failure = match self.open_local(site).await {
            Ok(opened) => return Ok(Box::new(opened)),
            Err(failure) => failure,
        };
        let mut nodes = self.in_order(self.among(via), &dial.domain_name);
        nodes.retain(|node| *node != self.me.name);
        nodes.truncate(ATTEMPTS_MAX);
        if nodes.is_empty() {
            return Err(failure);
        }
        Ok(Box::new(self.through_any(&nodes, &dial, failure).await?.1))
    }

    async fn open_local(&self, site: &str) -> Result<Box<dyn Duplex>, String> {
        let me = &self.me.name;
        let missing = || {
            format!("{me} has no folder or socket for {site}: run `shoal folder {site} PATH` there")
        };
        let origin = self.local_origins.get(site).ok_or_else(missing)?;
        if let Some(other) = self.local_origins.guarding_site(site, &self.replica) {
            return Err(format!("the site {other} guards this folder: give {site} a domain"));
        }
        let all = self.local_origins.clone();
        let replica = self.replica.clone();
        let site = site.to_owned();
        let is_allowed = move || all.guarding_site(&site, &replica).is_none();
        let opened = origin.connect_while(Box::new(is_allowed)).await;
        Ok(Box::new(opened.map_err(|error| format!("{me} cannot open it: {}", error.kind()))?))
    }

    /// A connection through a connector of this node. While all of these fail, it leads through a
    /// node that holds another one, if there is any.
    async fn through_connector(&self, tunnel: &str, dial: &Dial) -> Option<Result<Pipe, String>> {
        let failing = self.connectors.all_failing(tunnel);
        if !failing.is_empty()
            && let Some(node) = self.find_other_connector(tunnel, &failing).await
            && let Ok(pipe) = self.through(&node, dial).await
        {
            return Some(Ok(pipe));
        }
        self.connectors.open(tunnel).await
    }

    /// The nodes that say that they hold a connector of the tunnel `name`.
    pub fn holders(&self, name: &str) -> Vec<Member> {
        let state = self.replica.state();
        let mark = tunnel::mark(state.secret(), name);
        let heard = self.gossip.heard();
        let holders =
            heard.iter().filter(|(_, it)| it.sign.live && it.facts.tunnels.contains(&mark));
        let mut nodes = self.connectors.announced(name);
        nodes.extend(holders.map(|(node, _)| node.clone()));
        nodes.iter().filter_map(|node| state.member(node).cloned()).collect()
    }

    /// This node, in the region that it is in now.
    pub fn member(&self) -> Member {
        self.replica.state().member(&self.me.name).unwrap_or(&self.me).clone()
    }

    /// Whether an origin is reached via this node.
    pub fn is_in_a_via(&self) -> bool {
        let me = self.member();
        let state = self.replica.state();
        state.served_distributions().flat_map(|site| &site.origins).any(|it| me.is_among(&it.via))
    }

    fn among(&self, via: &[NodeName]) -> Vec<Member> {
        self.replica.state().roster().filter(|member| member.is_among(via)).cloned().collect()
    }

    /// Those that work first. Of these, those of this region in random order, and then the nearest.
    fn in_order(&self, mut nodes: Vec<Member>, domain_name: &str) -> Vec<NodeName> {
        let mesh = self.neighbours.mesh();
        let region = self.member().region;
        nodes.sort_by_cached_key(|node| {
            let is_far = node.region != region;
            (
                !mesh.lives(&node.name),
                self.pauses.has(&node.name),
                self.is_avoided(&node.name, domain_name),
                is_far.then(|| self.rtt_to(&node.name).unwrap_or(Duration::MAX)),
                rand::random::<u32>(),
            )
        });
        nodes.into_iter().map(|node| node.name).collect()
    }

    fn is_avoided(&self, node: &NodeName, domain_name: &str) -> bool {
        let mut avoided = self.avoided.lock();
        let now = Machine.now();
        avoided.retain(|_, until| now < *until);
        avoided.contains_key(&(node.clone(), domain_name.to_owned()))
    }

    /// The RTT to `node`, if a connection to it is open.
    pub fn rtt_to(&self, node: &NodeName) -> Option<Duration> {
        if *node == self.me.name {
            return Some(Duration::ZERO);
        }
        self.links.rtt(node).now_or_never()?
    }

    /// A connection through the first of `nodes` that this one reaches, or else on a detour to one.
    /// It comes with the node at the other end of its stream.
    async fn through_any(
        &self,
        nodes: &[NodeName],
        dial: &Dial,
        mut failure: String,
    ) -> Result<(NodeName, Pipe), String> {
        if let Some(opened) = self.on_known_detour(nodes, dial).await {
            return Ok(opened);
        }
        for node in nodes {
            match self.through(node, dial).await {
                Ok(pipe) => return Ok((node.clone(), pipe)),
                Err(reason) => failure = format!("through {node}: {reason}"),
            }
        }
        self.on_detour(nodes, dial).await.ok_or(failure)
    }

    async fn through(&self, node: &NodeName, dial: &Dial) -> Result<Pipe, String> {
        self.open_pipe(node, dial, Kind::Dial, dial.encode()).await
    }

    /// The connection for `dial`, on a stream to `node` that begins with `frame`.
    async fn open_pipe(
        &self,
        node: &NodeName,
        dial: &Dial,
        kind: Kind,
        frame: Bytes,
    ) -> Result<Pipe, String> {
        let new = || Arc::new(Quota::new(RELAYED_MAX));
        let quota = self.open.lock().entry(node.clone()).or_insert_with(new).clone();
        let permit = quota.permit(&dial.domain_name).ok_or("too many connections are open")?;
        let avoided = self.avoided.clone();
        let key = (node.clone(), dial.domain_name.clone());
        let avoid = move || {
            avoided.lock().insert(key.clone(), Machine.now().plus(AVOIDED));
        };
        let opened = async {
            let mut channel = self.links.open(&Target::Node(node.clone()), kind).await?;
            channel.sender.send(frame).await.map(|()| channel)
        };
        match opened.await {
            Ok(channel) => Ok(Pipe::new(channel).holding(permit).inspect_errors(avoid)),
            Err(error) => {
                avoid();
                Err(error.to_string())
            }
        }
    }
}

/// The origins at this address that `me` may connect to, and whether each speaks TLS there.
fn configured(state: &State, me: &Member, dial: &Dial) -> Vec<(Origin, bool)> {
    let origins = state.served_distributions().flat_map(|site| &site.origins);
    let own = origins.filter(|it| it.via.is_empty() || me.is_among(&it.via));
    own.filter_map(|it| uses_tls_at(it, &dial.domain_name, dial.port).map(|tls| (it.clone(), tls)))
        .collect()
}
