//! What the leader decides about commands before they enter the log (rule R30).
//!
//! `apply` must give the same result in every version, so limits that earlier versions lack are
//! enforced here: by refusing a command, or by adding commands that every version knows.

use model::{DistributionName, Invalidation, LogPosition, Member, Scope};

use crate::command::{Command, Envelope, Refusal};
use crate::quota::PurgeQuota;
use crate::state::State;

/// Bytes that the members of the roster may take in gossip's digest: 450 nodes with the longest
/// names and IPv6 addresses. The rest of a message is for the former runs of restarted nodes.
const ROSTER_DIGEST_BYTES_MAX: usize = 52_200;

/// What happens to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It enters the log, followed by these purges of its whole distribution, if any.
    Accept(Vec<Invalidation>),
    /// It does not enter the log.
    Refuse(Refusal),
}

impl State {
    /// Decides on each of the commands that are to follow this state, in their order.
    pub fn admit(&self, commands: &[Envelope], quota: PurgeQuota) -> Vec<Admission> {
        let (mut scopes, mut has_join) = (0, false);
        for Envelope { command, .. } in commands {
            has_join |= matches!(command, Command::Join { .. });
            if let Command::Invalidate(purge) = command {
                scopes += purge.scopes.len();
            }
        }
        if !has_join && !quota.applies_at(self.epochs_total + scopes) {
            return vec![Admission::Accept(Vec::new()); commands.len()];
        }
        let at = LogPosition::new(self.applied.epoch(), self.applied.index() + 1);
        let mut preview = self.clone();
        commands.iter().map(|command| preview.admit_one(at, command, quota)).collect()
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
        Admission::Accept(match (self.change(at, envelope), &envelope.command) {
            (Ok(()), Command::Invalidate(purge)) => self.enforce(quota, at, &purge.distribution),
            (_, _) => Vec::new(),
        })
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
