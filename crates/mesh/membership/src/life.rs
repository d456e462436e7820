//! Runs chitchat, and restarts it when it fails.
//!
//! A panic in chitchat, or in the code that reads it, does not end the node: chitchat starts again
//! under a new generation, and the facts of the last run count until the new one has heard from all
//! nodes. After early failures the pause before a restart grows, because the whole mesh remembers
//! every generation for minutes. All members in the roster serve as seeds, so that a mesh that was
//! split for hours reconnects.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use chitchat::{
    Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, spawn_chitchat,
};
use follow::Replica;
use model::test_switches::timeout_factor;
use model::{Moment, NodeName};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tracing::error;
use wire::gossip::Facts;

use crate::datagrams::DatagramSocket;
use crate::facts::{Hearsay, Listener, Memory, say};
use crate::options::Options;

/// The same for all meshes: their certificates keep them apart before any gossip.
const CLUSTER: &str = "shoal";
/// A node counts as dead once it has been silent for this many times its usual interval.
const PHI: f64 = 8.0;
/// Heartbeats from which the usual interval is computed, besides five assumed ones of two rounds
/// each. Every message carries heartbeats, so nodes of a small mesh get one every few milliseconds;
/// without the assumed ones, a pause of a quarter of a second would count as death. With eight, a
/// node counts as dead after no less than 6 rounds of silence (1.2 s with the usual rounds),
/// however frequent the messages are.
const SAMPLES: usize = 8;
/// How long dead nodes are remembered. For half of that time they take room in the digest.
const GRACE: Duration = Duration::from_secs(600);
/// Rounds after which a new run has heard of all nodes.
const ROUNDS_TO_SETTLE: u32 = 10;
/// The longest pause before a restart. A run that lasted longer did not fail early.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// What a run of chitchat needs.
#[derive(Clone)]
pub(crate) struct Life {
    pub(crate) options: Options,
    pub(crate) socket: DatagramSocket,
    pub(crate) replica: Arc<Replica>,
    /// The facts that this node publishes.
    pub(crate) own: watch::Receiver<Facts>,
    /// The facts of the other members.
    pub(crate) heard: Arc<watch::Sender<Arc<Hearsay>>>,
    /// The start of the node's clock.
    pub(crate) began: Instant,
}

/// Runs chitchat, and restarts it for ever.
pub(crate) async fn keep_alive(mut life: Life) {
    life.wait_for_peer().await;
    let mut lives = JoinSet::new();
    let mut pause = life.options.interval;
    loop {
        let born = Instant::now();
        lives.spawn(life.clone().live());
        let reason = match lives.join_next().await {
            Some(Ok(Err(reason))) => reason,
            Some(Err(panic)) => panic.into(),
            Some(Ok(Ok(()))) | None => anyhow::anyhow!("unknown reason"),
        };
        let generation = life.options.generation;
        error!(generation, %reason, "gossip failed and restarts");
        if born.elapsed() > PAUSE_MAX {
            pause = life.options.interval;
        }
        sleep(pause).await;
        pause = model::duration::back_off(pause, 1, PAUSE_MAX);
        life.options.generation += 1;
    }
}

impl Life {
    /// Returns once there is a seed, another member or a message. Until then, rounds would only
    /// wake a lone node.
    async fn wait_for_peer(&self) {
        let Options { name, address, seeds, .. } = &self.options;
        let has_peer = || {
            let has_member = self.replica.state().roster().any(|member| member.name != *name);
            (has_member || seeds.iter().any(|seed| seed != address)).then_some(())
        };
        let mut own = self.own.clone();
        loop {
            tokio::select! {
                biased;
                () = self.replica.changed().until(has_peer) => return,
                () = self.socket.skip_message() => return,
                // Those who listen read this node's facts too.
                Ok(()) = own.changed() => self.heard.send_modify(|_| ()),
            }
        }
    }

    /// Runs chitchat until it ends, and returns the reason.
    async fn live(mut self) -> anyhow::Result<()> {
        let Options { name, instance, interval: pace, .. } = self.options.clone();
        let first = say(instance, &self.own.borrow_and_update());
        let handle = spawn_chitchat(self.config(), first, &self.socket).await?;
        let mut listener = Listener::new(name, self.heard.borrow().as_ref().clone(), pace);
        let chitchat = handle.chitchat();
        let mut nodes = chitchat.lock().await.live_nodes_watcher();
        let (settled, mut greeted) = (Instant::now() + pace * ROUNDS_TO_SETTLE, None);
        let mut rounds = interval(pace);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let end = handle.termination_watcher();
        tokio::pin!(end);
        loop {
            tokio::select! {
                biased;
                end = &mut end => return end,
                _ = nodes.changed() => {}
                _ = rounds.tick() => {
                    greeted = self.greet(&handle, greeted)?;
                }
            }
            let memory = if Instant::now() < settled { Memory::Holds } else { Memory::Faded };
            let mut chitchat = chitchat.lock().await;
            self.speak(&mut chitchat);
            let now = Moment::at(self.began.elapsed());
            let heard = listener.listen(&chitchat, &self.replica.state(), memory, now);
            drop(chitchat);
            self.heard.send_replace(Arc::new(heard));
        }
    }

    fn config(&self) -> ChitchatConfig {
        let Options { name, generation, address, seeds, interval, .. } = &self.options;
        ChitchatConfig {
            chitchat_id: ChitchatId::new(name.as_str(), *generation, *address),
            cluster_id: CLUSTER.to_owned(),
            gossip_interval: *interval,
            listen_addr: *address,
            seed_nodes: seeds.iter().map(SocketAddr::to_string).collect(),
            failure_detector_config: FailureDetectorConfig {
                phi_threshold: PHI * f64::from(timeout_factor()),
                sampling_window_size: SAMPLES,
                initial_interval: *interval * 2,
                dead_node_grace_period: GRACE,
                ..FailureDetectorConfig::default()
            },
            marked_for_deletion_grace_period: GRACE,
            catchup_callback: None,
            extra_liveness_predicate: None,
        }
    }

    /// Publishes facts that changed; chitchat does not send the others again.
    fn speak(&mut self, chitchat: &mut Chitchat) {
        if self.own.has_changed().unwrap_or(false) {
            let node = chitchat.self_node_state();
            for (key, value) in say(self.options.instance, &self.own.borrow_and_update()) {
                node.set(key, value);
            }
        }
    }

    /// Gossips with the next member after `last` that seems to be dead. Chitchat alone would give
    /// up on nodes that were dead for long, and only knows its seeds when it starts.
    fn greet(
        &self,
        handle: &ChitchatHandle,
        last: Option<NodeName>,
    ) -> anyhow::Result<Option<NodeName>> {
        let (state, heard) = (self.replica.state(), self.heard.borrow().clone());
        let lives = |name| heard.get(name).is_some_and(|heard| heard.sign.live);
        let silent = || {
            let others = state.roster().filter(|member| member.name != self.options.name);
            others.filter(|member| !lives(&member.name))
        };
        let next = silent().find(|member| Some(&member.name) > last.as_ref());
        let next = next.or_else(|| silent().next());
        if let Some(member) = next {
            handle.gossip(self.socket.address_of(member))?;
        }
        Ok(next.map(|member| member.name.clone()))
    }
}
