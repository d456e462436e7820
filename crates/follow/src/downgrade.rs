//! Downgrade: a node stops at a command that it cannot read, so a batch enters the log as a released
//! command, and no command has its actor, until every member is known to read both.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::{Actor, Command, CommandId, DowngradeError, Fingerprint, State};
use model::Moment;

use crate::Follow;
use crate::encoding::encode_envelope;
use crate::ports::Peer;
use crate::submit::{RETRY, SubmitError};

/// How long gossip may take to tell the protocol of a node that has just started.
const GOSSIP_WAIT: Duration = Duration::from_secs(3);
/// The first protocol whose nodes all know [`Command::Apply`] and actors.
const BATCH_PROTOCOL: u16 = 4;

/// Encodes `command` with its `id`, so that all members can read it.
pub(crate) async fn encode(
    node: &Follow,
    (id, actor): (CommandId, Option<&Actor>),
    command: &Command,
    deadline: Moment,
) -> Result<Bytes, SubmitError> {
    let deadline = deadline.min(node.host.now().plus(GOSSIP_WAIT));
    let is_unheard = |peer: &Peer| peer.alive && peer.protocol.is_none();
    loop {
        let (state, may_wait) = (Arc::clone(&node.replica.state()), node.host.now() < deadline);
        // Otherwise a change in the first second of a mesh would have no author.
        let is_early = matches!(command, Command::Apply(_))
            && !state.has_batches()
            && node.members.peers().iter().any(is_unheard);
        match encode_for(&state, || node.members.peers(), (id, actor), command) {
            Err(SubmitError::Unacceptable(_)) if may_wait => {}
            Ok(_) if is_early && may_wait => {}
            encoded => return encoded,
        }
        node.host.sleep(RETRY).await;
    }
}

/// A member that is down counts too: it would stop when it comes back.
fn encode_for(
    state: &State,
    members: impl FnOnce() -> Vec<Peer>,
    (id, actor): (CommandId, Option<&Actor>),
    command: &Command,
) -> Result<Bytes, SubmitError> {
    let current = || encode_envelope(id, actor, command);
    let plain = |command: &Command| encode_envelope(id, None, command);
    let released = || match command {
        Command::Apply(batch) => {
            let date = actor.map_or(0, |actor| actor.time);
            state.downgrade(batch, date).map(|command| plain(&command))
        }
        Command::Stage { .. } | Command::Commit { .. } => {
            Err(DowngradeError::Unsupported("a change of more than 4 MiB".to_owned()))
        }
        Command::CreateInvalidation { .. } => {
            Err(DowngradeError::Unsupported("CloudFront's API".to_owned()))
        }
        Command::Rollout(_) => Err(DowngradeError::Unsupported("a rollout".to_owned())),
        _ => Ok(plain(command)),
    };
    // A retry must have the bytes of the first attempt, even if the upgrade has ended since.
    if let (Command::Apply(_), Some(first)) = (command, state.outcome(&id))
        && let Ok(released) = released()
        && Fingerprint::of(&released) == first.fingerprint
    {
        return Ok(released);
    }
    if state.has_batches() || (actor.is_none() && !matches!(command, Command::Apply(_))) {
        return Ok(current());
    }
    let members = members();
    let behind = match members.iter().find(|member| member.protocol < Some(BATCH_PROTOCOL)) {
        Some(member) => member.name.as_str(),
        // A node that has not received the log yet knows nothing about the others.
        None if members.is_empty() => "every node",
        None => return Ok(current()),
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
