//! Batch: waiting commands share one log entry.
//!
//! While the leader commits an entry, new commands wait for the next one. So they share one round
//! to a majority, and one sync of its disks. An entry costs far more than a command in it, so a
//! leader that is busy with viewers lets some time pass between two. Only a command that closely
//! follows another waits for that.

use std::iter::once;
use std::time::Duration;

use bytes::Bytes;
use control::{AddedPurge, Admission, Command, CommandId, Envelope, Outcome, Refusal};
use model::limits::{COMMAND_BYTES_MAX, COMMANDS_PER_ENTRY_MAX};
use model::{LogPosition, Moment};
use wire::codec;
use wire::log::Entry;

use crate::Follow;
use crate::apply::split_outcomes;
use crate::decoded::fingerprint;
use crate::denials::Denied;
use crate::encoding::{decode_envelope, encode_envelope};
use crate::last_release::for_all_members;
use crate::ports::ProposeError;
use crate::queue::{Queue, Unanswered, Waiting};

/// The timeout of one proposal, so that waiting in vain on a deposed leader does not use up the
/// whole deadline.
const PROPOSE: Duration = Duration::from_secs(4);
/// The shortest time from the start of an entry to that of the next, while the leader is busy.
const BUSY_INTERVAL: Duration = Duration::from_millis(10);
/// The number of commands that may wait for the next entry; more are refused.
const QUEUE_MAX: usize = 16 * COMMANDS_PER_ENTRY_MAX;

/// The position of a command in the log, and the encoded outcome of applying it.
pub(crate) type Proposed = Result<(LogPosition, Bytes), ProposeError>;

/// The encoded commands that wait for the next entry.
pub(crate) type Batch = Queue<Bytes, Proposed>;

/// A waiting command, and its envelope if this version can read it.
type Decoded = (Option<Envelope>, Waiting<Bytes, Proposed>);

/// An encoded command for the log, and its caller unless the leader added it.
type Admitted = (Bytes, Option<Waiting<Bytes, Proposed>>);

/// Puts `command` into the log, together with others that wait. This node must be the leader.
pub(crate) async fn propose(node: &Follow, command: Bytes, deadline: Moment) -> Proposed {
    let timeout = node.host.sleep(node.left_until(deadline));
    node.batch.bring(command, QUEUE_MAX, timeout).await.unwrap_or_else(|unanswered| {
        Err(match unanswered {
            Unanswered::Full => {
                let reason = "too many commands wait for the log: slow down and try again";
                ProposeError::Refused(reason.into())
            }
            Unanswered::Late => ProposeError::NoQuorum("the deadline passed".into()),
        })
    })
}

/// Proposes the waiting commands, entry after entry, for as long as the node runs.
pub(crate) async fn clerk(node: &Follow) {
    loop {
        let waiting = node.batch.next(size, fits).await;
        let next_at = node.host.now().plus(BUSY_INTERVAL);
        let waiting = waiting.into_iter().map(|one| (decode_envelope(&one.work).ok(), one));
        let (slow, others): (Vec<Decoded>, _) = waiting.partition(|(envelope, _)| {
            envelope.as_ref().is_some_and(|it| node.replica.state().waits_for_all_members(it))
        });
        for part in [others, slow].into_iter().filter(|part| !part.is_empty()) {
            let mut commands = admit(node, part);
            // The leader's own commands may make them too many for one entry.
            while !commands.is_empty() {
                let rest = commands.split_off(fitting(&commands));
                commit(node, std::mem::replace(&mut commands, rest)).await;
            }
        }
        if node.host.is_busy() && node.host.now() < next_at {
            node.host.sleep(node.left_until(next_at)).await;
        }
    }
}

fn size(command: &Bytes) -> usize {
    command.len() + 16
}

fn fits(count: usize, bytes: usize) -> bool {
    count <= COMMANDS_PER_ENTRY_MAX && bytes <= COMMAND_BYTES_MAX
}

/// How many of `commands` fit into one entry: at least one. A command stays with the purges that the
/// leader has added to it, unless they alone fill an entry (R34).
fn fitting(commands: &[Admitted]) -> usize {
    let mut bytes = 0;
    let within = (1..).zip(commands).take_while(|(count, (command, _))| {
        bytes += size(command);
        fits(*count, bytes)
    });
    let count = within.count().max(1);
    let is_boundary = |at: &usize| commands.get(*at).is_none_or(|(_, caller)| caller.is_some());
    (1..=count).rfind(is_boundary).unwrap_or(count)
}

/// Answers the commands that the leader refuses. Returns the others, with those that it adds (R30).
fn admit(node: &Follow, commands: Vec<Decoded>) -> Vec<Admitted> {
    let (envelopes, waiting): (Vec<_>, Vec<_>) = commands.into_iter().unzip();
    let readable: Vec<_> = envelopes.iter().map(Option::is_some).collect();
    let mut envelopes: Vec<_> = envelopes.into_iter().flatten().collect();
    let state = node.replica.state();
    let mut admitted = Vec::with_capacity(waiting.len());
    if let Some(first) = state.end_of_old_modes(|| node.host.dice(), &node.name) {
        admitted.push((encode_envelope(first.id, first.actor.as_ref(), &first.command), None));
        envelopes.insert(0, first);
    }
    let admissions = state.admit(&envelopes, node.purge_quota()).into_iter().zip(envelopes);
    let mut admissions = admissions.skip(admitted.len());
    for (one, is_readable) in waiting.into_iter().zip(readable) {
        match is_readable.then(|| admissions.next()).flatten() {
            None => admitted.push((one.work.clone(), Some(one))),
            Some((Admission::Accept(purges), _)) => {
                admitted.push((one.work.clone(), Some(one)));
                admitted.extend(purges.into_iter().map(|added| {
                    let (id, purge) = match added {
                        AddedPurge::Flush(purge) => (CommandId::of_change(node.host.dice()), purge),
                        // It is listed and audited like an operator's.
                        AddedPurge::Outdated(purge) => {
                            let purge = for_all_members(
                                &node.members.peers(),
                                &node.replica.state(),
                                purge,
                            );
                            (CommandId(node.host.dice()), purge)
                        }
                    };
                    (encode_envelope(id, None, &Command::Invalidate(purge)), None)
                }));
            }
            Some((Admission::Refuse(refusal), envelope)) => {
                let (position, outcome) =
                    (state.applied(), refuse(node, &envelope, &one.work, refusal));
                node.batch.answer(once((one, Ok((position, codec::encode(&outcome))))));
            }
        }
    }
    admitted
}

