//! A pretend mesh: nodes with stand-in ports, one clock that the test moves, and one thread.
//!
//! A task is only polled after it was woken, so a missing wake-up makes the test get stuck. Every
//! node has its own ledger, so that one may be behind another. Nothing here sleeps, opens a socket
//! or reads the real clock.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use arc_swap::ArcSwap;
use control::{Command, CommandId, Envelope, Fingerprint, State, Times};
use edge::Edge;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::HeaderMap;
use model::{
    Attributes, CacheBehavior, CacheKey, Distribution, Host, Instance, Invalidation, LogPosition,
    Member, NodeName, Origin, Party, Path, Purging, Secret, Tier,
};
use parking_lot::Mutex;
use placement::{View, Weights};
use ports::{Account, Entry, Mesh};
use serve::{HealthTable, World};
use wire::exchange::{Answer, Mode, Question};

use crate::node::{NodeParts, node};
use crate::origin::Script;
use crate::stand_ins::{Capitals, Desk, Facts, Notes, Roster};
use crate::store::MemoryStore;
use crate::viewer::{Ask, Viewer};
use crate::wires::Wires;

mod events;

/// A lease of ten seconds, and a recheck of another length, so that tests can tell them apart.
const TIMES: Times = Times { lease_ms: 10_000, recheck_ms: 3_000 };
const DISTRIBUTION: &str = "shop";
/// The host of a lab's distribution.
pub const ALIAS: &str = "shop.example";
/// The secret of a lab's mesh.
pub const SECRET: Secret = Secret::new(42);
const ROUNDS_MAX: usize = 100_000;

/// A mesh with its origin and its clock.
pub struct Lab {
    desk: Arc<Desk>,
    tasks: RefCell<Vec<Task>>,
    nodes: BTreeMap<String, Node>,
    view: Arc<View>,
    log: RefCell<Vec<Envelope>>,
    cut: RefCell<u64>,
    /// The origin's replies, and the requests that it got.
    pub origin: Arc<Script>,
    /// The connections between the nodes.
    pub wires: Arc<Wires>,
}

struct Node {
    edge: Arc<Edge>,
    world: Arc<World>,
    facts: Arc<Facts>,
    roster: Arc<Roster>,
    notes: Arc<Notes>,
    store: Arc<MemoryStore>,
}

impl Lab {
    /// An edge and a regional node in one region, and a shield in another.
    pub fn three_tiers() -> Lab {
        Lab::of(&["e1 eu edge", "r1 eu regional", "s1 us shield"])
    }

    /// One node that is the whole mesh.
    pub fn alone() -> Lab {
        Lab::of(&["n1 eu edge,regional,shield"])
    }

    /// A mesh of nodes given as `name region tiers`.
    pub fn of(nodes: &[&str]) -> Lab {
        Lab::with_room(nodes, 1 << 30)
    }

    /// Like [`Lab::of`]; each node can collect this many bytes of arriving bodies.
    pub fn with_room(nodes: &[&str], retained_bytes_max: u64) -> Lab {
        let members: Vec<Member> = nodes.iter().map(|line| member(line)).collect();
        let mut lab = Lab {
            desk: Arc::default(),
            tasks: RefCell::default(),
            nodes: BTreeMap::new(),
            view: Arc::new(View::build(LogPosition::ZERO, members.clone())),
            log: RefCell::default(),
            cut: RefCell::default(),
            origin: Arc::default(),
            wires: Arc::default(),
        };
        for member in &members {
            let node = lab.node(member, retained_bytes_max);
            lab.wires.attach(node.world.clone());
            lab.nodes.insert(member.name.to_string(), node);
        }
        let founder = members[0].clone();
        lab.log(Command::Form { mesh: "lab".into(), founder, times: TIMES, secret: SECRET });
        lab.log(Command::put(distribution(Purging::default())));
        lab.catch_up_all();
        lab
    }

