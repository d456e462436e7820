//! The addresses of peers, from the roster and from their own connections, and which peers are
//! accepted.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use follow::Replica;
use membership::{Addresses, Neighbours};
use model::NodeName;
use model::limits::MEMBERS_MAX;
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::SetOnce;
use transport::{PeerIdentity, Refused};
use wire::introduction::{Introduction, LogSummary};

use crate::system::own_address::OwnAddress;

/// Finds addresses by name, and knows the certificates that were seen.
pub(crate) struct Directory {
    replica: Arc<Replica>,
    heard: Mutex<HashMap<NodeName, Heard>>,
    addresses: RwLock<Addresses>,
    neighbours: OnceLock<Arc<Neighbours>>,
    own_address: Mutex<Option<OwnAddress>>,
    /// The private addresses of peers behind a NAT.
    private: Mutex<BTreeMap<NodeName, SocketAddr>>,
    /// The members that share no protocol with this node, and the remedy.
    incompatible: Mutex<BTreeMap<NodeName, String>>,
    /// A member of a mesh that connected while this node had no log.
    mesh_found: SetOnce<SocketAddr>,
    /// A member of a mesh that this node's empty one yields to.
    better_mesh: SetOnce<SocketAddr>,
}

/// What the connections of one peer showed.
#[derive(Clone, Copy)]
struct Heard {
    /// Where the last one came from.
    address: SocketAddr,
    /// The latest date of its certificates, in seconds since 1970.
    issued: u64,
}

impl Directory {
    /// Reads the roster of `replica`.
    pub(crate) fn new(replica: Arc<Replica>) -> Directory {
        Directory {
            replica,
            heard: Mutex::default(),
            addresses: RwLock::default(),
            neighbours: OnceLock::new(),
            own_address: Mutex::default(),
            private: Mutex::default(),
            incompatible: Mutex::default(),
            mesh_found: SetOnce::new(),
            better_mesh: SetOnce::new(),
        }
    }

    /// From now on, peers are told that this node is reached at `own`.
    pub(crate) fn advertise(&self, own: OwnAddress) {
        *self.own_address.lock() = Some(own);
    }

    /// Records the private address of the node `name`, or that it has none.
    pub(crate) fn note_private(&self, name: &NodeName, address: Option<SocketAddr>) {
        let mut all = self.private.lock();
        all.remove(name);
        if all.len() < MEMBERS_MAX {
            all.extend(address.map(|address| (name.clone(), address)));
        }
    }

    /// The private addresses of the members.
    pub(crate) fn private_addresses(&self) -> BTreeMap<NodeName, SocketAddr> {
        let state = self.replica.state();
        let mut all = self.private.lock().clone();
        all.retain(|name, _| state.member(name).is_some());
        all
    }

    /// The members that share no protocol with this node, and the remedy.
    pub(crate) fn incompatible(&self) -> BTreeMap<NodeName, String> {
        self.incompatible.lock().clone()
    }

    /// Waits until a member of a mesh connects while this node has no log; returns its address.
    pub(crate) async fn mesh_found(&self) -> SocketAddr {
        *self.mesh_found.wait().await
    }

    /// Waits until this node should leave its empty mesh for another; returns an address in that.
    pub(crate) async fn better_mesh(&self) -> SocketAddr {
        *self.better_mesh.wait().await
    }

    /// Records the address that `peer` has announced, and returns where answers to it go.
    pub(crate) fn learn(&self, peer: &PeerIdentity) -> SocketAddr {
        let state = self.replica.state();
        let Some(Introduction { address, .. }) = peer.introduction else {
            return state.member(&peer.name).map_or(peer.address, |member| member.address);
        };
        let mut addresses = self.addresses.write();
        addresses.note(&state, &peer.name, peer.instance, address);
        address
    }

    fn log(&self) -> Option<LogSummary> {
        let state = self.replica.state();
        state.mesh()?;
        let is_empty = state.roster().nth(1).is_none() && state.distributions().next().is_none();
        Some(LogSummary { id: state.secret().mark("the id of this log"), is_empty })
    }

    /// Refuses a peer of another mesh that was formed under the same name.
    fn check_log(&self, peer: &PeerIdentity) -> Result<(), Refused> {
        let Some(Introduction { address, log: Some(theirs), .. }) = peer.introduction else {
            return Ok(());
        };
        let Some(ours) = self.log() else {
            self.mesh_found.set(address).ok();
            return Ok(());
        };
        if ours.yields_to(theirs) {
            self.better_mesh.set(address).ok();
        }
        match ours.id == theirs.id {
            true => Ok(()),
            false => Err(Refused(format!(
                "{} and its peer are in two meshes that were formed separately under one name: \
                 stop the nodes of one, empty their data directories, and start them with --seed",
                peer.name
            ))),
        }
    }

    /// The latest date of the certificates with which `name` has connected, in seconds since 1970.
    /// It is later than now if the clock that dated it was ahead of ours.
    pub(crate) fn issued(&self, name: &NodeName) -> Option<u64> {
        self.heard().get(name).map(|heard| heard.issued)
    }

    fn heard(&self) -> MutexGuard<'_, HashMap<NodeName, Heard>> {
        self.heard.lock()
    }

    /// From now on, a connection to or from a peer shows that it is alive.
    pub(crate) fn connect(&self, neighbours: Arc<Neighbours>) {
        self.neighbours.get_or_init(|| neighbours);
    }
}

impl transport::Directory for Directory {
    fn address_of(&self, name: &NodeName) -> Option<SocketAddr> {
        let addresses = self.addresses.read();
        let known = addresses.of(&self.replica.state(), name);
        known.or_else(|| self.heard().get(name).map(|heard| heard.address))
    }

    fn introduction(&self) -> Option<Introduction> {
        let own = (*self.own_address.lock())?;
        Some(Introduction { address: own.advertised, log: self.log(), private: own.private() })
    }

    fn private_address(&self, address: SocketAddr) -> Option<(NodeName, SocketAddr)> {
        let all = self.private.lock().clone();
        all.into_iter().find(|(name, _)| self.address_of(name) == Some(address))
    }

    fn welcomes(&self, peer: &PeerIdentity) -> Result<(), Refused> {
        let name = &peer.name;
        match self.replica.state().is_revoked(name, peer.issued()) {
            false => self.check_log(peer),
            true => Err(Refused(format!(
                "the certificate of {name} was revoked: if {name} is to belong to the mesh, \
                 give it another one with `shoal invite --name {name}` or `shoal ca issue {name}`"
            ))),
        }
    }

    fn note_incompatible(&self, name: &NodeName, remedy: &str) {
        if self.replica.state().member(name).is_some() {
            self.incompatible.lock().insert(name.clone(), remedy.to_owned());
        }
    }

    fn note(&self, peer: &PeerIdentity, from: SocketAddr) {
        self.incompatible.lock().remove(&peer.name);
        let mut heard = self.heard();
        if heard.len() < MEMBERS_MAX || heard.contains_key(&peer.name) {
            let seen = Heard { address: from, issued: peer.issued() };
            let known = heard.entry(peer.name.clone()).or_insert(seen);
            *known = Heard { issued: known.issued.max(seen.issued), ..seen };
        }
        drop(heard);
        self.learn(peer);
        self.note_private(&peer.name, peer.introduction.and_then(|it| it.private));
        if let Some(neighbours) = self.neighbours.get() {
            neighbours.trust(&peer.name, peer.instance);
        }
    }
}