/// The outcome of a command that does not enter the log. A retry still gets that of the first
/// attempt, which may have revoked its own token.
fn refuse(node: &Follow, envelope: &Envelope, encoded: &[u8], refusal: Refusal) -> Outcome {
    let (state, fingerprint) = (node.replica.state(), fingerprint(envelope, encoded));
    if let Some(first) = state.outcome(&envelope.id).filter(|it| it.fingerprint == fingerprint) {
        return first.clone();
    }
    if let Some(actor) = envelope.actor.as_ref().filter(|actor| actor.node != node.name) {
        node.denials.record(Denied {
            time: actor.time,
            actor: Some(actor.name.to_string()),
            address: actor.address,
            request: format!("a command through {}", actor.node),
            reason: refusal.to_string(),
        });
    }
    Outcome { position: state.applied(), verdict: Err(refusal), fingerprint }
}

/// Proposes `commands` as one entry, and answers their callers.
async fn commit(node: &Follow, commands: Vec<Admitted>) {
    let (commands, callers): (Vec<_>, Vec<_>) = commands.into_iter().unzip();
    let proposed = node.group.propose(Entry(commands).encode(), PROPOSE).await;
    let answers = split(proposed, callers.len());
    let answered = callers.into_iter().zip(answers);
    node.batch.answer(answered.filter_map(|(caller, answer)| Some((caller?, answer))));
}

/// The results for each of the `count` commands that were proposed as one entry.
fn split(proposed: Proposed, count: usize) -> Vec<Proposed> {
    let unread = |error: String| ProposeError::NoQuorum(error);
    let split = proposed.and_then(|(position, outcomes)| {
        let outcomes = split_outcomes(&outcomes).map_err(|error| unread(error.to_string()))?;
        match outcomes.len() == count {
            true => Ok((position, outcomes)),
            false => Err(unread("the log no longer is applied on this node".into())),
        }
    });
    match split {
        Ok((position, outcomes)) => {
            outcomes.into_iter().map(|outcome| Ok((position, outcome))).collect()
        }
        Err(error) => vec![Err(error); count],
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;
    use futures_util::future::{BoxFuture, pending, ready};

    use super::*;
    use crate::tests::{Still, in_group};
    use crate::{Group, Role};

    /// A group that answers at once.
    struct Prompt;

    impl Group for Prompt {
        fn role(&self) -> Role {
            Role::default()
        }

        fn propose(&self, _: Bytes, _: Duration) -> BoxFuture<'static, Proposed> {
            ready(Err(ProposeError::NotLeader)).boxed()
        }

        fn confirm(&self, _: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
            pending().boxed()
        }
    }

    #[test]
    fn only_a_command_that_follows_another_on_a_busy_leader_waits() {
        for (is_busy, expect) in [(false, [true, true]), (true, [true, false])] {
            let node = in_group(Still { is_busy }, Prompt);
            let mut clerk = pin!(clerk(&node));
            let answered = [(); 2].map(|()| {
                let mut proposed = pin!(propose(&node, Bytes::new(), Moment::START));
                assert!(proposed.as_mut().now_or_never().is_none());
                clerk.as_mut().now_or_never();
                proposed.now_or_never().is_some()
            });
            assert_eq!(answered, expect, "{is_busy}");
        }
    }

    #[test]
    fn an_entry_takes_commands_up_to_its_limits_and_always_one() {
        let commands = |count, bytes| -> Vec<Admitted> {
            (0..count).map(|_| (Bytes::from(vec![0; bytes]), None)).collect()
        };
        let (most, half) = (COMMANDS_PER_ENTRY_MAX, COMMAND_BYTES_MAX / 2 - 16);
        for (count, bytes, expected) in
            [(most, 1, most), (most + 1, 1, most), (3, half, 2), (2, half + 1, 1), (2, 3 * half, 1)]
        {
            assert_eq!(fitting(&commands(count, bytes)), expected, "{count} of {bytes} bytes");
        }
    }

    #[test]
    fn a_command_stays_in_one_entry_with_its_added_purges() {
        let queue = Batch::default();
        let caller = || {
            let mut brought = pin!(queue.bring(Bytes::new(), QUEUE_MAX, pending::<()>()));
            assert!(brought.as_mut().now_or_never().is_none());
            queue.next(size, fits).now_or_never().unwrap().pop()
        };
        let most = COMMANDS_PER_ENTRY_MAX;
        for (second_at, expected) in [(most - 1, most - 1), (most, most), (most + 1, most)] {
            let command = |at| (Bytes::new(), [0, second_at].contains(&at).then(caller).flatten());
            assert_eq!(fitting(&Vec::from_iter((0..most + 2).map(command))), expected);
        }
    }

    #[test]
    fn everybody_hears_the_reason_why_there_is_no_answer() {
        let refused = Err(ProposeError::NotLeader);
        assert_eq!(split(refused.clone(), 2), [refused.clone(), refused]);
    }
}
