//! Confirm: asks a quorum for the last committed position, in a round that begins after the
//! question (rule R22). A node runs one round at a time; all callers that arrive meanwhile share
//! the next.
//!
//! After a caller has waited in vain, others fail at once instead of waiting too. Meanwhile the
//! node itself asks regularly, to find out when the voters are back.
//!
//! This also decides readiness: a node is caught up once it has applied what its first parent had
//! when it was first heard.

use std::time::Duration;

use futures_util::future::{Either, select};
use model::{LogPosition, Moment};
use parking_lot::{Mutex, MutexGuard};
use wire::log::{Ask, Told};

use crate::Follow;
use crate::leader::{HOPS_MAX, RETRY, toward_leader};
use crate::signal::Signal;

/// The timeout of the node's own questions while nobody answers.
const PATIENCE: Duration = Duration::from_secs(1);
/// The pause between two of these questions.
const PAUSE: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, Default)]
struct Heard {
    head: LogPosition,
    goal: Option<LogPosition>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Rounds {
    /// The number of rounds begun.
    begun: u64,
    /// The last round that succeeded, and the position that it confirmed.
    confirmed: (u64, LogPosition),
    running: bool,
    /// Whether the last caller waited in vain.
    is_silent: bool,
}

/// What this node knows about the end of the log.
#[derive(Debug, Default)]
pub struct Confirm {
    heard: Mutex<Heard>,
    rounds: Mutex<Rounds>,
    changed: Signal,
}

impl Confirm {
    fn lock(&self) -> MutexGuard<'_, Heard> {
        self.heard.lock()
    }

    fn rounds(&self) -> MutexGuard<'_, Rounds> {
        self.rounds.lock()
    }

    /// Notes that a parent has applied the log up to `head`.
    pub fn hear(&self, head: LogPosition) {
        let mut heard = self.lock();
        heard.head = heard.head.max(head);
        heard.goal.get_or_insert(head);
    }

    /// The highest position that any parent has mentioned.
    pub fn head(&self) -> LogPosition {
        self.lock().head
    }

    fn find(&self, silence: bool) {
        let before = std::mem::replace(&mut self.rounds().is_silent, silence);
        if before != silence {
            self.changed.notify();
        }
    }

    /// Whether `applied` has reached the position that the first parent had when it was first
    /// heard.
    pub fn is_caught_up(&self, applied: LogPosition) -> bool {
        self.lock().goal.is_some_and(|goal| applied >= goal)
    }
}

/// A running round. Dropping it lets others begin the next one.
struct Running<'a>(&'a Confirm);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.rounds().running = false;
        self.0.changed.notify();
    }
}

/// What a waiting caller does next.
enum Turn {
    /// A round that began after the call has succeeded.
    Done(LogPosition),
    /// The caller runs the next round, for all that wait.
    Lead(u64),
    /// Another caller has just waited in vain.
    GiveUp,
}

/// Returns the last position that was committed before this call, once it is applied here, or
/// `None` if no quorum confirmed it in time.
pub async fn confirm(node: &Follow, patience: Duration) -> Option<LogPosition> {
    confirm_within(node, node.host.now().plus(patience), HOPS_MAX).await
}

/// The same for a peer's question, which up to `hops` nodes may forward.
pub(crate) async fn confirm_within(
    node: &Follow,
    deadline: Moment,
    hops: u8,
) -> Option<LogPosition> {
    let confirmed = ask_until(node, deadline, hops).await;
    node.confirm.find(confirmed.is_none());
    confirmed
}

/// Asks regularly while nobody answers, for as long as the node runs.
pub(crate) async fn look_out(node: &Follow) {
    loop {
        let is_silent = || node.confirm.rounds().is_silent.then_some(());
        node.confirm.changed.until(is_silent).await;
        let deadline = node.host.now().plus(PATIENCE);
        match ask(node, deadline, HOPS_MAX).await {
            Some(_) => node.confirm.find(false),
            None => node.host.sleep(PAUSE).await,
        }
    }
}

async fn ask_until(node: &Follow, deadline: Moment, hops: u8) -> Option<LogPosition> {
    let wanted = node.confirm.rounds().begun + 1;
    while node.left_until(deadline) > Duration::ZERO {
        let turn = || {
            let mut rounds = node.confirm.rounds();
            let (confirmed, position) = rounds.confirmed;
            if confirmed >= wanted {
                return Some(Turn::Done(position));
            }
            if rounds.is_silent {
                return Some(Turn::GiveUp);
            }
            if rounds.running {
                return None;
            }
            rounds.running = true;
            rounds.begun += 1;
            Some(Turn::Lead(rounds.begun))
        };
        let timeout = node.host.sleep(node.left_until(deadline));
        let turn = match select(node.confirm.changed.until(turn), timeout).await {
            Either::Left((turn, _)) => turn,
            Either::Right(_) => return None,
        };
        let round = match turn {
            Turn::Done(position) => return Some(position),
            Turn::GiveUp => return None,
            Turn::Lead(round) => round,
        };
        let running = Running(&node.confirm);
        match ask(node, deadline, hops).await {
            Some(position) => {
                node.confirm.rounds().confirmed = (round, position);
                return Some(position);
            }
            None => node.host.sleep(RETRY.min(node.left_until(deadline))).await,
        }
        drop(running);
    }
    None
}

async fn ask(node: &Follow, deadline: Moment, hops: u8) -> Option<LogPosition> {
    let position = match node.group.role().leads {
        true => node.group.confirm(node.left_until(deadline)).await.ok()?,
        false => ask_others(node, deadline, hops.checked_sub(1)?).await?,
    };
    let reached = Box::pin(node.replica.reach(position));
    match select(reached, node.host.sleep(node.left_until(deadline))).await {
        Either::Left(_) => Some(position),
        Either::Right(_) => None,
    }
}

async fn ask_others(node: &Follow, deadline: Moment, hops: u8) -> Option<LogPosition> {
    for target in toward_leader(node) {
        let left = node.left_until(deadline);
        let told = node.peers.ask(&target, Ask::Confirm { hops }, left).await;
        if let Ok(Told::Confirmed(position)) = told
            && position.epoch() >= node.replica.epoch()
        {
            return Some(position);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::tests::{Hasty, on_host};

    #[test]
    fn once_somebody_waited_in_vain_nobody_waits_until_the_voters_answer_again() {
        let node = on_host(Hasty::default());
        let waited = || {
            let began = node.host.now();
            let confirmed = confirm(&node, Duration::from_secs(1)).now_or_never();
            assert_eq!(confirmed, Some(None), "nobody leads");
            node.host.now().since(began)
        };
        assert!(waited() >= Duration::from_secs(1));
        assert_eq!([waited(), waited()], [Duration::ZERO; 2]);
        node.confirm.find(false);
        assert!(waited() >= Duration::from_secs(1));
    }

    #[test]
    fn a_node_that_heard_nobody_is_not_caught_up() {
        let confirm = Confirm::default();
        let at = |index| LogPosition::new(0, index);
        assert!(!confirm.is_caught_up(at(9)));
        confirm.hear(at(5));
        assert!(!confirm.is_caught_up(at(4)));
        assert!(confirm.is_caught_up(at(5)));
        confirm.hear(at(9));
        assert!(confirm.is_caught_up(at(5)), "readiness is not lost to traffic");
        assert_eq!(confirm.head(), at(9));
    }
}
