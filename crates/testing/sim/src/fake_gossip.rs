//! Simulated gossip: members come from the roster. Whether a node is alive is read from the
//! simulation, with a short delay and some random errors.
//!
//! A node is considered alive if it was reachable within the last two seconds. Correctness must not
//! depend on this: it is only used to skip owners and to choose parents.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use follow::{Group, Peer, Replica};
use model::{LogPosition, Member, NodeName};
use parking_lot::{Mutex, MutexGuard};
use placement::{View, Weights};
use ports::Mesh;

use crate::dice::Dice;
use crate::executor::Owner;
use crate::network::{Network, Way};
use crate::setting::Setting;

/// The pause between two updates, and for large meshes.
const LOOK: [Duration; 2] = [Duration::from_millis(400), Duration::from_millis(1_600)];
/// The number of nodes in a large mesh.
const MANY: usize = 100;
/// How long an unreachable node is still considered alive.
const FAITH: Duration = Duration::from_secs(2);
/// How long an error lasts.
const ERROR_MS: std::ops::RangeInclusive<usize> = 500..=6_000;
/// The percentage of updates in which some node is wrong about another, in runs with faults.
const ERRORS: usize = 4;

/// The version of a roster, and its drained members.
type ViewKey = (LogPosition, BTreeSet<NodeName>);

/// What one node assumes about another.
#[derive(Clone, Copy, Default)]
struct Belief {
    seen_at: Option<Duration>,
    wrong_until: Duration,
    votes: bool,
    leads: Option<u64>,
}

impl Belief {
    fn is_alive(&self, now: Duration) -> bool {
        now >= self.wrong_until && self.seen_at.is_some_and(|seen| now < seen + FAITH)
    }
}

/// A process, as seen by others.
struct Seen {
    owner: Owner,
    group: Arc<dyn Group>,
    neighbours: Weak<FakeNeighbours>,
}

/// What each node assumes about each other.
pub(crate) struct FakeGossip {
    setting: Arc<Setting>,
    network: Arc<Network>,
    beliefs: Mutex<Vec<Vec<Belief>>>,
    seen: Mutex<BTreeMap<usize, Seen>>,
    views: Mutex<BTreeMap<ViewKey, Arc<View>>>,
    /// Whether errors have ended.
    settled: AtomicBool,
}

impl FakeGossip {
    /// Gossip in which no node knows another.
    pub(crate) fn new(setting: Arc<Setting>, network: Arc<Network>) -> Arc<FakeGossip> {
        let nodes = setting.scenario.members.len();
        let beliefs = Mutex::new(vec![vec![Belief::default(); nodes]; nodes]);
        Arc::new(FakeGossip {
            setting,
            network,
            beliefs,
            seen: Mutex::default(),
            views: Mutex::default(),
            settled: AtomicBool::new(false),
        })
    }

