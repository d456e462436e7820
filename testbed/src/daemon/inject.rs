//! Injects and ends faults. There is one list of active faults: the link matrix is computed from
//! it, and a node is only started again when no fault in the list keeps it down.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use http::StatusCode;
use local::Origin;
use model::NodeName;

use super::{Daemon, Emulator};
use crate::control::Active;
use crate::fault::Fault;
use crate::{disk, folder, processes};

impl Daemon {
    /// Injects a fault. One that lasts ends by itself after `last`, if given.
    pub(super) async fn inject(
        self: &Arc<Self>,
        fault: Fault,
        whom: Vec<NodeName>,
        last: Option<Duration>,
    ) -> anyhow::Result<u64> {
        self.check(&fault, &whom)?;
        let id = self.next_id();
        for (done, name) in whom.iter().enumerate() {
            let Err(error) = self.begin(&fault, name).await else { continue };
            // If a fault fails on one target, it is undone on all, since nobody could heal it
            // later.
            for name in &whom[..=done] {
                drop(self.mend(&fault, name).await);
            }
            return Err(error.context(format!("{} {name}", fault.word())));
        }
        if !fault.lasts() {
            // Only now do targets start again, so that none meets another one as it was before.
            for name in &whom {
                self.mend(&fault, name).await?;
            }
            return Ok(id);
        }
        self.active().insert(id, Active { id, fault, whom });
        self.redraw();
        if let Some(last) = last {
            let daemon = Arc::clone(self);
            tokio::spawn(async move {
                tokio::time::sleep(last).await;
                // A fault that was already healed by hand is ignored.
                drop(daemon.heal(Some(id)).await);
            });
        }
        Ok(id)
    }

    /// Checks whether the fault is possible here for these targets.
    fn check(&self, fault: &Fault, whom: &[NodeName]) -> anyhow::Result<()> {
        let word = fault.word();
        let (nodes, origins) = fault.suits();
        for name in whom {
            match self.origins.contains_key(name) {
                true => ensure!(origins, "{name} is an origin: {word} is for nodes"),
                false => ensure!(nodes, "{name} is a node: {word} is for origins"),
            }
        }
        if let Fault::DamageLog { .. } = fault {
            for name in whom {
                let is_edge = self.scene.node(name.as_str())?.tiers == "edge";
                ensure!(!is_edge, "{name} is only an edge, and has no Raft log: name another tier");
            }
        }
        if let Fault::Link { change } = fault {
            change.check(&self.matrix.read(), whom)?;
        }
        let only_origins = whom.iter().all(|name| self.origins.contains_key(name));
        ensure!(
            !(fault.is_network() && only_origins) || self.scene.is_tunnelled(),
            "{word}: the process backend does not emulate links to origins (use kill, \
             origin-error or origin-slow)"
        );
        Ok(())
    }

    /// Ends one fault, or all. Returns how many.
    pub(super) async fn heal(&self, id: Option<u64>) -> anyhow::Result<usize> {
        let ended: Vec<Active> = {
            let mut active = self.active();
            let ids: Vec<u64> = match id {
                Some(id) => vec![id],
                None => active.keys().copied().collect(),
            };
            ids.iter().filter_map(|id| active.remove(id)).collect()
        };
        self.redraw();
        let count = ended.len();
        for Active { fault, whom, .. } in ended {
            for name in &whom {
                self.mend(&fault, name)
                    .await
                    .with_context(|| format!("{} {name}", fault.word()))?;
            }
        }
        Ok(count)
    }

    fn redraw(&self) {
        let nodes = self.scene.nodes.iter().map(|place| place.name.clone());
        let origins = self.scene.origins.iter().map(|origin| origin.name.clone());
        let members: Vec<NodeName> = nodes.chain(origins).collect();
        let mut matrix = self.usual.clone();
        for Active { fault, whom, .. } in self.active().values() {
            fault.draw(&mut matrix, whom, &members);
        }
        *self.matrix.write() = matrix;
        if let Emulator::Tunnels(tunnels) = &self.emulator {
            tunnels.reload_matrix();
        }
    }

    /// Whether an active fault of this kind applies to `name`.
    fn is_held(&self, word: &str, name: &NodeName) -> bool {
        let active = self.active();
        active.values().any(|active| active.fault.word() == word && active.whom.contains(name))
    }

