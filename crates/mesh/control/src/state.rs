//! The state that every node builds from the log, and `apply`, its only writer.
//!
//! An entry at or below the applied position changes nothing, so the same state can be fed by both
//! Raft and the follow tree. A snapshot is the whole state, and installing it is one assignment:
//! invalidation maps, floors and applied position change together (R15).

mod acme;
mod admission;
mod authorize;
mod certificates;
mod cloudfront;
mod dns;
mod files;
mod events;
mod functions;
mod distributions;
pub(crate) mod ordered_hosts;
mod outcomes;
mod outdated;
mod owners;
mod purges;
mod shields;
mod rollouts;
mod roster;
mod routing;
mod rules;
mod scope;
mod site_quotas;
mod snapshot;
mod staging;
mod table;
mod tokens;
mod validate;
mod viewer_certificates;
mod write;

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use model::rollout::RolloutId;
use model::{
    CertificateName, DefinitionName, Distribution, DistributionName, Host, Instance, LogPosition,
    Member, NodeName, Region, Secret, Zone,
};

use crate::acme::Acme;
use crate::addresses::Entries;
use crate::audit::Trail;
use crate::changes::Changes;
use crate::command::{
    Change, Command, CommandId, Condition, Envelope, Fingerprint, Outcome, Record, Refusal,
};
use crate::dns::{Delegation, ManagedName, RecordDetails};
use crate::epochs::Epochs;
use crate::functions::{Stages, Values};
use crate::invalidation_batches::InvalidationBatches;
use crate::invites::{Digest, Invited};
use crate::owners::Writer;
use crate::processes::Processes;
use crate::quota::Flush;
use crate::rollouts::Rollouts;
use crate::stale_if_error::StaleIfError;
use crate::stored::Modes;
use crate::times::Times;
use crate::vault::Vault;

pub use admission::{AddedPurge, Admission};
pub use authorize::{Denial, require_mesh, require_right};
pub use distributions::CacheShares;
use distributions::Distributions;
use outcomes::Outcomes;
pub use scope::AuditFilter;
use staging::Staged;
use table::Table;
pub use tokens::TokenError;
pub use viewer_certificates::Held;

/// Everything the mesh agrees on, as of one position of the log.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct State {
    applied: LogPosition,
    mesh: Option<String>,
    secret: Secret,
    times: Times,
    roster: OrdMap<NodeName, Member>,
    roster_version: LogPosition,
    /// For each name, the time before which its certificates are revoked, in seconds since 1970.
    revoked: OrdMap<NodeName, u64>,
    /// By the digests of their secrets.
    invites: OrdMap<Digest, Invited>,
    /// For each name, the date of the last certificate that the mesh issued, in seconds since 1970.
    issued: OrdMap<NodeName, u64>,
    processes: Processes,
    stale_if_error: StaleIfError,
    /// What operators configure. The fields for single kinds are its indexes.
    table: Table,
    pub(crate) modes: Modes,
    staged: OrdMap<CommandId, Staged>,
    audit: Trail,
    distributions: Distributions,
    rollouts: Rollouts,
    /// Of the rollouts that sites' tokens have started. Those that ended stay until the next start.
    rollout_starters: OrdMap<RolloutId, Writer>,
    epochs: OrdMap<DistributionName, Epochs>,
    epochs_total: usize,
    changes: OrdMap<DistributionName, Changes>,
    changes_total: usize,
    /// Those of the last entry, until they are taken. Not in snapshots.
    flushes: Vec<Flush>,
    outcomes: Outcomes,
    invalidations: Vector<Record>,
    invalidation_batches: InvalidationBatches,
    vault: Vault,
    certificates: OrdMap<CertificateName, Held>,
    acme: Acme,
    /// The region that reaches an origin fastest, by the origin's server.
    nearest: OrdMap<String, Region>,
    /// Ordered certificates whose private keys somebody may know, until their authority has revoked
    /// them, by their digests.
    distrusted: OrdMap<Digest, Vec<u8>>,
    functions: OrdMap<DefinitionName, Stages>,
    stores: OrdMap<DefinitionName, Arc<Values>>,
    /// By the names of their address sets.
    addresses: OrdMap<String, Arc<Entries>>,
    has_blocked: bool,
    zone: Option<Zone>,
    /// The nodes to which no new viewers are sent, and since when.
    draining: OrdMap<NodeName, LogPosition>,
    dns_names: OrdMap<Host, ManagedName>,
    /// Of the records that `dns_names` has as replaced.
    dns_details: OrdMap<Host, RecordDetails>,
    delegation: Option<Arc<Delegation>>,
}

