//! The log: the real Raft group of every node, over the simulated network and a disk in memory.
//!
//! This only connects `consensus` to its ports. All applied entries are recorded with their index,
//! so that differences between nodes are found. Messages for a paused process wait; those for a
//! dead one are lost.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use adapters::Applied;
use bytes::Bytes;
use consensus::{Claim, ConsensusError, Group, Install, Machine, MemoryDisk, Options, Unreachable};
use follow::Replica;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, select};
use model::{Instance, LogPosition, Member};

use crate::executor::Owner;
use crate::mutants;
use crate::network::{Network, Unreached, Way};
use crate::setting::Setting;

/// A process of a node.
#[derive(Clone)]
pub(crate) struct Station {
    /// The clock, the scenario and the records.
    pub(crate) setting: Arc<Setting>,
    /// The network.
    pub(crate) network: Arc<Network>,
    /// The node.
    pub(crate) node: usize,
    /// The process.
    pub(crate) owner: Owner,
    /// What it has applied.
    pub(crate) replica: Arc<Replica>,
}

/// Opens the Raft group of a new process, with the content of `disk`.
pub(crate) async fn open(
    station: &Station,
    disk: &MemoryDisk,
    claim: Claim,
) -> Result<Group, ConsensusError> {
    let (me, timings) = (station.network.instance(station.node), station.setting.scenario.timings);
    let options = Options { directory: PathBuf::from("memory"), me, claim, timings };
    let Station { setting, node, replica, .. } = station.clone();
    let witness = move |first: LogPosition, entries: &[Bytes]| {
        setting.history.write().agree(setting.now(), node, (first, entries));
    };
    let machine = Arc::new(Witnessed { applied: Applied(replica), witness });
    disk.set_sync_time(station.setting.scenario.sync_time);
    Group::open_in_memory(disk, options, machine, Arc::new(Wires(station.clone()))).await
}

/// The replica for the Raft group, with a witness that records what is applied.
pub(crate) struct Witnessed<W> {
    /// The replica.
    pub(crate) applied: Applied,
    /// Gets the applied entries, and the position of the first one.
    pub(crate) witness: W,
}

impl<W: Fn(LogPosition, &[Bytes]) + Send + Sync + 'static> Machine for Witnessed<W> {
    fn apply(&self, entries: Vec<(u64, Bytes)>) -> Vec<Bytes> {
        if let Some((first, _)) = entries.first() {
            let commands: Vec<Bytes> = entries.iter().map(|(_, command)| command.clone()).collect();
            (self.witness)(LogPosition::from_packed(*first), &commands);
        }
        self.applied.apply(entries)
    }

    fn may_be_taken_back(&self, command: &Bytes) -> bool {
        self.applied.may_be_taken_back(command)
    }

    fn snapshot(&self) -> (u64, Bytes) {
        self.applied.snapshot()
    }

    fn decode(&self, snapshot: &[u8]) -> Result<Install<'_>, String> {
        self.applied.decode(snapshot)
    }

    fn applied(&self) -> u64 {
        self.applied.applied()
    }
}

/// Raft messages over the simulated network. The roster has the node for each Raft id.
struct Wires(Station);

impl consensus::Network for Wires {
    fn send(
        &self,
        to: Instance,
        message: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, Unreachable>> {
        let Station { setting, network, node, owner, replica } = self.0.clone();
        async move {
            setting.clock.going(owner).await;
            let listed = |member: &Member| (member.instance == to).then(|| member.name.clone());
            let name = replica.state().roster().find_map(listed);
            let Some(place) = name.and_then(|name| network.place_of(&name)) else {
                return Err(Unreachable::new(to, "not in the roster"));
            };
            if !network.is_run_by(node, owner) {
                return Err(Unreachable::new(to, Unreached::Refused));
            }
            let sender = network.listener(node);
            if let Some(answer) =
                sender.as_ref().and_then(|it| mutants::raft::forged_answer(it, &message))
            {
                return Ok(answer);
            }
            let Some(message) = sender.and_then(|it| mutants::raft::outgoing(&it, message)) else {
                return Err(Unreachable::new(to, Unreached::Refused));
            };
            let call = network.raft((Way { from: node, to: place }, to), message).boxed();
            let answer = match select(call, setting.clock.sleep(deadline)).await {
                Either::Left((answer, _)) => answer.map_err(|why| Unreachable::new(to, why)),
                Either::Right(_) => Err(Unreachable::new(to, "no answer in time")),
            };
            setting.clock.going(owner).await;
            answer
        }
        .boxed()
    }
}