    async fn begin(&self, fault: &Fault, name: &NodeName) -> anyhow::Result<()> {
        let mut processes = self.processes.lock().await;
        match fault {
            Fault::Kill if self.origins.contains_key(name) => {
                self.origin(name)?.close();
                Ok(())
            }
            Fault::Kill => processes.kill(name).await,
            Fault::Pause => processes.freeze(name).await,
            Fault::Restart => {
                processes.kill(name).await?;
                processes.start(name).await
            }
            Fault::Rolling => {
                drop(processes);
                self.roll_over(name).await
            }
            Fault::Retire => {
                drop(processes);
                self.retire(name).await
            }
            Fault::Upgrade { program } => {
                processes.set_program(name, program)?;
                drop(processes);
                self.roll_over(name).await
            }
            Fault::Move => {
                processes.kill(name).await?;
                let place = processes.relocate(name).await?;
                match &self.emulator {
                    Emulator::Wires(wires) => Ok(wires.front(name, place.listen, place.mesh)?),
                    Emulator::Tunnels(_) => Ok(()),
                }
            }
            Fault::DamageLog { delete } => {
                processes.kill(name).await?;
                disk::damage_log(&self.scene.home(name), *delete)
            }
            Fault::DiskFull => disk::fill(&self.scene.home(name)),
            Fault::Hangs => {
                disk::freeze(&self.scene.home(name)).await?;
                if !self.hung_folders.lock().contains_key(name) {
                    let fuse = folder::hang(&self.scene.home(name)).await?;
                    self.hung_folders.lock().insert(name.clone(), fuse);
                }
                Ok(())
            }
            Fault::SlowDisk { pace } => {
                if let Some(why) = disk::lacks_pace() {
                    bail!("disks cannot be slowed down here: {why}");
                }
                processes.set_disk(name, Some(*pace))
            }
            Fault::Clock { rate } => {
                processes.set_clock(name, Some(*rate))?;
                processes.kill(name).await?;
                processes.start(name).await
            }
            Fault::ConnectorKill => self.connectors.lock().await.replace(name).await,
            Fault::OriginError => {
                self.origin(name)?.ail(Some(StatusCode::SERVICE_UNAVAILABLE));
                Ok(())
            }
            Fault::OriginSlow { delay_ms } => {
                self.origin(name)?.delay(Duration::from_millis(*delay_ms));
                Ok(())
            }
            Fault::Partition
            | Fault::Isolate { .. }
            | Fault::Slow { .. }
            | Fault::Loss { .. }
            | Fault::Link { .. } => Ok(()),
        }
    }

    async fn mend(&self, fault: &Fault, name: &NodeName) -> anyhow::Result<()> {
        let mut processes = self.processes.lock().await;
        match fault {
            Fault::Kill | Fault::Move | Fault::DamageLog { .. } if self.is_held("kill", name) => {
                Ok(())
            }
            Fault::Kill if self.origins.contains_key(name) => self.origin(name)?.open(),
            Fault::Kill | Fault::Move | Fault::DamageLog { .. } => processes.start(name).await,
            Fault::Pause if !self.is_held("pause", name) => processes.thaw(name).await,
            Fault::DiskFull if !self.is_held("disk-full", name) => {
                disk::free(&self.scene.home(name));
                // A running node has to recover by itself; one may refuse to start on a full disk.
                if !processes.failed_to_start_on_full_disk(name) {
                    return Ok(());
                }
                processes.kill(name).await?;
                processes.start(name).await
            }
            Fault::Clock { .. } => {
                processes.set_clock(name, None)?;
                processes.kill(name).await?;
                match self.is_held("kill", name) {
                    true => Ok(()),
                    false => processes.start(name).await,
                }
            }
            Fault::OriginError | Fault::OriginSlow { .. } => {
                if let Some(origin) = self.origins.get(name) {
                    origin.delay(Duration::ZERO);
                    origin.ail(None);
                }
                Ok(())
            }
            Fault::Hangs if !self.is_held("hangs", name) => {
                disk::thaw(&self.scene.home(name));
                if self.hung_folders.lock().remove(name).is_some() {
                    folder::unmount(&self.scene.home(name)).await;
                }
                Ok(())
            }
            Fault::SlowDisk { .. } if !self.is_held("slow-disk", name) => {
                processes.set_disk(name, None)
            }
            Fault::Pause
            | Fault::DiskFull
            | Fault::Hangs
            | Fault::SlowDisk { .. }
            | Fault::ConnectorKill
            | Fault::Restart
            | Fault::Rolling
            | Fault::Retire
            | Fault::Upgrade { .. }
            | Fault::Partition
            | Fault::Isolate { .. }
            | Fault::Slow { .. }
            | Fault::Loss { .. }
            | Fault::Link { .. } => Ok(()),
        }
    }

    fn origin(&self, name: &NodeName) -> anyhow::Result<&Origin> {
        self.origins.get(name).with_context(|| format!("{name} is not an origin"))
    }

    /// Stops a node normally, and starts it again.
    async fn roll_over(&self, name: &NodeName) -> anyhow::Result<()> {
        {
            let mut processes = self.processes.lock().await;
            processes.end(name).await?;
            processes.start(name).await?;
        }
        processes::ready(&self.scene, self.scene.node(name.as_str())?).await
    }
}
