//! Tokens: once a revocation has returned as fenced, no node accepts the token, and no command that
//! is sent with it takes effect. Neither does one that was sent earlier and is later in the log.

use super::{Case, Promise, Violation};
use crate::history::management::{Probe, TokenCommand, Verdict};

/// Finds uses of revoked tokens that succeeded.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let records = &case.records.management;
    let probes = records.probes.iter().filter_map(|probe| check_probe(case, probe));
    let commands = records.commands.iter().filter_map(|command| check_command(case, command));
    probes.chain(commands).collect()
}

fn check_probe(case: &Case<'_>, probe: &Probe) -> Option<Violation> {
    let Probe { at, node, token, is_revoked, verdict } = *probe;
    let fenced_at = case.records.management.revocations.get(&token)?.fenced_at;
    (is_revoked && verdict == Verdict::Accepted).then(|| {
        let name = case.name(node);
        let how =
            format!("{name} accepted token-{token}, whose revocation was fenced at {fenced_at:?}");
        Violation { promise: Promise::Tokens, at, how }
    })
}

fn check_command(case: &Case<'_>, command: &TokenCommand) -> Option<Violation> {
    let TokenCommand { id, at, token, is_revoked } = *command;
    let revocation = case.records.management.revocations.get(&token)?;
    let position = case.records.applied_at(id)?;
    let is_later = case.records.applied_at(revocation.id).is_some_and(|it| it < position);
    (is_revoked || is_later).then(|| {
        let how =
            format!("command {id} took effect at {position}, after token-{token} was revoked");
        Violation { promise: Promise::Tokens, at, how }
    })
}
