//! What the callers of the admin API did and observed.

use std::collections::BTreeMap;
use std::time::Duration;

use control::{CommandId, Outcome, Refusal};
use model::LogPosition;
use model::resource::Version;

use super::Records;

/// The records of a run with the profile `management`.
#[derive(Default)]
pub(crate) struct Management {
    /// The revocations that have returned as fenced, by the number of their token.
    pub(crate) revocations: BTreeMap<usize, Revocation>,
    pub(crate) probes: Vec<Probe>,
    pub(crate) commands: Vec<TokenCommand>,
    pub(crate) writes: Vec<ConditionalWrite>,
}

/// The command that deleted a token.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Revocation {
    pub(crate) id: CommandId,
    /// When its caller got the receipt.
    pub(crate) fenced_at: Duration,
}

/// One node's answer to a token.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Probe {
    pub(crate) at: Duration,
    pub(crate) node: usize,
    pub(crate) token: usize,
    /// Whether the revocation had returned.
    pub(crate) is_revoked: bool,
    pub(crate) verdict: Verdict,
}

/// What a node says to a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Accepted,
    Refused,
    NoLease,
}

/// A command that was sent with a token, first at the time `at`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TokenCommand {
    pub(crate) id: CommandId,
    pub(crate) at: Duration,
    pub(crate) token: usize,
    /// Whether the revocation had returned by then.
    pub(crate) is_revoked: bool,
}

/// A conditional write, first sent at the time `at`. No other one has the same content.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConditionalWrite {
    pub(crate) id: CommandId,
    pub(crate) at: Duration,
    /// The version that it replaces; `None` if it creates the resource.
    pub(crate) version: Option<Version>,
}

/// How much the callers of the admin API did in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ManagementTally {
    /// Revocations that returned as fenced.
    pub revocations: usize,
    /// Probes that accepted a token.
    pub accepted: usize,
    /// Probes of a revoked token that a node with a lease refused.
    pub refused: usize,
    /// Probes of a revoked token at a node without a lease.
    pub without_lease: usize,
    /// Commands with a token that took effect.
    pub commands_applied: usize,
    /// Commands that were sent with a revoked token.
    pub commands_after_revocation: usize,
    /// Conditional writes that took effect.
    pub writes_applied: usize,
    /// Conditional writes that the log refused because the resource had changed.
    pub conflicts: usize,
}

impl Records {
    /// Where a command took effect, whatever its caller was told.
    pub(crate) fn applied_at(&self, id: CommandId) -> Option<LogPosition> {
        self.outcome(id).filter(|outcome| outcome.verdict.is_ok()).map(|outcome| outcome.position)
    }

    /// A run has fewer commands than a replica keeps outcomes.
    fn outcome(&self, id: CommandId) -> Option<&Outcome> {
        self.last.iter().max_by_key(|sample| sample.state.applied())?.state.outcome(&id)
    }
}

impl ManagementTally {
    pub(crate) fn of(records: &Records) -> ManagementTally {
        let Management { revocations, probes, commands, writes } = &records.management;
        let count_probes = |is_revoked, verdict| {
            probes.iter().filter(|it| it.is_revoked == is_revoked && it.verdict == verdict).count()
        };
        let is_conflict = |outcome: &&Outcome| {
            matches!(
                outcome.verdict,
                Err(Refusal::DefinitionChanged(_) | Refusal::ResourceChanged(_))
            )
        };
        let outcomes = writes.iter().filter_map(|write| records.outcome(write.id));
        ManagementTally {
            revocations: revocations.len(),
            accepted: count_probes(false, Verdict::Accepted),
            refused: count_probes(true, Verdict::Refused),
            without_lease: count_probes(true, Verdict::NoLease),
            commands_applied: commands.iter().filter_map(|it| records.applied_at(it.id)).count(),
            commands_after_revocation: commands.iter().filter(|it| it.is_revoked).count(),
            writes_applied: writes.iter().filter_map(|it| records.applied_at(it.id)).count(),
            conflicts: outcomes.filter(is_conflict).count(),
        }
    }
}
