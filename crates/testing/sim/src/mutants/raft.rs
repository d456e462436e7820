//! Mutants that change or drop Raft messages.

use bytes::Bytes;

use super::Mutant;
use crate::network::Listener;

/// The second byte of a pre-vote: its kind, after the codec's version.
const PRE_VOTE: u8 = 4;

/// What `sender` sends in place of `message`, if anything.
pub(crate) fn outgoing(sender: &Listener, message: Bytes) -> Option<Bytes> {
    match sender.mutant.filter(|_| message.get(1) == Some(&PRE_VOTE)) {
        Some(Mutant::EarlyDemotion) if !sender.follow.group.role().votes => None,
        Some(Mutant::KeptLeader) => None,
        Some(_) | None => Some(message),
    }
}

/// The answer that `sender` takes for granted, without sending `message`.
pub(crate) fn forged_answer(sender: &Listener, message: &[u8]) -> Option<Bytes> {
    sender.mutant.filter(|it| *it == Mutant::NoPreVote).and(consensus::granted_pre_vote(message))
}
