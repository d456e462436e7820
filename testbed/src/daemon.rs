//! The daemon: the background process of a testbed. It runs the origins and the link emulator,
//! starts the node processes, and takes commands on a socket in the state directory. When it is
//! told to end, it removes everything.

mod connectors;
mod foundation;
mod inject;
mod retire;
mod gauge;

pub(crate) use foundation::{DISTRIBUTION, HOSTS, distribution};

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use local::{Manner, Matrix, Origin, Protocol, Wires};
use model::NodeName;
use parking_lot::RwLock;
use serde::Serialize;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Notify;

use self::connectors::Connectors;
use crate::control::{Active, Answer, Ask, LINE_BYTES_MAX, LinkState, Roll};
use crate::operator::Operator;
use crate::plug;
use crate::processes::Processes;
use crate::scene::Scene;
use crate::tunnel::Tunnels;

/// The settings of a new testbed.
pub(crate) struct Orders<'a> {
    pub(crate) topology: &'a Path,
    pub(crate) backend: crate::scene::Backend,
    pub(crate) program: &'a Path,
    pub(crate) state: &'a Path,
}

/// The link emulator.
enum Emulator {
    Wires(Wires),
    Tunnels(Tunnels),
}

/// A running testbed.
pub(crate) struct Daemon {
    scene: Scene,
    /// The links without faults.
    usual: Matrix,
    matrix: Arc<RwLock<Matrix>>,
    emulator: Emulator,
    origins: BTreeMap<NodeName, Origin>,
    connectors: tokio::sync::Mutex<Connectors>,
    operator: Operator,
    processes: tokio::sync::Mutex<Processes>,
    active: Mutex<BTreeMap<u64, Active>>,
    /// What keeps each of these folders hanging.
    hung_folders: parking_lot::Mutex<BTreeMap<NodeName, std::fs::File>>,
    next_id: AtomicU64,
    done: Notify,
}

/// Sets up the testbed, reports the progress in the state directory, and runs until it is told to
/// end.
pub(crate) async fn run(orders: Orders<'_>) -> anyhow::Result<()> {
    let state = orders.state.to_owned();
    let progress = |text: &str| drop(std::fs::write(state.join("progress"), text));
    let daemon = match foundation::lay(&orders, &progress).await {
        Ok(daemon) => Arc::new(daemon),
        Err(error) => {
            if let Ok(scene) = Scene::load(&state) {
                drop(plug::sweep(&scene).await);
            }
            progress(&format!("error: {error:#}"));
            return Err(error);
        }
    };
    let listener = UnixListener::bind(daemon.scene.state.join("control"))?;
    progress("ready");
    let mut stop = std::pin::pin!(terminal::signals::stop()?);
    loop {
        tokio::select! {
            biased;
            () = &mut stop => break,
            () = daemon.done.notified() => break,
            accepted = listener.accept() => {
                let (stream, _) = accepted?;
                tokio::spawn(Arc::clone(&daemon).attend(stream));
            }
        }
    }
    daemon.connectors.lock().await.end().await;
    daemon.processes.lock().await.dismiss().await?;
    plug::sweep(&daemon.scene).await
}

impl Daemon {
    /// Handles commands from one connection until it is closed.
    async fn attend(self: Arc<Self>, stream: UnixStream) {
        let (read, mut write) = stream.into_split();
        let mut read = BufReader::new(read);
        loop {
            let mut line = String::new();
            let length = (&mut read).take(LINE_BYTES_MAX).read_line(&mut line).await;
            if !matches!(length, Ok(length) if length > 0) {
                return;
            }
            let answer = match self.answer(&line).await {
                Ok(value) => Answer::Well(value),
                Err(error) => Answer::Refused(format!("{error:#}")),
            };
            let mut answer = serde_json::to_vec(&answer).unwrap_or_default();
            answer.push(b'\n');
            if write.write_all(&answer).await.is_err() {
                return;
            }
        }
    }

