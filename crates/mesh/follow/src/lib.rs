//! The steps of a command, from an operator to the replica on every node.
//!
//! *submit*: any node takes a command and forwards it to the leader; purges are also sent ahead of
//! the log (*early purge*). *batch*: waiting commands share a log entry, which the Raft group
//! commits. *spread*: entries go from voters to regionals and shields, then to edges. *apply*:
//! every replica applies them in log order. *mint*: the leader renews its lease. *fence*: until
//! when copies may be served. *acknowledge*: nodes tell their parents what they applied. *receipt*:
//! who has applied a command, and who may still serve what it covers.
//! *search*: how much it removed.
//!
//! A node runs [`run`] and answers peers with [`accept`], [`answer`] and [`feed`], and operators
//! with [`submit`]. Purges caused by viewers' requests come through [`change`], which *gathers*
//! them.

mod ports;
pub mod encoding;
mod signal;
mod concurrent;
mod queue;
mod error;
mod leader;
mod submit;
mod run_while;
mod batch;
mod last_release;
mod staging;
mod gather;
mod early_purge;
mod spread;
mod child;
mod parents;
mod decoded;
mod persist;
mod apply;
mod flushes;
mod mint;
mod fence;
mod acknowledge;
mod confirm;
mod receipt;
mod stale_if_error;
mod query;
mod search;
pub mod nodes;
pub mod rollouts;
mod join;
mod denials;
mod enlist;
mod orders;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::Guard;
use control::{Holder, Progress, PurgeQuota, State, Tentative};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use model::{Instance, LogPosition, Moment, NodeName};
use parking_lot::{Mutex, MutexGuard};
use wire::log::News;

pub use apply::{ApplyError, Barrier, Needs, Replica, read_outcome};
pub use concurrent::join_all;
pub use confirm::{Confirm, confirm};
pub use decoded::has_only_viewer_changes;
pub use denials::{Denials, Denied};
pub use enlist::leave;
pub use error::SubmitError;
pub use flushes::Flushes;
pub use gather::{Noted, Queued, Ticket, change};
pub use join::{Rejection, Speaker, vet};
pub use last_release::{for_all_members, has_new_key, without_halted};
pub use orders::{AcmeClient, change_orders, order_certificates};
pub use ports::{
    Cache, Channel, Disconnected, Group, Host, Members, Peer, Peers, ProposeError, Role, Shelf,
};
pub use query::{answer, reach};
pub use search::{Pages, Purpose, search};
pub use signal::Signal;
pub use spread::feed;
pub use submit::{Credentials, Receipt, accept, submit, submit_as};
pub use wire::caches::Found;
pub use wire::log::Progressed;

use early_purge::EarlyPurges;
use fence::Fence;

/// The state of one process for all steps of a command: who it is, its ports, and what it knows.
pub struct Follow {
    /// This node's name.
    pub name: NodeName,
    /// The clock, randomness and sleeping.
    pub host: Arc<dyn Host>,
    /// The Raft group.
    pub group: Arc<dyn Group>,
    /// Requests and connections to other nodes.
    pub peers: Arc<dyn Peers>,
    /// Which nodes are members, and which are alive.
    pub members: Arc<dyn Members>,
    /// The part of the log that is stored on disk.
    pub shelf: Arc<dyn Shelf>,
    /// The cache, which purges act on.
    pub cache: Arc<dyn Cache>,
    /// The replicated state.
    pub replica: Arc<Replica>,
    /// What is known about the end of the log.
    pub confirm: Confirm,
    /// What this node has refused for lack of rights.
    pub denials: Denials,
    instance: Instance,
    incarnation: u64,
    /// Whether the log, as applied here, lists this process.
    is_listed: AtomicBool,
    /// Since when it waits for its disk to store a change.
    storing_since: parking_lot::Mutex<Option<model::Moment>>,
    /// The position at which it was listed first.
    listed_since: OnceLock<LogPosition>,
    /// What earlier processes have recorded with [`Shelf::raise_floor`].
    floor_at_start: Option<LogPosition>,
    fence: Fence,
    batch: batch::Batch,
    purge_quota: OnceLock<PurgeQuota>,
    gathered: gather::Gathered,
    early_purges: EarlyPurges,
    below: Mutex<Progress>,
    cut: AtomicU64,
    retired: AtomicBool,
    seeds: Mutex<Vec<NodeName>>,
    searching: search::Searching,
}

