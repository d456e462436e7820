//! What the leader decides about commands before they enter the log (rule R30).
//!
//! `apply` must give the same result in every version, so limits that earlier versions lack are
//! enforced here: by refusing a command, or by adding commands that every version knows.

use std::collections::BTreeMap;

use model::{DistributionName, Invalidation, LogPosition, Member, NodeName, Scope, WhenFenced};

use crate::command::{Command, Envelope, Refusal};
use crate::quota::PurgeQuota;
use crate::state::State;

/// Bytes that the members of the roster may take in gossip's digest: 450 nodes with the longest
/// names and IPv6 addresses. The rest of a message is for the former runs of restarted nodes.
const ROSTER_DIGEST_BYTES_MAX: usize = 52_200;

/// What happens to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It enters the log, followed by these purges, if any.
    Accept(Vec<AddedPurge>),
    /// It does not enter the log.
    Refuse(Refusal),
}

/// A purge that the leader logs after a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddedPurge {
    /// It brings a distribution back within its quota.
    Flush(Invalidation),
    /// It covers the copies that the command's change of settings outdates.
    Outdated(Invalidation),
}

impl State {
    /// What the leader `node` logs before any other command, until both old modes have ended.
    pub fn end_of_old_modes(
        &self,
        random: impl FnOnce() -> u128,
        node: &NodeName,
    ) -> Option<Envelope> {
        self.mesh().and_then(|_| self.modes.end(random, node))
    }

    /// Decides on each of the commands that are to follow this state, in their order.
    pub fn admit(&self, commands: &[Envelope], quota: PurgeQuota) -> Vec<Admission> {
        let has_join = commands.iter().any(|one| matches!(one.command, Command::Join { .. }));
        let purges = commands.iter().flat_map(|one| self.purges_of(one));
        let scopes: usize = purges.map(|purge| purge.scopes.len()).sum();
        let at = LogPosition::new(self.applied.epoch(), self.applied.index() + 1);
        let needs_preview = has_join
            || commands.iter().any(|one| !self.sites_of(one).is_empty())
            || quota.applies_at(self.epochs_total + scopes)
            || self.may_change_rights(commands);
        let mut preview = needs_preview.then(|| self.clone());
        let mut accepted = BTreeMap::new();
        let admit = |(index, envelope): (usize, &Envelope)| {
            // The log gives a repeated command the outcome of the first.
            let first = accepted.get(&envelope.id).map(|first: &usize| &commands[*first]);
            if first.is_some_and(|first| first.command == envelope.command) {
                return Admission::Accept(Vec::new());
            }
            let rights = preview.as_ref().unwrap_or(self).check_rights(envelope);
            let admission = match (rights, &mut preview) {
                (Err(refusal), _) => Admission::Refuse(refusal),
                (Ok(()), Some(preview)) => preview.admit_one(at, envelope, quota),
                (Ok(()), None) => Admission::Accept(Vec::new()),
            };
            if matches!(admission, Admission::Accept(_)) {
                accepted.insert(envelope.id, index);
            }
            admission
        };
        commands.iter().enumerate().map(admit).collect()
    }

    /// Whether the command may purge a site with `stale-if-error`. Its whole entry is then fenced
    /// only once every member has it, so it must share none with other commands.
    pub fn waits_for_all_members(&self, envelope: &Envelope) -> bool {
        let is_in_mode = |name: &DistributionName| self.stale_if_error.has_site(name);
        let changes = self.changes_of(envelope);
        let mut written = changes.iter().filter_map(|it| it.document()?.as_distribution());
        written.any(|site| site.purging.when_fenced == WhenFenced::StaleIfError)
            || self.sites_of(envelope).iter().any(is_in_mode)
            || self.purges_of(envelope).into_iter().any(|purge| is_in_mode(&purge.distribution))
    }

