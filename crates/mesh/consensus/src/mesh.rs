//! A mesh in one process for tests: groups with real directories, and messages passed between
//! tasks.
//!
//! Links can be cut, and a node can be stopped and opened again on its directory. Nothing here
//! opens a socket.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::Instance;
use parking_lot::{Mutex, RwLock};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use wire::codec;

use crate::{
    Claim, Group, Install, Machine, MemoryDisk, Network, Options, Role, Timings, Unreachable,
};

/// The longest that a test waits for anything.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);

/// A machine that records the commands it gets.
#[derive(Default)]
pub(crate) struct Tape {
    lines: Mutex<Vec<(u64, Bytes)>>,
}

impl Tape {
    /// The one command that a crash may take back.
    pub(crate) const UNSYNCED: &str = "unsynced";

    /// The commands on it, without blanks.
    pub(crate) fn commands(&self) -> Vec<Bytes> {
        let lines = self.lines.lock();
        lines.iter().map(|(_, line)| line.clone()).filter(|line| !line.is_empty()).collect()
    }
}

impl Machine for Tape {
    fn apply(&self, entries: Vec<(u64, Bytes)>) -> Vec<Bytes> {
        let mut lines = self.lines.lock();
        let mut outcomes = Vec::new();
        for (index, command) in entries {
            if lines.last().is_none_or(|(last, _)| *last < index) {
                lines.push((index, command));
            }
            outcomes.push(Bytes::from(format!("line {index}")));
        }
        outcomes
    }

    fn may_be_taken_back(&self, command: &Bytes) -> bool {
        command == Tape::UNSYNCED
    }

    fn snapshot(&self) -> (u64, Bytes) {
        let lines = self.lines.lock();
        (lines.last().map_or(0, |(index, _)| *index), codec::encode(&*lines))
    }

    fn decode(&self, snapshot: &[u8]) -> Result<Install<'_>, String> {
        let lines = codec::decode(snapshot, usize::MAX).map_err(|error| error.to_string())?;
        Ok(Box::new(|| *self.lines.lock() = lines))
    }

    fn applied(&self) -> u64 {
        self.lines.lock().last().map_or(0, |(index, _)| *index)
    }
}

/// The links of a mesh.
#[derive(Clone, Default)]
pub(crate) struct Links {
    inner: Arc<Ends>,
}

#[derive(Default)]
struct Ends {
    groups: RwLock<Vec<(Instance, Group)>>,
    cut: RwLock<BTreeSet<Instance>>,
    sent: Mutex<Vec<Instance>>,
    /// The time that a message takes in each direction.
    delay: Duration,
}

/// The end of the links at one node.
struct End {
    me: Instance,
    links: Links,
}

/// A node of the mesh.
pub(crate) struct Node {
    pub(crate) me: Instance,
    pub(crate) home: Arc<TempDir>,
    pub(crate) tape: Arc<Tape>,
    pub(crate) group: Group,
}

impl Links {
    /// Links with this RTT.
    pub(crate) fn with_rtt(rtt: Duration) -> Links {
        Links { inner: Arc::new(Ends { delay: rtt / 2, ..Ends::default() }) }
    }

    /// Opens a node with the default timings on `disk`.
    pub(crate) async fn in_memory(&self, number: u64, disk: &MemoryDisk) -> Node {
        let me = Instance(number);
        let tape = Arc::new(Tape::default());
        let home = Arc::new(tempfile::tempdir().unwrap());
        let options = options(&home, me, Timings::wan());
        let group = Group::open_in_memory(disk, options, tape.clone(), self.end(number));
        let group = group.await.unwrap();
        self.inner.groups.write().push((me, group.clone()));
        Node { me, home, tape, group }
    }

    /// Ends [`Links::cut`].
    pub(crate) fn heal(&self, node: Instance) {
        self.inner.cut.write().remove(&node);
    }

    /// Opens a node with a new directory.
    pub(crate) async fn node(&self, number: u64) -> Node {
        self.open(number, Arc::new(tempfile::tempdir().unwrap()), quick()).await
    }

    /// Opens a node on `home`.
    pub(crate) async fn open(&self, number: u64, home: Arc<TempDir>, timings: Timings) -> Node {
        let (me, tape) = (Instance(number), Arc::new(Tape::default()));
        let options = options(&home, me, timings);
        let group = Group::open(options, tape.clone(), self.end(number)).await.unwrap();
        self.inner.groups.write().push((me, group.clone()));
        self.inner.cut.write().remove(&me);
        Node { me, home, tape, group }
    }

