//! Submit: any node takes a command, forwards it to the leader, and returns the outcome.
//!
//! A command has an id, so it may be sent again after any failure: the log applies it once. If it
//! is uncertain whether a command took effect, the answer says so (I7).

use std::time::Duration;

use bytes::Bytes;
use control::{Actor, Command, CommandId};
use futures_util::future::{Either, select};
use model::limits::COMMAND_BYTES_MAX;
use model::{DistributionName, Level, Moment, NodeName, TokenSecret, WhenFenced};
use wire::log::{Fate, Progressed, Submission};

use crate::apply::read_outcome;
use crate::early_purge::Origin;
use crate::error::SubmitError;
use crate::leader::{ANSWER_GRACE, HOPS_MAX, RETRY, toward_leader};
use crate::ports::ProposeError;
use crate::receipt::Began;
use crate::{Follow, batch, early_purge, last_release, query, receipt, staging};

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The command's id: the same command sent again gets the same receipt.
    pub id: CommandId,
    /// How far it has come.
    pub progressed: Progressed,
}

/// Who sends a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    /// What the log records.
    pub actor: Actor,
    /// The token, if the actor has used one of the mesh.
    pub token: Option<TokenSecret>,
}

/// An encoded command on its way to the leader.
#[derive(Clone)]
pub(crate) struct Outgoing {
    command: Bytes,
    token: Option<TokenSecret>,
}

impl From<Bytes> for Outgoing {
    fn from(command: Bytes) -> Outgoing {
        Outgoing { command, token: None }
    }
}

/// Submits a command of this node itself under `id`, and waits until it has reached `level`.
pub async fn submit(
    node: &Follow,
    id: CommandId,
    command: Command,
    level: Level,
    patience: Duration,
) -> Result<Receipt, SubmitError> {
    submit_one(node, (id, None), command, level, patience).await
}

/// The same for a caller. Each part of a large batch may take `timeout`.
pub async fn submit_as(
    node: &Follow,
    (id, caller): (CommandId, &Credentials),
    mut command: Command,
    level: Level,
    timeout: Duration,
) -> Result<Receipt, SubmitError> {
    if let Command::Apply(batch) = &command
        && let Some(parts) = staging::split(batch)
    {
        command = Command::Commit { parts: parts.len() as u32 };
        for (number, part) in parts.into_iter().enumerate() {
            let (of_part, stage) = (id.of_part(number), Command::Stage { batch: id, part });
            match submit_one(node, (of_part, Some(caller)), stage, Level::Committed, timeout).await
            {
                // A lease is only granted after all entries (R7), so parts must not queue up.
                Ok(Receipt { progressed, .. }) => {
                    let lease = node.replica.state().lease();
                    query::reach(node, progressed.position, Level::Applied, lease).await;
                }
                Err(SubmitError::Unknown { reason, .. }) => {
                    return Err(SubmitError::Unknown { id, reason });
                }
                Err(refused) => return Err(refused),
            }
        }
    }
    submit_one(node, (id, Some(caller)), command, level, timeout).await
}

async fn submit_one(
    node: &Follow,
    (id, caller): (CommandId, Option<&Credentials>),
    command: Command,
    level: Level,
    patience: Duration,
) -> Result<Receipt, SubmitError> {
    if level == Level::Fenced
        && let Some(name) = never_fenced(node, &command)
    {
        let sentence = format!(
            "the site {name} has when_fenced = \"stale-ok\", so no purge of it is ever \
             fenced: wait for applied"
        );
        return Err(SubmitError::Unacceptable(sentence));
    }
    let deadline = node.host.now().plus(patience);
    let is_purge = command.as_purge().is_some();
    let actor = caller.map(|caller| &caller.actor);
    let mut providers =
        command.given_changes().iter().filter_map(|it| it.document()?.as_dns_provider());
    if providers.any(|it| it.credential().is_some()) {
        let reason = "the log takes no credential of a DNS provider: write it with `shoal apply`";
        return Err(SubmitError::Unacceptable(reason.to_owned()));
    }
    last_release::check(node, &command, deadline).await?;
    let command = crate::encoding::encode_envelope(id, actor, &command);
    if command.len() > COMMAND_BYTES_MAX {
        let sentence =
            format!("the command has {} bytes, at most {COMMAND_BYTES_MAX} fit", command.len());
        return Err(SubmitError::Unacceptable(sentence));
    }
    if is_purge {
        early_purge::hear_one(node, command.clone(), Origin::Below);
    }
    let outgoing = Outgoing { command, token: caller.and_then(|caller| caller.token) };
    let fate = carry(node, outgoing, level, deadline, HOPS_MAX).await;
    read_fate(id, fate)
}

/// The purge's distribution, if its nodes continue to serve copies without a lease.
fn never_fenced(node: &Follow, command: &Command) -> Option<DistributionName> {
    let purge = command.as_purge()?;
    let state = node.replica.state();
    let distribution = state.distribution(&purge.distribution)?;
    let serves_on = distribution.purging.when_fenced == WhenFenced::StaleOk;
    serves_on.then(|| purge.distribution.clone())
}