    fn node(&self, member: &Member, retained_bytes_max: u64) -> Node {
        let facts = Arc::new(Facts::new(&self.desk));
        let alive = self.view.members().iter().map(|_| true).collect();
        let mesh = Mesh::new(self.view.clone(), alive);
        let (mesh, (doubted, oldest_protocol)) = (ArcSwap::from_pointee(mesh), Default::default());
        let roster = Arc::new(Roster { mesh, doubted, oldest_protocol });
        let notes = Arc::new(Notes::default());
        let store = Arc::new(MemoryStore::gated());
        let parts = NodeParts {
            host: self.desk.clone(),
            store: store.clone(),
            peers: self.wires.end_at(&member.name),
            origins: self.origin.reached_from(&member.name),
            members: roster.clone(),
            ledger: facts.clone(),
            journal: notes.clone(),
            encoders: Some(Arc::new(Capitals)),
            health: HealthTable::default(),
            retained_bytes_max,
        };
        let edge = node(member, parts);
        Node { world: edge.world.clone(), edge, facts, roster, notes, store }
    }

    /// The world of the node `name`.
    pub fn world(&self, name: &str) -> &Arc<World> {
        &self.nodes[name].world
    }

    /// The edge of the node `name`.
    pub fn edge(&self, name: &str) -> &Arc<Edge> {
        &self.nodes[name].edge
    }

    /// The store of the node `name`.
    pub fn store(&self, name: &str) -> &MemoryStore {
        &self.nodes[name].store
    }

    /// The accounts that the node `name` recorded.
    pub fn accounts(&self, name: &str) -> Vec<Account> {
        self.nodes[name].notes.accounts.lock().clone()
    }

    /// The servers that the log of the node `name` has named, since it follows no redirect to them.
    pub fn unfollowed(&self, name: &str) -> Vec<String> {
        self.nodes[name].notes.unfollowed.lock().clone()
    }

    /// Stops recording accounts, and sampling requests for advice.
    pub fn stop_recording(&self) {
        self.nodes.values().for_each(|node| node.notes.is_off.store(true, Ordering::Relaxed));
    }

    /// Lets each sample stand for so many `others`, as those of a popular key do.
    pub fn sample_for(&self, others: u32) {
        self.nodes.values().for_each(|node| node.notes.others.store(others, Ordering::Relaxed));
    }

    /// The purges that viewers requested from the node `name`.
    pub fn purged(&self, name: &str) -> Vec<Invalidation> {
        self.nodes[name].facts.purged.lock().clone()
    }

    /// The nodes that the node `name` doubted.
    pub fn doubted(&self, name: &str) -> Vec<String> {
        let doubted = self.nodes[name].roster.doubted.lock();
        doubted.iter().map(NodeName::to_string).collect()
    }

    /// Makes gossip report everywhere that the node `name` is dead.
    pub fn bury(&self, name: &str) {
        let name = name.parse().unwrap();
        self.nodes.values().for_each(|node| node.roster.leave_out(&name));
    }

    /// Makes gossip report everywhere that the node `name` is alive again.
    pub fn revive(&self, name: &str) {
        let name = name.parse().unwrap();
        self.nodes.values().for_each(|node| node.roster.set_alive(&name, true));
    }

    /// Gives every node rings on which the node `name` is drained.
    pub fn drain(&self, name: &str) {
        let weights = Weights { drained: [name.parse().unwrap()].into(), ..Weights::default() };
        let view =
            Arc::new(View::weighted(LogPosition::ZERO, self.view.members().to_vec(), weights));
        for Node { roster, .. } in self.nodes.values() {
            let alive = roster.mesh.load().alive.clone();
            roster.mesh.store(Arc::new(Mesh::new(view.clone(), alive)));
        }
    }

    /// Makes gossip report everywhere that the oldest node speaks `protocol`.
    pub fn set_oldest_protocol(&self, protocol: u16) {
        for node in self.nodes.values() {
            *node.roster.oldest_protocol.lock() = Some(protocol);
        }
    }

    /// The owner of `target` at `tier` for the region `eu`, or its `nth` successor.
    pub fn owner(&self, tier: Tier, target: &str, nth: usize) -> String {
        let key = key_of(target);
        let owners = self.view.owners(tier, &"eu".parse().unwrap(), &key);
        self.view.member(owners[nth]).name.to_string()
    }