    async fn answer(self: &Arc<Self>, line: &str) -> anyhow::Result<Value> {
        match serde_json::from_str(line).context("this is no command")? {
            Ask::Roll => value(self.roll().await),
            Ask::Inject { fault, whom, last_ms } => {
                let whom = self.choose(&fault, &whom).await?;
                let last = last_ms.map(Duration::from_millis);
                value(self.inject(fault, whom, last).await?)
            }
            Ask::Heal { id } => value(self.heal(id).await?),
            Ask::Raise { paths } => value(self.raise(&paths)?),
            Ask::Tag { path, keys, bytes } => {
                for origin in self.origins.values() {
                    let surrogate_keys = keys.clone();
                    let manner = Manner { surrogate_keys, bytes: Some(bytes), ..Manner::default() };
                    origin.behave(&path, manner);
                }
                Ok(Value::Null)
            }
            Ask::OriginRequests => {
                value(self.origins.values().map(Origin::all_requests).sum::<u64>())
            }
            Ask::Resources => value(self.usage().await),
            Ask::Traffic => value(match &self.emulator {
                Emulator::Wires(wires) => wires.carried_bytes(),
                Emulator::Tunnels(tunnels) => tunnels.carried_bytes(),
            }),
            Ask::Links => value(self.links()),
            Ask::Down => {
                self.done.notify_one();
                Ok(Value::Null)
            }
        }
    }

    async fn roll(&self) -> Roll {
        let mut processes = self.processes.lock().await;
        let names = self.scene.nodes.iter().map(|place| place.name.clone());
        let conditions = names.map(|name| (name.clone(), processes.condition(&name))).collect();
        Roll { conditions, faults: self.active().values().cloned().collect() }
    }

    fn links(&self) -> Vec<LinkState> {
        let links = self.usual.links.iter().map(|((from, to), link)| {
            let queue = link.queue();
            LinkState {
                from: from.to_string(),
                to: to.to_string(),
                delay: link.shape.delay,
                tcp: queue.counters(Protocol::Tcp),
                udp: queue.counters(Protocol::Udp),
            }
        });
        links.collect()
    }

    fn active(&self) -> std::sync::MutexGuard<'_, BTreeMap<u64, Active>> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Changes the same paths at all origins, so that a version number has the same content
    /// everywhere.
    fn raise(&self, paths: &[String]) -> anyhow::Result<Vec<u64>> {
        let mut versions = Vec::new();
        for path in paths {
            let raised: Vec<u64> = self.origins.values().map(|origin| origin.raise(path)).collect();
            ensure!(raised.windows(2).all(|pair| pair[0] == pair[1]), "the origins differ");
            versions.push(raised.first().copied().unwrap_or(0));
        }
        Ok(versions)
    }

    /// The members for these words: names, `region:eu`, `tier:shield`, `leader`, `all`.
    async fn choose(
        &self,
        fault: &crate::fault::Fault,
        words: &[String],
    ) -> anyhow::Result<Vec<NodeName>> {
        let mut chosen = Vec::new();
        for word in words {
            let nodes = self.scene.nodes.iter();
            let found: Vec<NodeName> = match word.split_once(':') {
                Some(("region", region)) => {
                    let nodes = nodes.filter(|place| place.region == region);
                    let nodes = nodes.map(|place| place.name.clone());
                    let origins = self.scene.origins.iter();
                    let origins = origins.filter(|origin| {
                        origin.region == region && matches!(fault.word(), "partition" | "link")
                    });
                    nodes.chain(origins.map(|origin| origin.name.clone())).collect()
                }
                Some(("tier", tier)) => nodes
                    .filter(|place| place.tiers.split(',').any(|own| own == tier))
                    .map(|place| place.name.clone())
                    .collect(),
                Some(_) => bail!("{word:?}: expected a name, region:NAME, tier:NAME, leader, all"),
                None if word == "all" => nodes.map(|place| place.name.clone()).collect(),
                None if word == "leader" => vec![self.leader().await?],
                None => vec![word.parse()?],
            };
            ensure!(!found.is_empty(), "no node matches {word:?}");
            chosen.extend(found);
        }
        for name in &chosen {
            let node = self.scene.nodes.iter().any(|place| place.name == *name);
            let origin = self.origins.contains_key(name);
            ensure!(node || origin, "no node or origin is called {name}");
        }
        if chosen.is_empty() && fault.suits() == (false, true) {
            chosen.extend(self.origins.keys().next().cloned());
        }
        ensure!(
            !chosen.is_empty(),
            "name at least one node, or region:NAME, tier:NAME, leader, all"
        );
        chosen.sort();
        chosen.dedup();
        Ok(chosen)
    }

    async fn leader(&self) -> anyhow::Result<NodeName> {
        for place in &self.scene.nodes {
            if let Ok(status) = self.operator.status(place).await
                && let Some(leader) = status.leader
            {
                return Ok(leader.parse()?);
            }
        }
        bail!("the mesh has no leader")
    }
}

fn value(value: impl Serialize) -> anyhow::Result<Value> {
    Ok(serde_json::to_value(value)?)
}
