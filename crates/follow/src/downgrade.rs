//! Downgrade: a node stops at a command that it cannot read, so a batch enters the log as a released
//! command until every member is known to read batches.

use std::time::Duration;

use bytes::Bytes;
use control::{Command, CommandId, DowngradeError, Fingerprint, State};
use model::Moment;
use wire::codec;

use crate::Follow;
use crate::ports::Peer;
use crate::submit::{RETRY, SubmitError};

/// How long gossip may take to tell the protocol of a node that has just started.
const GOSSIP_WAIT: Duration = Duration::from_secs(3);
/// The first protocol whose nodes all know [`Command::Apply`].
const BATCH_PROTOCOL: u16 = 4;

/// Encodes `command` with its `id`, so that all members can read it.
pub(crate) async fn encode(
    node: &Follow,
    id: CommandId,
    command: &Command,
    deadline: Moment,
) -> Result<Bytes, SubmitError> {
    let deadline = deadline.min(node.host.now().plus(GOSSIP_WAIT));
    loop {
        match encode_for(&node.replica.state(), || node.members.peers(), id, command) {
            Err(SubmitError::Unacceptable(_)) if node.host.now() < deadline => {}
            encoded => return encoded,
        }
        node.host.sleep(RETRY).await;
    }
}

/// A member that is down counts too: it would stop when it comes back.
fn encode_for(
    state: &State,
    members: impl FnOnce() -> Vec<Peer>,
    id: CommandId,
    command: &Command,
) -> Result<Bytes, SubmitError> {
    // The same bytes as an `Envelope`, without a copy of the command.
    let encode = |command: &Command| codec::encode(&(id, command));
    let Command::Apply(batch) = command else { return Ok(encode(command)) };
    let released = || state.downgrade(batch).map(|command| encode(&command));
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
        DowngradeError::Refused(refusal) => SubmitError::Refused(refusal),
        DowngradeError::Unsupported(what) => SubmitError::Unacceptable(format!(
            "all nodes must speak protocol {BATCH_PROTOCOL} for {what}: start {behind} with this \
             version and without `mesh.protocol`, or remove it with `shoal delete node`"
        )),
    })
}

#[cfg(test)]
mod tests;