    /// The network port for one node.
    pub(crate) fn end(&self, number: u64) -> Arc<dyn Network> {
        Arc::new(End { me: Instance(number), links: self.clone() })
    }

    /// Cuts every link of `node`.
    pub(crate) fn cut(&self, node: Instance) {
        self.inner.cut.write().insert(node);
    }

    /// Stops a node and returns its directory, free to be opened again.
    pub(crate) async fn stop(&self, node: Node) -> Arc<TempDir> {
        self.inner.groups.write().retain(|(instance, _)| *instance != node.me);
        node.group.shutdown().await;
        node.home
    }

    /// How many messages `node` has sent.
    pub(crate) fn sent_by(&self, node: Instance) -> usize {
        self.inner.sent.lock().iter().filter(|sender| **sender == node).count()
    }
}

impl Network for End {
    fn send(
        &self,
        to: Instance,
        message: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, Unreachable>> {
        let (me, ends) = (self.me, self.links.inner.clone());
        ends.sent.lock().push(me);
        let cut = ends.cut.read();
        let group = ends.groups.read().iter().find(|(one, _)| *one == to).cloned();
        let group = group.filter(|_| !cut.contains(&me) && !cut.contains(&to));
        drop(cut);
        Box::pin(async move {
            let Some((_, group)) = group else {
                return Err(Unreachable::new(to, "the link is cut"));
            };
            let answer = tokio::spawn(async move {
                sleep(ends.delay).await;
                let answer = group.receive(me, message).await;
                sleep(ends.delay).await;
                answer
            });
            match timeout(deadline, answer).await {
                Ok(Ok(answer)) => Ok(answer),
                Ok(Err(panic)) => Err(Unreachable::new(to, panic)),
                Err(late) => Err(Unreachable::new(to, late)),
            }
        })
    }
}

impl Node {
    /// Waits until the node's role satisfies `wish`.
    pub(crate) async fn until(&self, what: &str, wish: impl FnMut(&Role) -> bool) -> Role {
        let mut changes = self.group.changes();
        let role = timeout(PATIENCE, changes.wait_for(wish)).await;
        role.unwrap_or_else(|_| panic!("{} never came to {what}", self.me)).unwrap().clone()
    }

    /// Proposes and expects success.
    pub(crate) async fn say(&self, command: impl Into<Bytes>) -> u64 {
        self.group.propose(command.into(), PATIENCE).await.unwrap().0
    }

    /// Waits until the tape holds `count` commands.
    pub(crate) async fn hears(&self, count: usize) -> Vec<Bytes> {
        let heard = async {
            while self.tape.commands().len() < count {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(PATIENCE, heard)
            .await
            .unwrap_or_else(|_| panic!("{} has too few commands", self.me));
        self.tape.commands()
    }
}

/// Timings for one process: quick, yet patient enough for a busy machine.
pub(crate) fn quick() -> Timings {
    Timings {
        heartbeat: Duration::from_millis(60),
        election_min: Duration::from_millis(200),
        election_max: Duration::from_millis(400),
        part: PATIENCE,
        snapshot_every_entries: 5_000,
    }
}

/// The options for a node on `home`, whose id is new if the directory is.
pub(crate) fn options(home: &TempDir, me: Instance, timings: Timings) -> Options {
    let claim = if data(home).exists() { Claim::UsedOrCopied } else { Claim::New };
    Options { directory: data(home), me, claim, timings }
}

/// The data directory of a node.
pub(crate) fn data(home: &TempDir) -> std::path::PathBuf {
    let home: &Path = home.path();
    home.join("data")
}

/// Three voters; the first leads.
pub(crate) async fn three(links: &Links) -> [Node; 3] {
    form([links.node(1).await, links.node(2).await, links.node(3).await]).await
}

/// Makes `nodes` the voters of a new group; the first leads.
pub(crate) async fn form(nodes: [Node; 3]) -> [Node; 3] {
    nodes[0].group.bootstrap().await.unwrap();
    for node in &nodes[1..] {
        nodes[0].group.add_learner(node.me, PATIENCE).await.unwrap();
        nodes[0].group.promote(node.me, PATIENCE).await.unwrap();
    }
    for node in &nodes {
        node.until("three voters", |role| role.voters.len() == 3 && !role.joint).await;
    }
    nodes
}