    fn beliefs(&self) -> MutexGuard<'_, Vec<Vec<Belief>>> {
        self.beliefs.lock()
    }

    fn seen(&self) -> MutexGuard<'_, BTreeMap<usize, Seen>> {
        self.seen.lock()
    }

    /// Adds a new process of `node`. As with real gossip, it knows the roster that it has stored,
    /// and takes only itself for alive.
    pub(crate) fn join(
        self: &Arc<Self>,
        node: usize,
        owner: Owner,
        (group, replica): (Arc<dyn Group>, Arc<Replica>),
    ) -> Arc<FakeNeighbours> {
        self.beliefs()[node].fill(Belief::default());
        self.beliefs()[node][node].seen_at = Some(self.setting.now());
        let view = Arc::new(View::build(LogPosition::ZERO, []));
        let mesh = ArcSwap::from_pointee(Mesh::new(view, Box::default()));
        let neighbours = Arc::new(FakeNeighbours { gossip: self.clone(), node, replica, mesh });
        neighbours.refresh();
        let seen = Seen { owner, group, neighbours: Arc::downgrade(&neighbours) };
        self.seen().insert(node, seen);
        neighbours
    }

    /// Removes the process of `node`.
    pub(crate) fn leave(&self, node: usize) {
        self.seen().remove(&node);
    }

    /// Ends all errors.
    pub(crate) fn settle(&self) {
        self.settled.store(true, Ordering::Relaxed);
        self.beliefs().iter_mut().flatten().for_each(|belief| belief.wrong_until = Duration::ZERO);
    }

    /// Updates all nodes, for as long as the run lasts.
    pub(crate) async fn look_around(self: Arc<Self>, mut dice: Dice) {
        loop {
            self.look(&mut dice);
            let many = self.setting.scenario.members.len() > MANY;
            self.setting.clock.sleep(LOOK[usize::from(many)]).await;
        }
    }

    fn look(&self, dice: &mut Dice) {
        let now = self.setting.now();
        let nodes = self.setting.scenario.members.len();
        let seen = self.seen();
        let awake = |node: &usize| {
            seen.get(node).is_some_and(|seen| !self.setting.clock.is_stopped(seen.owner))
        };
        let awake: Vec<usize> = (0..nodes).filter(awake).collect();
        let roles: BTreeMap<usize, follow::Role> =
            awake.iter().map(|node| (*node, seen[node].group.role())).collect();
        let cuts = self.network.cuts();
        let mut beliefs = self.beliefs();
        for one in &awake {
            for (other, role) in &roles {
                let belief = &mut beliefs[*one][*other];
                if one == other || !cuts.contains(&Way { from: *one, to: *other }) {
                    belief.seen_at = Some(now);
                    (belief.votes, belief.leads) = (role.votes, role.leads.then_some(role.term));
                }
            }
        }
        let errs =
            !self.setting.scenario.profile.is_calm() && !self.settled.load(Ordering::Relaxed);
        if errs && dice.chance(ERRORS) {
            let (one, other) = (dice.below(nodes), dice.below(nodes));
            if one != other {
                beliefs[one][other].wrong_until = now + dice.millis(ERROR_MS);
            }
        }
        drop(beliefs);
        let neighbours: Vec<_> = seen.values().filter_map(|one| one.neighbours.upgrade()).collect();
        drop(seen);
        neighbours.iter().for_each(|neighbours| neighbours.refresh());
    }

    fn view(&self, replica: &Replica) -> Arc<View> {
        let state = replica.state();
        let mut views = self.views.lock();
        let build = |(version, drained): &ViewKey| {
            let weights = Weights { drained: drained.clone(), ..Weights::default() };
            Arc::new(View::weighted(*version, state.roster().cloned(), weights))
        };
        let key = (state.roster_version(), state.drained().cloned().collect());
        views.entry(key).or_insert_with_key(build).clone()
    }

    fn place_of(&self, name: &NodeName) -> Option<usize> {
        self.network.place_of(name)
    }
}

/// The view of one process.
pub(crate) struct FakeNeighbours {
    gossip: Arc<FakeGossip>,
    node: usize,
    replica: Arc<Replica>,
    mesh: ArcSwap<Mesh>,
}

impl FakeNeighbours {
    fn refresh(&self) {
        let now = self.gossip.setting.now();
        let view = self.gossip.view(&self.replica);
        let beliefs = self.gossip.beliefs();
        let is_alive = |member: &Member| {
            let place = self.gossip.place_of(&member.name);
            place.is_some_and(|place| beliefs[self.node][place].is_alive(now))
        };
        let alive: Box<[bool]> = view.members().iter().map(is_alive).collect();
        let mesh = self.mesh.load();
        if !Arc::ptr_eq(&mesh.view, &view) || mesh.alive != alive {
            self.mesh.store(Arc::new(Mesh::new(view, alive)));
        }
    }
}

impl ports::Members for FakeNeighbours {
    fn mesh(&self) -> Guard<Arc<Mesh>> {
        self.mesh.load()
    }

    fn doubt(&self, node: &NodeName) {
        let Some(place) = self.gossip.place_of(node) else { return };
        self.gossip.beliefs()[self.node][place].seen_at = None;
        self.refresh();
    }
}

impl follow::Members for FakeNeighbours {
    fn peers(&self) -> Vec<Peer> {
        let now = self.gossip.setting.now();
        let own = self.gossip.seen().get(&self.node).map(|seen| seen.group.role());
        let beliefs = self.gossip.beliefs();
        let state = self.replica.state();
        let by_name = self.gossip.network.by_name();
        let all = state.roster().count() == by_name.len();
        let peer = |(number, member): (usize, &Member)| {
            let place = match all {
                true => Some(by_name[number]),
                false => self.gossip.place_of(&member.name),
            };
            let belief = place.map(|place| beliefs[self.node][place]).unwrap_or_default();
            let own = own.filter(|_| place == Some(self.node));
            Peer {
                name: member.name.clone(),
                instance: member.instance,
                region: member.region.clone(),
                tiers: member.tiers,
                alive: own.is_some() || belief.is_alive(now),
                votes: own.map_or(belief.votes, |role| role.votes),
                leads: own.map_or(belief.leads, |role| role.leads.then_some(role.term)),
                protocol: Some(wire::protocol::Protocols::ALL.newest()),
            }
        };
        state.roster().enumerate().map(peer).collect()
    }
}
