//! Connections to an origin behind a node that this one does not reach, although others do. One
//! regional or shield in between passes the bytes on.
//!
//! A detour only carries new connections, so no request takes two ways.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use machine::Machine;
use model::limits::HANDSHAKE;
use model::{Moment, NodeName};
use parking_lot::Mutex;
use transport::pipe::{self, Duplex, Pipe};
use transport::{Channel, Target};
use wire::hello::{Kind, Lane};
use wire::tunnel::{DetourDial, Dial, ReachesNode};

use super::Relay;
use super::probes::first;

/// The nodes that one search asks.
const ASKED_MAX: usize = 4;
/// How long a search that has found no detour is not repeated.
const SEARCH_PAUSE: Duration = Duration::from_secs(3);

/// The detours of this node.
#[derive(Default)]
pub struct Detours {
    /// The node in between, by the node that is not reached.
    known: Mutex<BTreeMap<NodeName, NodeName>>,
    /// When a search for each node has last failed. Held during a search.
    failed: tokio::sync::Mutex<HashMap<NodeName, Moment>>,
}

impl Relay {
    /// The nodes that this one reaches only through another, each with that one.
    pub fn detours(&self) -> Vec<(NodeName, NodeName)> {
        let mut known = self.detours.known.lock();
        known.retain(|node, _| self.is_cut_off_from(node));
        known.clone().into_iter().collect()
    }

    /// Whether this node reaches `node`, and may pass bytes on to it.
    pub async fn reaches(&self, node: NodeName) -> bool {
        self.me.tiers.may_vote() && self.links.prepare(&Target::Node(node)).await.is_ok()
    }

    /// Passes the bytes of `channel` on to the node that its first frame names.
    pub async fn answer_detour(&self, mut channel: Channel) {
        let frame = tokio::time::timeout(HANDSHAKE, channel.receiver.next()).await;
        let Ok(Ok(Some(frame))) = frame else { return };
        let Ok(DetourDial { node, dial }) = DetourDial::decode(&frame) else { return };
        let opened = match self.me.tiers.may_vote() {
            true => self.through(&node, &dial).await,
            false => Err("only regionals and shields carry detours".to_owned()),
        };
        let opened = opened.map_err(|reason| format!("at {}, {reason}", self.me.name));
        pipe::splice(channel, opened.map(|pipe| Box::new(pipe) as Box<dyn Duplex>)).await;
    }

    /// A connection on the detour to one of `nodes`, with the node in between. `None` if there is
    /// no detour, or one of them is reached without.
    pub(super) async fn on_known_detour(
        &self,
        nodes: &[NodeName],
        dial: &Dial,
    ) -> Option<(NodeName, Pipe)> {
        let (node, between) = self.detours().into_iter().find(|(it, _)| nodes.contains(it))?;
        if nodes.iter().any(|it| self.links.is_open(it, Lane::Bulk)) {
            return None;
        }
        let frame = DetourDial { node: node.clone(), dial: dial.clone() }.encode();
        let is_usable = !self.pauses.has(&between) && !self.is_avoided(&between, &dial.domain_name);
        if is_usable && let Ok(pipe) = self.open_pipe(&between, dial, Kind::Detour, frame).await {
            return Some((between, pipe));
        }
        self.detours.known.lock().remove(&node);
        None
    }

    /// The same after a search, if none is known.
    pub(super) async fn on_detour(
        &self,
        nodes: &[NodeName],
        dial: &Dial,
    ) -> Option<(NodeName, Pipe)> {
        self.find_detour(nodes).await;
        self.on_known_detour(nodes, dial).await
    }

    /// Looks for a detour to the first of `nodes` that others still hear.
    async fn find_detour(&self, nodes: &[NodeName]) {
        let Some(node) = nodes.iter().find(|it| self.is_cut_off_from(it)) else { return };
        let mut failed = self.detours.failed.lock().await;
        failed.retain(|_, at| Machine.now().since(*at) < SEARCH_PAUSE);
        if failed.contains_key(node) || self.detours.known.lock().contains_key(node) {
            return;
        }
        let query = &ReachesNode(node.clone());
        let reaches = |other| async move { self.nodes.ask(&other, query).await.unwrap_or(false) };
        match first(self.carriers(node), reaches).await {
            Some(through) => {
                tracing::warn!(%node, %through, "this node cannot reach another: check the network between them");
                self.detours.known.lock().insert(node.clone(), through);
            }
            None => drop(failed.insert(node.clone(), Machine.now())),
        }
    }

    /// Whether gossip hears of `node`, while this one has no connection to it.
    pub(super) fn is_cut_off_from(&self, node: &NodeName) -> bool {
        let is_heard = self.gossip.heard().get(node).is_some_and(|it| it.sign.live);
        is_heard && !self.links.is_open(node, Lane::Bulk)
    }

    /// The nodes that may carry a detour to `node`, the nearest first.
    fn carriers(&self, node: &NodeName) -> Vec<NodeName> {
        let peers = follow::Members::peers(&*self.neighbours);
        let able = peers.into_iter().filter(|it| {
            let is_other = it.name != *node && it.name != self.me.name;
            is_other && it.alive && it.tiers.may_vote()
        });
        let mut able = Vec::from_iter(able.map(|it| it.name).filter(|it| !self.pauses.has(it)));
        able.sort_by_cached_key(|it| self.links.lowest_rtt(it).unwrap_or(Duration::MAX));
        able.truncate(ASKED_MAX);
        able
    }
}
