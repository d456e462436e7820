//! Downgrade: a node stops at a command that it cannot read, so a batch enters the log as a released
//! command until every member is known to read batches.

use bytes::Bytes;
use control::{Command, CommandId, DowngradeError, Envelope, Fingerprint, State};
use wire::codec;

use crate::ports::Peer;

/// The first protocol whose nodes all know [`Command::Apply`].
const BATCH_PROTOCOL: u16 = 4;

/// Encodes `command` so that all `members` can read it. One that is down counts too: it would stop
/// when it comes back.
pub(crate) fn encode(
    state: &State,
    members: impl FnOnce() -> Vec<Peer>,
    id: CommandId,
    command: Command,
) -> Result<Bytes, DowngradeError> {
    let encode = |command| codec::encode(&Envelope { id, command });
    let Command::Apply(batch) = &command else { return Ok(encode(command)) };
    let released = || state.downgrade(batch).map(encode);
    // A retry must have the bytes of the first attempt, even if the upgrade has ended since.
    if let Some(first) = state.outcome(&id)
        && let Ok(released) = released()
        && Fingerprint::of(&released) == first.fingerprint
    {
        return Ok(released);
    }
    if state.has_batches() {
        return Ok(encode(command));
    }
    let members = members();
    let behind = match members.iter().find(|member| member.protocol < Some(BATCH_PROTOCOL)) {
        Some(member) => member.name.as_str(),
        // A node that has not received the log yet knows nothing about the others.
        None if members.is_empty() => "every node",
        None => return Ok(encode(command)),
    };
    released().map_err(|error| match error {
        DowngradeError::Unsupported(what) => DowngradeError::Unsupported(format!(
            "{what} needs protocol {BATCH_PROTOCOL} on all nodes: start {behind} with this version \
             and without `mesh.protocol`, or remove it with `shoal delete node`"
        )),
        refused @ DowngradeError::Refused(_) => refused,
    })
}

#[cfg(test)]
mod tests;
