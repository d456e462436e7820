//! The stage: the simulated environment of one run, where node processes start and end.
//!
//! A process is the real `serve::World` and the real `follow::Follow` with simulated ports. If it
//! is killed, only its disks remain. Its Raft group and gossip are real or simulated, depending on
//! the level of the run.

mod disks;
mod farewells;
mod losses;
mod rejoining;
mod retirement;
mod secret;
mod sweep;
mod under;
mod voters;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use adapters::{CachePort, Node, RaftGroup};
use consensus::autopilot::Rules;
use control::CommandId;
use edge::Edge;
use follow::{Follow, Ports, Shelf};
use lab::{MemoryStore, NodeParts};
use membership::Neighbours;
use model::Tier;
use model::limits::{OBJECT_BYTES_MAX, SILENCE};
use parking_lot::{Mutex, MutexGuard};
use serve::World;

use crate::content::DISTRIBUTIONS;
use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::{Pause, Sample};
use crate::host::{self, Counts, Host, Machine};
use crate::mutants::{Dress, Mutant, without_map};
use crate::network::{Caller, Listener, Network, Real};
use crate::origin::{Origin, Road};
use crate::raft::Station;
use crate::scenario::{Caches, Level, Profile, Shelves};
use crate::setting::Setting;
use crate::store::Watched;
use crate::{gossip, orders};

use disks::Disks;
use sweep::sweep;
use under::{Fakes, Under};

/// A running process of a node.
#[derive(Clone)]
pub(crate) struct Process {
    /// Its tasks.
    pub(crate) owner: Owner,
    /// Its cache.
    pub(crate) world: Arc<World>,
    /// Answers viewers.
    pub(crate) edge: Arc<Edge>,
    /// Handles commands.
    pub(crate) follow: Arc<Follow>,
    /// Its Raft group.
    pub(crate) group: Arc<dyn follow::Group>,
    /// Its Raft group and gossip, if they are real.
    pub(crate) real: Option<Real>,
    /// Whether it accepts viewers: not while it is stopping.
    is_open: Arc<AtomicBool>,
    retirements: Arc<adapters::Retirements>,
    host: Arc<Host>,
}

impl Process {
    /// Whether viewers should be sent to it: it has caught up, and knows its distributions.
    pub(crate) fn is_ready(&self) -> bool {
        self.follow.is_caught_up() && self.has_something_to_serve()
    }

    /// Whether it accepts new requests of viewers.
    pub(crate) fn is_open(&self) -> bool {
        self.is_open.load(Ordering::Relaxed)
    }

    /// Sends it viewers, or no more of them.
    pub(crate) fn open(&self, is_open: bool) {
        self.is_open.store(is_open, Ordering::Relaxed);
    }

    /// Its real Raft group and gossip, with what uses them.
    fn node(&self) -> Option<Node> {
        let Real { raft, gossip, neighbours } = self.real.clone()?;
        Some(Node {
            group: raft.group.clone(),
            gossip,
            neighbours,
            follow: self.follow.clone(),
            retirements: self.retirements.clone(),
        })
    }

    /// Whether it knows all distributions.
    pub(crate) fn has_something_to_serve(&self) -> bool {
        self.follow.replica.state().distributions().count() >= DISTRIBUTIONS.len()
    }
}

/// How a process is paused.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Halt {
    /// Only the process, as by SIGSTOP: its timers continue meanwhile.
    Stopped,
    /// With its machine, whose timers are paused, too.
    Sleeps,
}

/// The simulated environment of one run.
pub(crate) struct Stage {
    /// The clock, the seed's decisions, and the records.
    pub(crate) setting: Arc<Setting>,
    /// The network.
    pub(crate) network: Arc<Network>,
    /// The origin.
    pub(crate) origin: Arc<Origin>,
    /// The mutant, if this run has one.
    pub(crate) mutant: Option<Mutant>,
    disks: Vec<Disks>,
    /// Whether the disk of each node has the voters' secret.
    has_secret: Arc<[AtomicBool]>,
    fakes: Option<Fakes>,
    processes: Mutex<Vec<Option<Process>>>,
    owners: AtomicU32,
    dice: Arc<Mutex<Dice>>,
}