/// The ports of a [`Follow`].
pub struct Ports {
    /// The clock, randomness and sleeping.
    pub host: Arc<dyn Host>,
    /// The Raft group.
    pub group: Arc<dyn Group>,
    /// Requests and connections to other nodes.
    pub peers: Arc<dyn Peers>,
    /// Which nodes are members, and which are alive.
    pub members: Arc<dyn Members>,
    /// The part of the log that is stored on disk.
    pub shelf: Arc<dyn Shelf>,
    /// The cache, which purges act on.
    pub cache: Arc<dyn Cache>,
}

/// Runs all background tasks of a node: it follows the log, leads when elected, and forwards what
/// it hears. Never returns.
pub fn run(node: &Arc<Follow>) -> BoxFuture<'_, ()> {
    // These two decode and apply whole entries, which may take a second.
    let [clerk, child] = [node.clone(), node.clone()];
    let clerk = node.host.offload(Box::pin(async move { batch::clerk(&clerk).await }));
    let child = node.host.offload(Box::pin(async move { child::follow(&child).await }));
    Box::pin(async move {
        let leading = join(mint::preside(node), clerk).boxed();
        let telling = join(child, early_purge::tell_across(node)).boxed();
        let telling = join(telling, gather::gather(node)).boxed();
        let asking = join(enlist::enter(node), confirm::look_out(node)).boxed();
        join(join(asking, join(leading, telling)), stale_if_error::report(node)).await;
    })
}

impl Follow {
    /// A new process of the node `name` with the data directory `instance`. From now on, it handles
    /// every change of `replica`.
    pub fn new(
        (name, instance): (NodeName, Instance),
        ports: Ports,
        replica: Arc<Replica>,
    ) -> Arc<Follow> {
        let Ports { host, group, peers, members, shelf, cache } = ports;
        let node = Arc::new(Follow {
            name,
            instance,
            incarnation: host.dice() as u64,
            is_listed: AtomicBool::new(false),
            storing_since: parking_lot::Mutex::default(),
            listed_since: OnceLock::new(),
            floor_at_start: shelf.floor(),
            host,
            group,
            peers,
            members,
            shelf,
            cache,
            replica,
            confirm: Confirm::default(),
            denials: Denials::default(),
            fence: Fence::default(),
            batch: batch::Batch::default(),
            purge_quota: OnceLock::new(),
            gathered: gather::Gathered::default(),
            early_purges: EarlyPurges::default(),
            below: Mutex::default(),
            cut: AtomicU64::new(0),
            retired: AtomicBool::new(false),
            seeds: Mutex::default(),
            searching: search::Searching::default(),
        });
        node.settle(&node.replica.state());
        let weak = Arc::downgrade(&node);
        node.replica.set_barrier(Box::new(move |state| {
            if let Some(node) = weak.upgrade() {
                node.settle(state);
            }
        }));
        node
    }

    /// Notes that another node mentioned `position`. If its mesh epoch is later than ours, this
    /// node has no valid lease until it has installed the snapshot that began the epoch.
    pub fn hear_of(&self, position: LogPosition) {
        if self.replica.hear(position) {
            self.fence.enter(position.epoch());
        }
    }

