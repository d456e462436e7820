//! Batch: waiting commands share one log entry.
//!
//! While the leader commits an entry, new commands wait for the next one. So they share one round
//! to a majority, and one sync of its disks. An entry costs far more than a command in it, so a
//! leader that is busy with viewers lets some time pass between two. Only a command that closely
//! follows another waits for that.

use std::time::Duration;

use bytes::Bytes;
use model::limits::{COMMAND_BYTES_MAX, COMMANDS_PER_ENTRY_MAX};
use model::{LogPosition, Moment};
use wire::log::Entry;

use crate::Follow;
use crate::apply::split_outcomes;
use crate::ports::ProposeError;
use crate::queue::{Queue, Unanswered};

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
        let fit = |count, bytes| count <= COMMANDS_PER_ENTRY_MAX && bytes <= COMMAND_BYTES_MAX;
        let waiting = node.batch.next(|command| command.len() + 16, fit).await;
        let entry = Entry(waiting.iter().map(|one| one.work.clone()).collect());
        let next_at = node.host.now().plus(BUSY_INTERVAL);
        let proposed = node.group.propose(entry.encode(), PROPOSE).await;
        let answers = split(proposed, waiting.len());
        node.batch.answer(waiting.into_iter().zip(answers));
        if node.host.is_busy() && node.host.now() < next_at {
            node.host.sleep(node.left_until(next_at)).await;
        }
    }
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
    fn everybody_hears_the_reason_why_there_is_no_answer() {
        let refused = Err(ProposeError::NotLeader);
        assert_eq!(split(refused.clone(), 2), [refused.clone(), refused]);
    }
}