impl Stage {
    /// A stage without running nodes.
    pub(crate) fn set(
        setting: Arc<Setting>,
        mutant: Option<Mutant>,
        dice: &mut Dice,
    ) -> Arc<Stage> {
        let nodes = setting.scenario.members.len();
        let network = Network::new(setting.clone(), dice.fork());
        let origin = Origin::new(setting.clone(), mutant, dice.fork());
        let entries_max = setting.scenario.store_entries_max;
        let fakes = match setting.scenario.level {
            Level::L0 => Some(Fakes::begin(&setting, &network, dice)),
            Level::L1 => None,
        };
        Arc::new(Stage {
            setting,
            network,
            origin,
            mutant,
            fakes,
            disks: (0..nodes).map(|_| Disks::new(entries_max)).collect(),
            has_secret: (0..nodes).map(|node| AtomicBool::new(node == 0)).collect(),
            processes: Mutex::new(vec![None; nodes]),
            owners: AtomicU32::new(1),
            dice: Arc::new(Mutex::new(dice.fork())),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Option<Process>>> {
        self.processes.lock()
    }

    /// The process of `node`, if one runs.
    pub(crate) fn process(&self, node: usize) -> Option<Process> {
        self.lock()[node].clone()
    }

    /// Those of the given nodes that run and are ready.
    pub(crate) fn ready(&self, nodes: impl Iterator<Item = usize>) -> Vec<usize> {
        let ready = |node: &usize| self.process(*node).is_some_and(|process| process.is_ready());
        nodes.filter(ready).collect()
    }

    /// Nodes that have no lease now, or do not run.
    pub(crate) fn fenced(&self) -> Vec<usize> {
        let holds = |process: Process| {
            let now = ports::Host::now(&*process.host);
            process.follow.valid_until().is_some_and(|until| until >= now)
        };
        (0..self.disks.len()).filter(|node| !self.process(*node).is_some_and(holds)).collect()
    }

    /// Ends all errors in simulated gossip.
    pub(crate) fn settle(&self) {
        if let Some(fakes) = &self.fakes {
            fakes.settle();
        }
    }

    /// Starts a process of `node` with the content of its disks. If two faults overlap, the other
    /// one may have started a process already, which is killed.
    pub(crate) async fn start(&self, node: usize) {
        self.kill(node);
        let owner = Owner(self.owners.fetch_add(1, Ordering::Relaxed));
        let (setting, network) = (self.setting.clone(), self.network.clone());
        let mut station = Station { setting, network, node, owner, replica: Arc::default() };
        let under = match &self.fakes {
            Some(fakes) => fakes.open(&station, &self.disks[node]),
            None => self.open(&mut station).await,
        };
        if let Some(before) = self.disks[node].last_state().take() {
            let state = station.replica.state().clone();
            let start = Sample { at: self.setting.now(), node, state };
            self.setting.history.write().voters.restarts.push((before, start));
        }
        self.run(station, under);
        self.setting.note(format_args!("{} starts", self.setting.name(node)));
    }

    /// Opens the real Raft group and gossip.
    async fn open(&self, station: &mut Station) -> Under {
        let disks = &self.disks[station.node];
        let raft = Arc::new(RaftGroup::new(self.open_log(station).await));
        if self.mutant == Some(Mutant::Amnesia) {
            *disks.relapse() = Some(disks.raft().copy());
        }
        disks.read_shelf(&station.replica);
        let gossip = gossip::start(station);
        let neighbours = Arc::new(Neighbours::new(gossip.clone(), station.replica.clone()));
        Under {
            group: raft.clone(),
            placing: neighbours.clone(),
            following: neighbours.clone(),
            real: Some(Real { raft, gossip, neighbours }),
        }
    }

    /// Starts the node with all its background tasks.
    fn run(&self, station: Station, under: Under) {
        let (node, owner, replica) = (station.node, station.owner, station.replica.clone());
        let Setting { clock, scenario, .. } = &*self.setting;
        let up_for = Duration::from_secs(60 + 1_000 * node as u64);
        let counts = match self.mutant {
            Some(Mutant::StoppedClock) => Counts::Awake,
            Some(_) | None => Counts::Always,
        };
        let machine = Machine { rate: scenario.rates[node], up_for, counts };
        let host = Arc::new(Host::boot(clock.clone(), owner, machine, self.dice.clone()));
        let process = self.process_of(&station, &host, &under);
        let Process { world, follow, .. } = process.clone();
        let (members, real) = (under.placing, under.real);
        let listener = Listener {
            owner,
            world: world.clone(),
            follow: follow.clone(),
            mutant: self.mutant,
            members,
            real,
        };
        self.network.listen(node, listener);
        let secret = self.secret(node);
        match process.node() {
            Some(node) => {
                clock.spawn(owner, adapters::secrets::keep(node.clone(), secret));
                let protocol = Some(wire::protocol::Protocols::ALL.newest());
                let upkeep =
                    adapters::upkeep(&node, Rules::default(), move |it| it.protocol = protocol);
                upkeep.into_iter().for_each(|task| clock.spawn(owner, task));
            }
            None => clock.spawn(owner, async move { follow::run(&follow).await }),
        }
        let is_edge = scenario.members[node].tiers.contains(Tier::Edge);
        if scenario.profile == Profile::Orders && is_edge {
            let client = orders::Client {
                setting: self.setting.clone(),
                follow: process.follow.clone(),
                node,
                owner,
                mutant: self.mutant,
                dice: self.dice.clone(),
            };
            let follow = process.follow.clone();
            let ordering = async move { follow::order_certificates(&follow, &client).await };
            clock.spawn(owner, ordering);
        }
        if scenario.profile.changes_members() {
            clock.spawn(owner, rejoining::stay_listed(station, process.follow.clone()));
        }
        if [Profile::Moves, Profile::Deploys].contains(&scenario.profile) {
            clock.spawn(owner, serve::upkeep(world.clone()));
        }
        if scenario.has_limit() {
            clock.spawn(owner, serve::tend(world.clone()));
        }
        clock.spawn(owner, sweep(clock.clone(), world, replica));
        self.lock()[node] = Some(process);
    }

    /// Creates the real `serve` and `follow` with simulated ports.
    fn process_of(&self, station: &Station, host: &Arc<Host>, under: &Under) -> Process {
        let Station { setting, network, node, owner, replica } = station.clone();
        let Setting { scenario, .. } = &*setting;
        let member = network.member(node);
        let left = *self.disks[node].last_lease();
        let last_lease = left.map(|left| ports::Host::now(&**host).plus(left));
        let dress = Dress { mutant: self.mutant, node, replica: replica.clone(), last_lease };
        let caller = Arc::new(Caller { network, node });
        let cache = Arc::new(CachePort::default());
        let ports = Ports {
            host: host.clone(),
            group: dress.group(under.group.clone()),
            peers: dress.follow_peers(caller.clone()),
            members: under.following.clone(),
            shelf: dress.shelf(self.disks[node].shelf.clone()),
            cache: dress.cache(cache.clone()),
        };
        let follow = Follow::new((member.name.clone(), member.instance), ports, replica.clone());
        // The first machine is replaced like any other, so its name is no seed for good.
        if scenario.profile != Profile::Replacements || replica.state().mesh().is_none() {
            follow.add_seed(setting.name(0).clone());
        }
        follow.set_purge_quota(crate::sites::quota());
        let kept = match scenario.caches {
            Caches::Warm => self.disks[node].cache.clone(),
            Caches::Cold => Arc::new(MemoryStore::bounded(scenario.store_entries_max)),
        };
        let parts = NodeParts {
            host: host.clone(),
            store: dress.store(Arc::new(Watched {
                inner: kept,
                node,
                setting: setting.clone(),
                hangs_until: self.disks[node].cache_hangs_until.clone(),
            })),
            peers: dress.serve_peers(caller),
            origins: dress.origins(Arc::new(Road { origin: self.origin.clone(), node, replica })),
            members: dress.members(under.placing.clone()),
            ledger: dress.ledger(&follow),
            journal: Arc::new(dress.journal(setting.clone())),
            encoders: (scenario.profile == Profile::Deploys).then(|| Arc::new(lab::Capitals) as _),
            health: self.health(node, &follow),
            retained_bytes_max: 4 * OBJECT_BYTES_MAX,
        };
        let edge = lab::node(&member, parts);
        let world = edge.world.clone();
        cache.connect(&world);
        let (group, real) = (under.group.clone(), under.real.clone());
        let is_open = Arc::new(AtomicBool::new(true));
        let retirements = Arc::default();
        let host = host.clone();
        Process { owner, world, edge, follow, group, real, is_open, retirements, host }
    }

    /// A node that joins a running mesh has no share of any origin yet.
    fn health(&self, node: usize, follow: &Follow) -> serve::HealthTable {
        let is_member = follow.replica.state().member(self.setting.name(node)).is_some();
        match self.disks[node].are_new.load(Ordering::Relaxed) && !is_member {
            true => serve::HealthTable::of_newcomer(),
            false => serve::HealthTable::default(),
        }
    }

    /// Kills the process of `node`.
    pub(crate) fn kill(&self, node: usize) {
        let Some(process) = self.lock()[node].take() else { return };
        self.network.hang_up(node);
        let disks = &self.disks[node];
        let mut raft = disks.raft();
        if process.real.is_some() {
            raft.crash(self.dice.lock().below(3));
            *disks.last_state() = Some(process.follow.replica.state().clone());
        }
        if let Some(older) = disks.relapse().take() {
            *raft = older;
        }
        drop(raft);
        if let Some(fakes) = &self.fakes {
            fakes.leave(node);
        }
        let mut dice = self.dice.lock();
        match self.setting.scenario.shelves {
            Shelves::Torn if dice.chance(60) => disks.shelf.tear(dice.within(1..=3)),
            Shelves::Torn | Shelves::Whole => {}
        }
        drop(dice);
        disks.cache.outlive();
        let now = ports::Host::now(&*process.host);
        *disks.last_lease() = process.follow.valid_until().map(|until| until.since(now));
        if self.mutant == Some(Mutant::TornSnapshot) {
            let position = disks.shelf.last();
            let snapshot = without_map(&self.setting.history.write(), position);
            disks.shelf.replace(position, snapshot);
        }
        self.setting.clock.kill(process.owner);
        self.setting.note(format_args!("{} is killed", self.setting.name(node)));
        let mut records = self.setting.history.write();
        records.kills += 1;
        for visit in records.visits.iter_mut().filter(|visit| visit.node == node) {
            visit.bereft |= !visit.is_over();
        }
    }

    /// Pauses the process of `node` for `time`, if one runs.
    pub(crate) fn halt(self: &Arc<Self>, node: usize, how: Halt, time: Duration) {
        let Some(Process { owner, host, .. }) = self.process(node) else { return };
        if self.setting.clock.is_stopped(owner) {
            return;
        }
        let now = self.setting.now();
        self.setting.history.write().pauses.push(Pause { node, time: now..now + time });
        self.setting.note(format_args!("{} {how:?} for {time:?}", self.setting.name(node)));
        self.setting.clock.stop(owner);
        let stage = self.clone();
        self.setting.clock.spawn(Owner::WORLD, async move {
            let silent = time.min(SILENCE);
            stage.setting.clock.sleep(silent).await;
            if time > silent && stage.network.is_run_by(node, owner) {
                stage.network.fall_silent(|way| way.touches(node));
                stage.setting.clock.sleep(time - silent).await;
            }
            match how {
                Halt::Stopped => {}
                Halt::Sleeps => host.wake_up(time),
            }
            stage.setting.clock.resume(owner);
        });
    }

    /// An id for a command.
    pub(crate) fn new_id(&self) -> CommandId {
        CommandId(host::roll(&self.dice))
    }
}
