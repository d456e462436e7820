//! Gossip: publishes this node's facts and collects those of the other members.
//!
//! [`Gossip`] is the handle of a task that runs until the handle is dropped. Published facts are
//! sent with the next round. The facts of others are one value, replaced every round, which anybody
//! can read or watch. No call waits, and a node only publishes facts about itself.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::Replica;
use model::limits::{GOSSIP_BYTES_MAX, GOSSIP_QUEUED_MAX};
use model::{Moment, NodeName};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::debug;
use wire::gossip::Facts;

use crate::datagrams::{Datagram, DatagramSocket, Datagrams};
use crate::facts::Hearsay;
use crate::life::{Life, keep_alive};
use crate::options::Options;

/// The handle of this node's gossip, which runs until the handle is dropped.
#[derive(Debug)]
pub struct Gossip {
    name: NodeName,
    inbox: mpsc::Sender<Datagram>,
    own: watch::Sender<Facts>,
    heard: watch::Receiver<Arc<Hearsay>>,
    began: Instant,
    task: JoinHandle<()>,
}

impl Gossip {
    /// Time between two rounds: all other nodes notice a killed node within 3 s.
    pub const INTERVAL: Duration = Duration::from_millis(200);

    /// Starts gossip among the members in the roster of `replica`. Must be called within a tokio
    /// runtime.
    pub fn start(options: Options, datagrams: Arc<dyn Datagrams>, replica: Arc<Replica>) -> Gossip {
        let name = options.name.clone();
        let (inbox, queue) = mpsc::channel(GOSSIP_QUEUED_MAX);
        let socket = DatagramSocket::new(datagrams, queue, options.interval);
        let (own, said) = watch::channel(Facts::default());
        let (hear, heard) = watch::channel(Arc::default());
        let (hear, began) = (Arc::new(hear), Instant::now());
        let life = Life { options, socket, replica, own: said, heard: hear, began };
        let task = tokio::spawn(keep_alive(life));
        Gossip { name, inbox, own, heard, began, task }
    }

    /// This node's name.
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Accepts a message from the authenticated node that advertises `from`. Never waits: messages
    /// that are too long or too many are dropped.
    pub fn deliver(&self, from: SocketAddr, message: Bytes) {
        let bytes = message.len();
        if bytes > GOSSIP_BYTES_MAX || self.inbox.try_send((from, message)).is_err() {
            debug!(%from, bytes, "gossip dropped: too long or too much");
        }
    }

    /// Publishes `facts` about this node from the next round on. Only changed values are sent, but
    /// every change costs every node a little, so numbers should be coarse.
    pub fn publish(&self, facts: &Facts) {
        self.own.send_if_modified(|said| {
            let news = said != facts;
            said.clone_from(facts);
            news
        });
    }

    /// The facts of every known member, this node included, and whether gossip says that it is
    /// alive.
    pub fn facts(&self) -> BTreeMap<NodeName, (Facts, bool)> {
        let own = (self.name.clone(), (self.said(), true));
        let heard = self.heard();
        let others = heard
            .iter()
            .map(|(name, heard)| (name.clone(), (heard.facts.clone(), heard.sign.live)));
        others.chain([own]).collect()
    }

    /// The facts that this node publishes.
    pub fn said(&self) -> Facts {
        self.own.borrow().clone()
    }

    /// The facts of the other members.
    pub fn heard(&self) -> Arc<Hearsay> {
        self.heard.borrow().clone()
    }

    /// A receiver for the facts of the other members, which change every round. A lone node has no
    /// rounds: there, it is notified when its own facts change.
    pub fn listen(&self) -> watch::Receiver<Arc<Hearsay>> {
        self.heard.clone()
    }

    /// The present moment on the clock of [`crate::Sign::beat`].
    pub fn now(&self) -> Moment {
        Moment::at(self.began.elapsed())
    }
}

impl Drop for Gossip {
    fn drop(&mut self) {
        self.task.abort();
    }
}