/// Checks whether a mesh without other distributions would accept `given` together.
pub fn check_together(given: &[Distribution]) -> Result<(), Refusal> {
    let new = |one: &Distribution| Change::put(one.clone()).only_if(Condition::Absent);
    let changes: Vec<_> = given.iter().map(new).collect();
    validate::replace_distributions(&mut Distributions::default(), &changes)
}

impl State {
    /// The position of the last entry applied.
    pub fn applied(&self) -> LogPosition {
        self.applied
    }

    /// The mesh's name, once it is formed.
    pub fn mesh(&self) -> Option<&str> {
        self.mesh.as_deref()
    }

    /// The key for marks of URLs and tags.
    pub fn secret(&self) -> &Secret {
        &self.secret
    }

    /// How long nodes may serve cached copies without confirmation.
    pub fn times(&self) -> Times {
        self.times
    }

    /// How long a node may serve copies without news of the log.
    pub fn lease(&self) -> Duration {
        self.times.lease()
    }

    /// The running processes.
    pub fn processes(&self) -> &Processes {
        &self.processes
    }

    /// What distributions with `when_fenced = "stale-if-error"` require of all members.
    pub fn stale_if_error(&self) -> &StaleIfError {
        &self.stale_if_error
    }

    /// The members of the mesh, by name.
    pub fn roster(&self) -> impl Iterator<Item = &Member> {
        self.roster.values()
    }

    /// The position of the last change of the roster or of revocations: the version of every ring
    /// built from it.
    pub fn roster_version(&self) -> LogPosition {
        self.roster_version
    }

    /// The member of that name.
    pub fn member(&self, name: &NodeName) -> Option<&Member> {
        self.roster.get(name)
    }

    /// All distributions, by name.
    pub fn distributions(&self) -> impl Iterator<Item = &Arc<Distribution>> {
        self.distributions.iter()
    }

    /// The number of distributions.
    pub fn distribution_count(&self) -> usize {
        self.distributions.count()
    }

    /// The distribution of that name.
    pub fn distribution(&self, name: &DistributionName) -> Option<&Arc<Distribution>> {
        self.distributions.get(name)
    }

    /// The distribution that answers for `host`: the exact alias, else the name in the zone, else
    /// the most specific `*.suffix`, else `*`.
    pub fn distribution_for(&self, host: &Host) -> Option<&Arc<Distribution>> {
        let exact =
            self.distributions.with_alias(host.as_str()).map(|(_, distribution)| distribution);
        let covering = || Some(self.distributions.covering(host)?.1);
        exact.or_else(|| self.named_in_zone(host)).or_else(covering)
    }