    /// Does what every change of the state requires before it may be acknowledged.
    fn settle(&self, state: &State) {
        self.cut.fetch_add(self.cache.stop_old(), Ordering::Relaxed);
        self.fence.enter(state.applied().epoch());
        let floor = state.stale_if_error().changed_at();
        if floor > self.shelf.floor().unwrap_or_default() {
            self.shelf.raise_floor(floor);
        }
        let is_listed = state.processes().of(&self.name) == Some(self.incarnation);
        self.is_listed.store(is_listed, Ordering::Release);
        if self.listed_since.get().is_none() {
            // A process that starts applies old entries again.
            self.replica.flushes().clear();
        }
        if is_listed {
            self.listed_since.get_or_init(|| state.applied());
        }
        self.fence.note_applied(state, self.host.now());
    }

    /// Until when copies may be served without asking anybody (R9); `None` if this process never
    /// held a lease, or the log does not list it (R25). Must be read before the state.
    pub fn valid_until(&self) -> Option<Moment> {
        let stands = !self.replica.is_halted() && !self.replica.is_outranked();
        let counts = stands && self.is_listed.load(Ordering::Acquire);
        self.fence.valid_until().filter(|_| counts)
    }

    /// The state, if this node holds a lease. Then it has every command that is fenced.
    pub fn leased_state(&self) -> Option<Arc<State>> {
        let is_valid = self.valid_until().is_some_and(|until| self.host.now() < until);
        is_valid.then(|| Arc::clone(&self.replica.state()))
    }

    /// The age of this node's lease, if the log lists this process: otherwise the lease does not
    /// count.
    pub fn lease_age(&self) -> Option<Duration> {
        let age = self.fence.token_age(self.host.now());
        age.filter(|_| self.is_listed.load(Ordering::Acquire))
    }

    /// A position that was certainly applied here at `moment`.
    pub fn applied_at(&self, moment: Moment) -> LogPosition {
        self.fence.applied_at(moment)
    }

    /// When this process applied `position`; `None` if it did not, if it does not remember, or if
    /// the entry was there before the process.
    pub fn when_applied(&self, position: LogPosition) -> Option<Moment> {
        let is_later = self.listed_since.get().is_some_and(|since| position > *since);
        self.fence.times(position).0.filter(|_| is_later)
    }

    /// Purges that this node has heard of ahead of the log.
    pub fn tentative(&self) -> Guard<Arc<Tentative>> {
        self.early_purges.heard()
    }

    /// The number of responses cut off because a purge covered them.
    pub fn cut(&self) -> u64 {
        self.cut.load(Ordering::Relaxed)
    }

    /// Gives up the lease for good and tells the parent, since this process is about to end: then
    /// no purge has to wait for it.
    pub fn retire(&self) {
        self.retired.store(true, Ordering::Release);
        self.fence.give_up();
    }

    fn has_retired(&self) -> bool {
        self.retired.load(Ordering::Acquire)
    }

    /// Sets the quota that this node enforces while it leads. Later calls have no effect.
    pub fn set_purge_quota(&self, quota: PurgeQuota) {
        self.purge_quota.get_or_init(|| quota);
    }

    fn purge_quota(&self) -> PurgeQuota {
        self.purge_quota.get().copied().unwrap_or_default()
    }

    /// Adds a node that may be followed and sent commands before the roster is known.
    pub fn add_seed(&self, seed: NodeName) {
        let mut seeds = self.seeds.lock();
        if !seeds.contains(&seed) && seed != self.name {
            seeds.push(seed);
        }
    }

    /// Whether this node has applied what its first parent had when it was first heard. The leader
    /// counts as caught up.
    pub fn is_caught_up(&self) -> bool {
        let applied = self.replica.applied();
        !self.replica.is_halted() && (self.group.role().leads || self.confirm.is_caught_up(applied))
    }

    fn seeds(&self) -> Vec<NodeName> {
        self.seeds.lock().clone()
    }

