//! Forms the mesh, and changes who belongs to it.

use model::limits::MEMBERS_MAX;
use model::{Instance, LogPosition, Member, NodeName, SignedKey, Tier};

use crate::command::Refusal;
use crate::state::State;
use crate::times::Times;

impl State {
    pub(super) fn form(
        &mut self,
        at: LogPosition,
        mesh: &str,
        founder: &Member,
        times: Times,
    ) -> Result<(), Refusal> {
        if self.mesh.is_some() {
            return Err(Refusal::AlreadyFormed);
        }
        times.check()?;
        self.mesh = Some(mesh.to_owned());
        self.times = times;
        self.join(at, founder, None)
    }

    pub(super) fn join(
        &mut self,
        at: LogPosition,
        member: &Member,
        replaces: Option<Instance>,
    ) -> Result<(), Refusal> {
        let holder = self.roster.get(&member.name);
        let foreign = holder.filter(|holder| {
            holder.instance != member.instance && Some(holder.instance) != replaces
        });
        if let Some(foreign) = foreign {
            let (name, holder) = (foreign.name.clone(), foreign.instance);
            return Err(Refusal::NameTaken { name, holder });
        }
        if holder.is_none() && self.roster.len() >= MEMBERS_MAX {
            return Err(Refusal::RosterFull(MEMBERS_MAX as u64));
        }
        let is_other = holder.is_some_and(|holder| holder.instance != member.instance);
        if is_other {
            self.processes.lose(&member.name, at);
        }
        if is_other || !member.tiers.contains(Tier::Edge) {
            self.vault.lose(at, &member.name);
        }
        if holder != Some(member) {
            self.roster.insert(member.name.clone(), member.clone());
            self.roster_version = at;
        }
        Ok(())
    }

    pub(super) fn leave(
        &mut self,
        at: LogPosition,
        name: &NodeName,
        instance: Instance,
    ) -> Result<(), Refusal> {
        self.check_member(name, instance)?;
        self.remove(at, name);
        Ok(())
    }

    pub(super) fn remove(&mut self, at: LogPosition, name: &NodeName) {
        self.roster.remove(name);
        self.processes.lose(name, at);
        self.vault.lose(at, name);
        self.draining.remove(name);
        self.roster_version = at;
    }

    pub(super) fn announce(
        &mut self,
        at: LogPosition,
        name: &NodeName,
        instance: Instance,
        key: &SignedKey,
    ) -> Result<(), Refusal> {
        self.check_member(name, instance)?;
        let is_edge = self.member(name).is_some_and(|member| member.tiers.contains(Tier::Edge));
        if is_edge {
            self.vault.announce(at, name, key)
        } else {
            Err(Refusal::NoEdge(name.clone()))
        }
    }

    pub(super) fn check_member(&self, name: &NodeName, instance: Instance) -> Result<(), Refusal> {
        let holds = self.roster.get(name).is_some_and(|member| member.instance == instance);
        if holds { Ok(()) } else { Err(Refusal::NoSuchNode(name.clone())) }
    }
}