    /// The same, and its alias that covers `host`.
    pub fn alias_for<'a>(&'a self, host: &'a Host) -> Option<(&'a Host, &'a Arc<Distribution>)> {
        let exact = self.distributions.with_alias(host.as_str());
        let in_zone = || self.named_in_zone(host).map(|distribution| (host, distribution));
        exact.or_else(in_zone).or_else(|| self.distributions.covering(host))
    }

    /// The same for a host that is spelled exactly as an alias.
    pub fn with_alias(&self, host: &str) -> Option<(&Host, &Arc<Distribution>)> {
        self.distributions.with_alias(host)
    }

    /// The outcome of the command `id`, if it was applied not long ago.
    pub fn outcome(&self, id: &CommandId) -> Option<&Outcome> {
        self.outcomes.get(id)
    }

    /// Forced recovery: the mesh continues with this node's state, in a new epoch whose first
    /// position is `at`, without the members `lost`. Later entries of the old log are lost, maybe
    /// purges among them, so every copy of earlier epochs counts as purged from here on.
    ///
    /// # Panics
    /// If `at` does not begin a later epoch.
    pub fn begin_epoch(&mut self, at: LogPosition, lost: &[Instance]) {
        assert!(at.epoch() > self.applied.epoch(), "{at} does not begin an epoch");
        let is_lost = |member: &&Member| lost.contains(&member.instance);
        let names: Vec<_> = self.roster.values().filter(is_lost).map(|m| m.name.clone()).collect();
        for name in &names {
            self.remove(at, name);
        }
        self.processes.doubt(at);
        self.applied = at;
    }

    /// Advances over an entry that holds no command.
    pub fn skip(&mut self, position: LogPosition) {
        self.applied = self.applied.max(position);
    }

    /// Applies one entry, whose commands share its position. Nothing else changes the state. A
    /// repeated command gets the outcome of the first one; another command with a used id is
    /// refused.
    pub fn apply(
        &mut self,
        position: LogPosition,
        entry: &[(Envelope, Fingerprint)],
    ) -> Vec<Outcome> {
        let is_new = position > self.applied;
        self.skip(position);
        self.flushes.clear();
        let commands = entry.iter();
        commands.map(|(command, mark)| self.apply_one(position, is_new, command, *mark)).collect()
    }

    fn apply_one(
        &mut self,
        position: LogPosition,
        is_new: bool,
        command: &Envelope,
        fingerprint: Fingerprint,
    ) -> Outcome {
        if let Some(known) = self.outcomes.get(&command.id) {
            return match known.fingerprint == fingerprint {
                true => known.clone(),
                false => Outcome { position, verdict: Err(Refusal::KeyReused), fingerprint },
            };
        }
        if !is_new {
            return Outcome { position, verdict: Ok(()), fingerprint };
        }
        let verdict = self.change(position, command);
        let outcome = Outcome { position, verdict, fingerprint };
        if !matches!(command.command, Command::Change(_)) {
            self.outcomes.remember(command.id, outcome.clone());
        }
        outcome
    }

    fn change(&mut self, position: LogPosition, entry: &Envelope) -> Result<(), Refusal> {
        if let Command::Form { mesh, founder, times, secret } = &entry.command {
            self.form(position, mesh, founder, *times)?;
            self.secret = *secret;
            return Ok(());
        }
        if self.mesh.is_none() {
            return Err(Refusal::NotFormed);
        }
        self.modes.has_batches |=
            entry.actor.is_some() || matches!(entry.command, Command::Apply(_));
        entry.actor.iter().for_each(|actor| self.expire_parts(actor.time));
        self.token_of(entry.actor.as_ref())?;
        let mut assembled = None;
        if matches!(entry.command, Command::Commit { .. }) {
            assembled = Some(self.assemble(entry)?);
            self.staged.remove(&entry.id);
        }
        let command = assembled.as_ref().unwrap_or(&entry.command);
        self.execute(position, entry, command)?;
        self.record(position, entry, command);
        Ok(())
    }

    /// Carries out `command`, which `entry` stands for.
    fn execute(
        &mut self,
        position: LogPosition,
        entry: &Envelope,
        command: &Command,
    ) -> Result<(), Refusal> {
        let actor = entry.actor.as_ref();
        match command {
            Command::Form { .. } => Err(Refusal::AlreadyFormed),
            Command::Join { member, replaces } => self.join(position, member, *replaces),
            Command::Leave { name, instance } => self.leave(position, name, *instance),
            Command::Apply(batch) => self.apply_batch(position, entry, batch),
            Command::Stage { batch, part } => self.stage(*batch, part, actor),
            Command::Commit { .. } => Err(Refusal::PartsMissing),
            Command::PutDistribution(_)
            | Command::PutDistributions { .. }
            | Command::PutSite { .. }
            | Command::PutCertificate { .. }
            | Command::DeleteDistribution(_)
            | Command::DeleteDefinition(_)
            | Command::DeleteCertificate(_) => self.write(position, &command.changes()),
            Command::Invalidate(purge) => self.invalidate(position, entry.id, purge),
            Command::CreateInvalidation { purge, batch } => {
                self.create_invalidation(position, entry, (purge, batch))
            }
            Command::Change(changed) => {
                changed.iter().for_each(|changed| self.note_change(position, changed));
                Ok(())
            }
            Command::Revoke { name, issued_before } => self.revoke(position, name, *issued_before),
            Command::Start { node, instance, incarnation } => {
                self.check_member(node, *instance)?;
                self.processes.enter(node, *incarnation);
                Ok(())
            }
            Command::Stop { node, incarnation } => {
                self.processes.leave(node, *incarnation);
                Ok(())
            }
            Command::Invite(invitation) => self.invite(invitation),
            Command::Enrol { secret, key, now } => self.enrol(secret, *key, *now),
            Command::Renew { node, instance, now } => self.renew(node, *instance, *now),
            Command::Announce { node, instance, key } => {
                self.announce(position, node, *instance, key)
            }
            Command::ShareVault { vault, keys } => self.vault.share(position, *vault, keys),
            Command::DrawVault(new) => self.vault.replace(position, new),
            Command::PutSecret { name, secret } => self.vault.put(position, name, secret),
            Command::DeleteSecret(name) => {
                self.vault.remove(position, name);
                Ok(())
            }
            Command::Acme(change) => self.change_acme(position, change),
            Command::PlaceShields { server, region } => {
                self.place_shields(server, region);
                Ok(())
            }
            Command::Drain(node) => self.drain(position, node),
            Command::Undrain(node) => self.undrain(node),
            Command::ServeZone(zone) => self.serve_zone(zone),
            Command::Dns(change) => self.change_dns(position, change),
            Command::DnsUpdate(update) => self.update_dns(update),
            Command::Rollout(step) => self.change_rollout(position, step, actor),
            Command::Functions(change) => self.change_functions(position, change),
            Command::Owners(assignments) => {
                self.assign_owners(assignments);
                Ok(())
            }
            Command::AppliedByAll(applied) => {
                self.stale_if_error.note_applied_by_all(position.min(*applied));
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests;
