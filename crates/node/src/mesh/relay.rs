//! Connections to origins that not every node reaches: through a connector, or through a node that
//! the origin's `via` names. Only bytes are relayed. HTTP and TLS stay at the node that asks.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use control::State;
use follow::Replica;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use membership::{Gossip, Neighbours};
use model::limits::HANDSHAKE;
use model::limits::tunnels::RELAYED_MAX;
use model::origin::tunnel_name;
use model::{Member, Moment, NodeName, Origin};
use origins::{Outbound, Relayed};
use ports::Members;
use serve::{Quota, lock};
use transport::pipe::{self, Duplex, Pipe};
use transport::{Channel, Links, Target};
use wire::hello::Kind;
use wire::tunnel::{self, Dial};

use crate::mesh::connectors::Connectors;
use crate::system::host::Machine;

/// How long other nodes are preferred to one through which a connection has failed: until gossip
/// has told that it is dead, or has lost its connector.
const AVOIDED: Duration = Duration::from_secs(3);
/// Nodes that are tried for one connection.
const ATTEMPTS_MAX: usize = 3;

/// Until when a node is avoided for a `domain_name`.
type Avoided = Mutex<BTreeMap<(NodeName, String), Moment>>;

pub(crate) struct Relay {
    pub(crate) me: Member,
    pub(crate) connectors: Arc<Connectors>,
    pub(crate) replica: Arc<Replica>,
    pub(crate) gossip: Arc<Gossip>,
    pub(crate) neighbours: Arc<Neighbours>,
    pub(crate) links: Links,
    pub(crate) avoided: Arc<Avoided>,
    /// The connections through each node, by `domain_name`.
    pub(crate) open: Mutex<BTreeMap<NodeName, Arc<Quota<String>>>>,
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
    ) -> BoxFuture<'a, Result<Option<Box<dyn Relayed>>, String>> {
        let open = async move {
            let (nodes, mut failure) = match tunnel_name(domain_name) {
                Some(name) => match self.connectors.open(name).await {
                    Some(pipe) => return Ok(Some(pipe)),
                    None => (self.holders(name), NO_CONNECTOR.to_owned()),
                },
                None if self.me.is_among(via) => return Ok(None),
                None => (self.among(via), format!("no node or region in its via exists: {via:?}")),
            };
            let dial = Dial { domain_name: domain_name.to_owned(), port };
            for node in self.in_order(nodes, domain_name).into_iter().take(ATTEMPTS_MAX) {
                match self.through(&node, &dial).await {
                    Ok(pipe) => return Ok(Some(pipe)),
                    Err(reason) => failure = format!("through {node}: {reason}"),
                }
            }
            Err(failure)
        };
        open.map(|opened| Ok(opened?.map(|pipe| Box::new(pipe) as _))).boxed()
    }
}

const NO_CONNECTOR: &str = "no connector is running: start `shoal tunnel run` beside the origin";

impl Relay {
    /// Connects to an origin for another node, and moves the bytes.
    pub(crate) async fn answer(&self, origins: &Outbound, mut channel: Channel) {
        let Ok(Ok(Some(frame))) = tokio::time::timeout(HANDSHAKE, channel.receiver.next()).await
        else {
            return;
        };
        let Ok(dial) = Dial::decode(&frame) else { return };
        pipe::splice(channel, self.connect(origins, &dial).await).await;
    }

    async fn connect(&self, origins: &Outbound, dial: &Dial) -> Result<Box<dyn Duplex>, String> {
        let me = &self.me.name;
        if let Some(name) = tunnel_name(&dial.domain_name) {
            let pipe = self.connectors.open(name).await;
            return Ok(Box::new(pipe.ok_or_else(|| format!("{me} has lost its connector"))?));
        }
        // A peer reaches nothing through this node that no site names.
        let found = configured(&self.replica.state(), &self.me, dial);
        let (origin, tls) = found.ok_or_else(|| format!("no site reaches it via {me}"))?;
        let tcp =
            origins.connect(&origin, tls).await.map_err(|error| format!("at {me}, {error}"))?;
        Ok(Box::new(tcp))
    }

    /// The nodes that say that they hold a connector of the tunnel `name`.
    fn holders(&self, name: &str) -> Vec<Member> {
        let state = self.replica.state();
        let mark = tunnel::mark(state.secret(), name);
        let heard = self.gossip.heard();
        let holders =
            heard.iter().filter(|(_, it)| it.sign.live && it.facts.tunnels.contains(&mark));
        let mut nodes = self.connectors.announced(name);
        nodes.extend(holders.map(|(node, _)| node.clone()));
        nodes.iter().filter_map(|node| state.member(node).cloned()).collect()
    }

    fn among(&self, via: &[NodeName]) -> Vec<Member> {
        self.replica.state().roster().filter(|member| member.is_among(via)).cloned().collect()
    }

    /// Those that work first, and of these those of this region, in random order.
    fn in_order(&self, mut nodes: Vec<Member>, domain_name: &str) -> Vec<NodeName> {
        let mesh = self.neighbours.mesh();
        let mut avoided = lock(&self.avoided);
        let now = Machine.now();
        avoided.retain(|_, until| now < *until);
        let region = mesh.view.region_of(&self.me.name).unwrap_or(&self.me.region);
        nodes.sort_by_cached_key(|node| {
            let is_avoided = avoided.contains_key(&(node.name.clone(), domain_name.to_owned()));
            (!mesh.lives(&node.name), is_avoided, node.region != *region, rand::random::<u32>())
        });
        nodes.into_iter().map(|node| node.name).collect()
    }

    async fn through(&self, node: &NodeName, dial: &Dial) -> Result<Pipe, String> {
        let new = || Arc::new(Quota::new(RELAYED_MAX));
        let quota = lock(&self.open).entry(node.clone()).or_insert_with(new).clone();
        let permit = quota.permit(&dial.domain_name).ok_or("too many connections are open")?;
        let avoided = self.avoided.clone();
        let key = (node.clone(), dial.domain_name.clone());
        let avoid = move || {
            lock(&avoided).insert(key.clone(), Machine.now().plus(AVOIDED));
        };
        let opened = async {
            let mut channel = self.links.open(&Target::Node(node.clone()), Kind::Dial).await?;
            channel.sender.send(dial.encode()).await.map(|()| channel)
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

/// The origin that `dial` names, and whether its port is that for TLS, if `me` is to connect to it.
fn configured(state: &State, me: &Member, dial: &Dial) -> Option<(Origin, bool)> {
    let candidates = state.distributions().filter_map(|site| Some(state.candidate(&site.name)?.1));
    let origins = state.distributions().chain(candidates).flat_map(|site| &site.origins);
    let mut own = origins.filter(|it| it.domain_name == dial.domain_name && me.is_among(&it.via));
    own.find_map(|origin| {
        let port = |tls: &bool| if *tls { origin.https_port } else { origin.http_port };
        let mut ways = [origin.uses_tls(false), origin.uses_tls(true)].into_iter();
        Some((origin.clone(), ways.find(|tls| port(tls) == dial.port)?))
    })
}