    /// The log position that the stored copy of `target` reflects, even if the gate would refuse
    /// it.
    pub fn stored_as_of(&self, name: &str, target: &str) -> Option<LogPosition> {
        let entry = self.world(name).store.find(&key_of(target));
        entry.and_then(|entry| match entry.as_ref() {
            Entry::Object(copy) | Entry::Manifest(copy) => Some(copy.object.head.as_of),
            Entry::Slice(_) | Entry::Derived(_) | Entry::Varies(_) => None,
        })
    }

    /// Evicts `target` from the store of the node `name`, with all entries held for readers.
    pub fn evict(&self, name: &str, target: &str) -> Arc<Entry> {
        let Node { world, store, .. } = &self.nodes[name];
        let key = key_of(target);
        let entry = world.store.find(&key).expect("it is kept");
        world.store.drop_if(&key, &entry);
        store.drop_lent();
        entry
    }

    /// Moves everything that the node `name` stores to its disk. Reads from there wait until its
    /// `disk_gate` is open.
    pub fn leave_memory(&self, name: &str) -> &MemoryStore {
        let store = &self.nodes[name].store;
        store.leave_memory();
        store
    }

    /// Changes the distribution, on every node.
    pub fn configure(&self, change: impl FnOnce(&mut Distribution)) {
        let mut shop = distribution(Purging::default());
        change(&mut shop);
        self.log(Command::put(shop));
        self.catch_up_all();
    }

    /// Whether any node stores anything for `target`.
    pub fn is_stored_anywhere(&self, target: &str) -> bool {
        let key = key_of(target);
        self.nodes.values().any(|node| node.world.store.find(&key).is_some())
    }

    /// Appends to the log, but applies it on no node.
    pub fn log(&self, command: Command) -> LogPosition {
        let mut log = self.log.borrow_mut();
        let id = CommandId(log.len() as u128);
        log.push(Envelope::new(id, command));
        LogPosition::new(0, log.len() as u64)
    }

    /// Applies the rest of the log on the node `name`.
    pub fn catch_up(&self, name: &str) {
        let facts = &self.nodes[name].facts;
        let mut state = State::clone(&facts.state.load());
        let log = self.log.borrow();
        let behind = usize::try_from(state.applied().index()).unwrap();
        for (at, envelope) in log.iter().enumerate().skip(behind) {
            let entry = [(envelope.clone(), Fingerprint::default())];
            let outcomes = state.apply(LogPosition::new(0, at as u64 + 1), &entry);
            outcomes.iter().for_each(|outcome| assert_eq!(outcome.verdict, Ok(())));
        }
        if state.applied() > facts.state.load().applied() {
            facts.apply(state);
            *self.cut.borrow_mut() += serve::stop_old(self.world(name));
        }
    }

    /// Moves the clock by `seconds`.
    pub fn wait(&self, seconds: u64) {
        self.pass(Duration::from_secs(seconds));
    }

    /// The same for any `time`.
    pub fn pass(&self, time: Duration) {
        self.desk.pass(time);
    }

    /// Runs `action`, and returns the computations that nodes have begun in it, without running them.
    pub fn defer_jobs(&self, action: impl FnOnce()) -> Vec<Box<dyn FnOnce() + Send>> {
        *self.desk.jobs.lock() = Some(Vec::new());
        action();
        self.desk.jobs.lock().take().unwrap_or_default()
    }

    /// Lets requests run the fills that they start, as on a thread that is not busy with hits.
    pub fn run_fills_inline(&self) {
        *self.desk.runs_fills_inline.lock() = true;
    }

    /// Makes every random draw give `number`, instead of 0.
    pub fn set_dice(&self, number: u128) {
        *self.desk.dice.lock() = number;
    }

    /// Sends `ask` to the node `name`, without running any task.
    pub fn send(&self, name: &str, ask: Ask) -> Viewer {
        let (viewer, task) = ask.sent_to(self.edge(name).clone());
        self.spawn(task);
        viewer
    }

    /// Sends `ask`, and runs all tasks until none can continue.
    pub fn ask(&self, name: &str, ask: Ask) -> Viewer {
        let viewer = self.send(name, ask);
        self.run();
        viewer
    }

    /// Requests `target`, and runs all tasks until none can continue.
    pub fn get(&self, name: &str, target: &str) -> Viewer {
        self.ask(name, Ask::get(target))
    }