    /// What is known about all nodes below this one in the log tree, in the present mesh epoch.
    fn lock(&self) -> MutexGuard<'_, Progress> {
        let mut below = self.below.lock();
        below.enter(self.replica.epoch());
        below
    }

    fn left_until(&self, deadline: Moment) -> Duration {
        deadline.since(self.host.now())
    }

    /// Takes an acknowledgement from a child: `through` is binding, `news` is for receipts.
    fn hear(&self, holder: &Holder, through: LogPosition, news: Vec<News>) {
        let now = self.host.now();
        let mut below = self.lock();
        for News { node, incarnation, applied, cut } in news {
            below.note(Holder { node, incarnation }, applied, cut, now);
        }
        let state = self.replica.state();
        below.retain(|node| state.member(node).is_some());
        drop(below);
        self.fence.hear(holder, through);
        self.look_for_fenced();
    }

    /// While this node leads: finds the last fenced position. No node serves what a purge up to
    /// there covers.
    fn look_for_fenced(&self) -> LogPosition {
        let (own, times) = (self.replica.settled(), self.replica.state().times());
        self.fence.fenced_through((own, self.settled_by_all()), times, self.host.now())
    }

    /// The position that every process listed in the log is known to have settled (R25), as far as
    /// this node has applied that list.
    fn settled_by_all(&self) -> LogPosition {
        let (below, state) = (self.lock(), self.replica.state());
        let own = self.replica.settled().min(state.applied());
        let listed = state.processes().iter();
        listed.map(|process| self.settled_by(process, &below, &state)).fold(own, LogPosition::min)
    }

    /// The position that a listed process is known to have settled. An earlier process on this
    /// node's own data directory has ended, so this process answers for it.
    fn settled_by(
        &self,
        (node, incarnation): (&NodeName, u64),
        below: &Progress,
        state: &State,
    ) -> LogPosition {
        let is_own =
            |name: &NodeName| state.member(name).map(|m| m.instance) == Some(self.instance);
        match *node == self.name && is_own(node) {
            true => self.replica.settled(),
            false => below.of_process(node, incarnation),
        }
    }

    /// The position that this node may acknowledge to its parents.
    fn acknowledged(&self) -> LogPosition {
        self.fence.acknowledged(self.replica.settled(), self.host.now())
    }

    /// Nodes with a process in the log that are not known to have applied `position`. Unlisted ones
    /// do not matter: they serve nothing that was validated before the request.
    fn behind(&self, position: LogPosition) -> Vec<NodeName> {
        let (below, state) = (self.lock(), self.replica.state());
        let is_behind =
            |process: &(&NodeName, u64)| self.settled_by(*process, &below, &state) < position;
        state.processes().iter().filter(is_behind).map(|(node, _)| node.clone()).collect()
    }

    /// The nodes known to have applied `position`, and how many milliseconds after `began`.
    fn applied_by(&self, position: LogPosition, began: Moment) -> Vec<(NodeName, u64)> {
        let own = self.fence.times(position).0.filter(|_| self.replica.settled() >= position);
        let own = own.map(|at| (self.name.clone(), at));
        let below = self.lock();
        let others = below.nodes().filter(|node| **node != self.name);
        let others =
            others.filter_map(|node| below.when(node, position).map(|at| (node.clone(), at)));
        let all = own.into_iter().chain(others);
        all.map(|(node, at)| (node, receipt::millis(at.since(began)))).collect()
    }

    /// The number of responses cut off by this node and all that it heard of.
    fn cut_by_all(&self) -> u64 {
        self.cut() + self.lock().cut()
    }

    /// The progress of this node and of all below it, as far as known.
    fn news(&self) -> impl Iterator<Item = News> {
        let (node, incarnation) = (self.name.clone(), self.incarnation);
        let own = News { node, incarnation, applied: self.replica.settled(), cut: self.cut() };
        let below = self.lock();
        let heard = below.processes().filter(|(process, _, _)| process.node != self.name);
        let heard = heard.map(|(Holder { node, incarnation }, applied, cut)| News {
            node,
            incarnation,
            applied,
            cut,
        });
        let all: Vec<News> = heard.chain([own]).collect();
        all.into_iter()
    }
}