    /// Whether one of `commands` may change the rights or the quota that a later one needs.
    fn may_change_rights(&self, commands: &[Envelope]) -> bool {
        let is_write = |one: &Envelope| {
            matches!(
                one.command,
                Command::Apply(_)
                    | Command::Stage { .. }
                    | Command::Commit { .. }
                    | Command::Rollout(_)
            )
        };
        commands.iter().skip(1).any(is_write)
    }

    fn check_rights(&self, envelope: &Envelope) -> Result<(), Refusal> {
        let actor = envelope.actor.as_ref();
        let token = self.token_of(actor)?;
        let is_staged = matches!(envelope.command, Command::Commit { .. });
        let assembled = is_staged.then(|| self.assemble(envelope)).transpose()?;
        let command = assembled.as_ref().unwrap_or(&envelope.command);
        let verdict = match token {
            Some(token) => self.authorize(token, command),
            None => self.check_ownership(command),
        };
        let verdict = verdict.and_then(|()| self.check_quotas(actor, command));
        verdict.map_err(|denial| Refusal::Forbidden(denial.to_string()))
    }

    fn admit_one(&mut self, at: LogPosition, envelope: &Envelope, quota: PurgeQuota) -> Admission {
        if self.outcomes.get(&envelope.id).is_some() {
            return Admission::Accept(Vec::new());
        }
        if let Command::Join { member, .. } = &envelope.command
            && let Err(refusal) = self.check_digest(member)
        {
            return Admission::Refuse(refusal);
        }
        let purges = self.purges_of(envelope);
        let purged: Vec<_> = purges.iter().map(|purge| purge.distribution.clone()).collect();
        let sites = self.sites_of(envelope);
        let before = (!sites.is_empty())
            .then(|| (self.clone(), Vec::from_iter(purges.into_iter().cloned())));
        if self.change(at, envelope).is_err() {
            return Admission::Accept(Vec::new());
        }
        let outdated = before.map(|(before, given)| self.purges_since(&before, &sites, &given));
        let outdated = outdated.into_iter().flatten().map(AddedPurge::Outdated);
        let flushes = purged.iter().flat_map(|name| self.enforce(quota, at, name));
        Admission::Accept(outdated.chain(flushes.map(AddedPurge::Flush)).collect())
    }

    /// Drops the hard or the soft records of a distribution, the more numerous first, until it is
    /// within `quota`. Returns the purges that do the same.
    fn enforce(
        &mut self,
        quota: PurgeQuota,
        at: LogPosition,
        name: &DistributionName,
    ) -> Vec<Invalidation> {
        let (mut flushes, secret) = (Vec::new(), self.secret);
        while let Some(epochs) = self.epochs.get(name)
            && !quota.allows(epochs.len(), self.epochs_total)
        {
            let effect = epochs.commonest_effect();
            self.change_epochs(name, |epochs| epochs.purge(&secret, &Scope::All, effect, at));
            let (distribution, scopes) = (name.clone(), vec![Scope::All]);
            flushes.push(Invalidation { distribution, scopes, effect });
        }
        flushes
    }

    /// Checks that gossip has room for a new member. A listed one may always update its entry.
    fn check_digest(&self, member: &Member) -> Result<(), Refusal> {
        let bytes: usize = self.roster().chain([member]).map(digest_bytes).sum();
        if bytes <= ROSTER_DIGEST_BYTES_MAX || self.member(&member.name).is_some() {
            return Ok(());
        }
        let (name, nodes) = (&member.name, self.roster.len());
        let problem = format!(
            "with {name}, the names and addresses of its {nodes} nodes would take {bytes} bytes of \
             a gossip message, and at most {ROSTER_DIGEST_BYTES_MAX} fit: remove unused nodes with \
             `shoal delete node`, or use shorter names"
        );
        Err(Refusal::Misfit { key: "the roster is full".into(), problem })
    }
}

/// The size of a member in chitchat's digest: name, address, and 37 bytes of lengths, port,
/// generation, heartbeat and versions.
fn digest_bytes(member: &Member) -> usize {
    member.name.as_str().len() + if member.address.is_ipv4() { 4 } else { 16 } + 37
}