/// Takes a command from a peer: commits it as the leader, or forwards it.
pub async fn accept(node: &Follow, submission: Submission) -> Fate {
    // `vet` has checked the token, and it goes no further.
    let Submission { command, level, patience_ms, hops, token: _ } = submission;
    let deadline = node.host.now().plus(Duration::from_millis(patience_ms));
    match hops.checked_sub(1) {
        _ if node.group.role().leads => lead(node, &command, level, deadline).await,
        Some(hops) => carry_once(node, &command.into(), level, deadline, hops).await,
        None => Fate::NoLeader,
    }
}

fn read_fate(id: CommandId, fate: Fate) -> Result<Receipt, SubmitError> {
    let unknown = |reason| SubmitError::Unknown { id, reason };
    match fate {
        Fate::NoLeader => Err(unknown("timed out waiting for a leader".into())),
        Fate::Unknown(reason) => Err(unknown(reason)),
        Fate::Refused(reason) => Err(SubmitError::Unacceptable(reason)),
        Fate::Committed { outcome, reach } => {
            let verdict = read_outcome(&outcome).map_err(|error| unknown(error.to_string()))?;
            verdict.map_err(SubmitError::Refused)?;
            Ok(Receipt { id, progressed: reach })
        }
    }
}

/// Tries again until the command has reached `level`, or the deadline passes. A leader that is
/// deposed reports how far the command had come. Then the next leader is asked, under the same id.
async fn carry(node: &Follow, command: Outgoing, level: Level, deadline: Moment, hops: u8) -> Fate {
    let mut last = Fate::NoLeader;
    while node.left_until(deadline) > Duration::ZERO {
        match carry_once(node, &command, level, deadline, hops).await {
            fate @ Fate::Refused(_) => return fate,
            fate @ Fate::Committed { .. } if has_come(&fate, level) => return fate,
            fate @ Fate::Committed { .. } => last = fate,
            Fate::NoLeader => {}
            Fate::Unknown(_) if matches!(last, Fate::Committed { .. }) => {}
            unknown @ Fate::Unknown(_) => last = unknown,
        }
        node.host.sleep(RETRY.min(node.left_until(deadline))).await;
    }
    last
}

/// Whether there is nothing left to wait for: the command has reached `level`, or was refused.
fn has_come(fate: &Fate, level: Level) -> bool {
    let Fate::Committed { outcome, reach } = fate else { return false };
    reach.level >= level || !matches!(read_outcome(outcome), Ok(Ok(_)))
}

/// Tries once to reach a leader, and returns its answer.
pub(crate) async fn carry_once(
    node: &Follow,
    Outgoing { command, token }: &Outgoing,
    level: Level,
    deadline: Moment,
    hops: u8,
) -> Fate {
    if node.group.role().leads {
        return lead(node, command, level, deadline).await;
    }
    let (mut targets, mut shown) = (toward_leader(node), None);
    if node.replica.state().mesh_settings().require_tokens {
        let state = node.replica.state();
        let may_vote = |name: &NodeName| state.member(name).is_some_and(|it| it.tiers.may_vote());
        // An edge could not pass the command on, and must not learn the token.
        targets.retain(may_vote);
        shown = token.filter(|_| !may_vote(&node.name));
    }
    for target in targets {
        let left = node.left_until(deadline);
        let patience_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        let submission =
            Submission { command: command.clone(), level, patience_ms, hops, token: shown };
        let answer = node.peers.submit(&target, submission);
        let timeout = node.host.sleep(left + ANSWER_GRACE);
        match select(answer, timeout).await {
            Either::Left((Ok(Fate::NoLeader), _)) => {}
            Either::Left((Ok(fate), _)) => return fate,
            Either::Left((Err(gone), _)) => {
                let unknown = Fate::Unknown(format!("{target} went silent: {gone}"));
                if node.left_until(deadline) == Duration::ZERO {
                    return unknown;
                }
            }
            Either::Right(_) => return Fate::Unknown(format!("the request to {target} timed out")),
        }
    }
    Fate::NoLeader
}

/// The leader's part: puts the command into the log, and waits until it has reached `level`.
async fn lead(node: &Follow, command: &Bytes, level: Level, deadline: Moment) -> Fate {
    let began = node.host.now();
    let cut = node.cut_by_all();
    let (position, outcome) = match batch::propose(node, command.clone(), deadline).await {
        Ok(proposed) => proposed,
        Err(ProposeError::NotLeader) => return Fate::NoLeader,
        Err(ProposeError::Refused(reason)) => return Fate::Refused(reason),
        Err(ProposeError::NoQuorum(reason)) => {
            return Fate::Unknown(format!("no quorum: {reason}"));
        }
    };
    let began = Began { at: began, is_known: true, committed: node.host.now().since(began), cut };
    // A repeated command keeps its first position in the log; a refused one changed nothing.
    let (position, level) = match read_outcome(&outcome) {
        Ok(Ok(first)) => (first, level),
        Ok(Err(_)) | Err(_) => (position, Level::Committed),
    };
    let reach = receipt::wait(node, position, level, began, deadline).await;
    Fate::Committed { outcome, reach }
}