    /// The answer of the node `name` to a peer that has applied nothing of the log.
    pub fn inquire(&self, name: &str, tier: Tier, attributes: Attributes) -> Answer {
        let world = self.world(name).clone();
        let question = Question {
            tier,
            attributes: attributes.into(),
            rewritten_from: Vec::new(),
            headers: Default::default(),
            version: Default::default(),
            selection: None,
            delta: None,
            applied: LogPosition::ZERO,
            since: LogPosition::ZERO,
            party: Party::default(),
            slice: None,
            mode: Mode::Collapse,
            hedge_id: None,
            accept_stale: wire::exchange::AcceptStale::Never,
        };
        self.finish(async move { serve::peer::answer_self(world, question, None).await.0 })
    }

    /// Adds a task.
    pub fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.tasks.borrow_mut().push(Task::new(task));
    }

    /// Runs all tasks until none can continue; `task` must be done by then.
    pub fn finish<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> T {
        let slot = Arc::new(Mutex::new(None));
        let filled = slot.clone();
        self.spawn(async move { *filled.lock() = Some(task.await) }.boxed());
        self.run();
        slot.lock().take().expect("the task is stuck")
    }

    /// Polls woken tasks until there are none.
    pub fn run(&self) {
        let steps = self.run_steps(ROUNDS_MAX);
        assert!(steps < ROUNDS_MAX, "the tasks wake each other for ever");
    }

    /// Polls woken tasks, `most` times at most, and returns how often.
    pub fn run_steps(&self, most: usize) -> usize {
        let mut steps = 0;
        let mut tasks = self.tasks.borrow_mut();
        loop {
            tasks.extend(self.desk.spawned.lock().drain(..).map(Task::new));
            let before = steps;
            for task in tasks.iter_mut() {
                if steps == most {
                    break;
                }
                steps += usize::from(task.poll_if_woken());
            }
            tasks.retain(|task| task.future.is_some());
            let is_quiet = steps == before && self.desk.spawned.lock().is_empty();
            if is_quiet || steps == most {
                return steps;
            }
        }
    }
}

/// The attributes of `target` in the lab's only distribution, which purges match.
pub fn attributes(target: &str) -> Attributes {
    Attributes {
        distribution: DISTRIBUTION.parse().unwrap(),
        host: Host::parse(ALIAS).unwrap(),
        path: Path::parse(target).unwrap(),
    }
}

fn member(line: &str) -> Member {
    let words: Vec<&str> = line.split(' ').collect();
    let [name, region, tiers] = words[..] else { panic!("name region tiers: {line}") };
    Member {
        name: name.parse().unwrap(),
        instance: Instance(1),
        region: region.parse().unwrap(),
        tiers: tiers.parse().unwrap(),
        capacity: 100,
        address: ([127, 0, 0, 1], 7000).into(),
    }
}

/// The key of `target` with the default behavior.
fn key_of(target: &str) -> CacheKey {
    let behavior = CacheBehavior::to_origin("main");
    policy::key(&behavior, &attributes(target), &HeaderMap::new().into())
}

fn distribution(purging: Purging) -> Distribution {
    let url = "http://origin.example";
    Distribution {
        aliases: vec![Host::parse(ALIAS).unwrap()],
        origins: vec![Origin { id: "main".into(), ..Origin::at(url).unwrap() }],
        default_cache_behavior: CacheBehavior::to_origin("main"),
        purging,
        ..Distribution::of_origin(DISTRIBUTION.parse().unwrap(), url).unwrap()
    }
}

struct Task {
    future: Option<BoxFuture<'static, ()>>,
    woken: Arc<Woken>,
}

struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Release);
    }
}

impl Task {
    fn new(future: BoxFuture<'static, ()>) -> Task {
        Task { future: Some(future), woken: Arc::new(Woken(AtomicBool::new(true))) }
    }

    fn poll_if_woken(&mut self) -> bool {
        let woken = self.woken.0.swap(false, Ordering::AcqRel);
        if woken && let Some(future) = &mut self.future {
            let waker = Waker::from(self.woken.clone());
            if future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
                self.future = None;
            }
        }
        woken
    }
}
