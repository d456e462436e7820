//! The messages between members of the Raft group, each with one answer, and their encoding.
//!
//! Every message contains its sender's id in its vote. Before a message reaches Raft,
//! [`Message::refusal`] compares that id with the authenticated sender: so a member can only speak
//! for itself, and only a leader can append.

use bytes::Bytes;
use model::Instance;
use model::limits::FRAME_BYTES_MAX;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use wire::codec::{self, Malformed};

use crate::raft::{LogId, SnapshotMeta, TypeConfig, Vote};

/// A request to a peer. One that does not know the kind answers [`Refusal::Malformed`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Append(AppendEntriesRequest<TypeConfig>),
    /// A candidate's vote, and its last entry.
    Vote(Vote, Option<LogId>),
    Snapshot(Part),
    /// The leader with this vote has seen the receiver lose entries that it had acknowledged.
    RolledBack(Vote),
    /// Asks whether the receiver would grant this vote.
    PreVote(Vote, Option<LogId>),
    /// The leader names its successor.
    TransferLeader(TransferLeaderRequest<TypeConfig>),
    /// That successor asks for a vote.
    TransferVote(VoteRequest<TypeConfig>),
}

/// The answer that grants `message`, if that is a pre-vote. For the simulator's mutants.
#[doc(hidden)]
pub fn granted_pre_vote(message: &[u8]) -> Option<Bytes> {
    let Ok(Message::PreVote(vote, _)) = Message::decode(message) else { return None };
    Some(Answer::Vote(VoteResponse::new(vote, None, true)).encode())
}

/// What a peer answers.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Answer {
    Append(Appended),
    Vote(VoteResponse<TypeConfig>),
    /// The receiver has this many bytes of the snapshot.
    Held(u64),
    /// The snapshot is installed, or refused because of a higher vote.
    Ended(Vote),
    Refused(Refusal),
    Transferred(TransferLeaderResponse<TypeConfig>),
}

/// The answer to an append.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Appended {
    Success,
    /// The entries up to this one were stored.
    PartialSuccess(Option<LogId>),
    /// The receiver lacks the entry before the new ones.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<TypeConfig>> for Appended {
    fn from(result: AppendResult<TypeConfig>) -> Appended {
        match result {
            Ok(_) => Appended::Success,
            Err(AppendError::Conflict { .. }) => Appended::Conflict,
            Err(AppendError::HigherVote(vote)) => Appended::HigherVote(vote),
        }
    }
}

/// A part of a snapshot. Parts of one transfer arrive in order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) vote: Vote,
    pub(crate) meta: SnapshotMeta,
    /// Identifies this transfer among those of the same sender.
    pub(crate) transfer: u64,
    /// The index up to which the machine's state contains the log.
    pub(crate) index: u64,
    pub(crate) total_bytes: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: Bytes,
}

/// Why a message was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("it does not decode")]
    Malformed,
    #[error("it speaks for another node than its sender")]
    NotTheSender,
    #[error("its vote does not allow it")]
    WrongVote,
    #[error("it is larger than a snapshot may be")]
    TooLarge,
    #[error("the raft group there has stopped")]
    Stopped,
}

impl Message {
    pub(crate) fn encode(&self) -> Bytes {
        codec::encode(self)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Message, Malformed> {
        codec::decode(bytes, FRAME_BYTES_MAX)
    }

    /// Why `from` may not send this message, if so.
    pub(crate) fn refusal(&self, from: Instance) -> Option<Refusal> {
        let (vote, leads) = match self {
            Message::Append(append) => (&append.vote, true),
            Message::Vote(vote, _) | Message::PreVote(vote, _) => (vote, false),
            Message::TransferLeader(request) => (request.from_leader(), true),
            Message::TransferVote(request) => (&request.vote, false),
            Message::Snapshot(part) => (&part.vote, true),
            Message::RolledBack(vote) => (vote, true),
        };
        if vote.leader_id.node_id != from.0 {
            return Some(Refusal::NotTheSender);
        }
        (vote.committed != leads).then_some(Refusal::WrongVote)
    }
}

impl Answer {
    pub(crate) fn encode(&self) -> Bytes {
        codec::encode(self)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Answer, Malformed> {
        codec::decode(bytes, FRAME_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use openraft::{EntryPayload, Membership};

    use super::*;
    use crate::raft::{Command, Entry};

    fn log_id(index: u64) -> LogId {
        crate::raft::log_id(2, 7, index)
    }

    fn append(vote: Vote) -> Message {
        let members = Membership::new_with_defaults(vec![[7, 8].into()], []);
        let payloads = [
            EntryPayload::Blank,
            EntryPayload::Normal(Command(Bytes::from_static(b"command"))),
            EntryPayload::Membership(members),
        ];
        let entries = (5..).zip(payloads);
        Message::Append(AppendEntriesRequest {
            vote,
            prev_log_id: Some(log_id(4)),
            entries: entries
                .map(|(index, payload)| Entry { log_id: log_id(index), payload })
                .collect(),
            leader_commit: None,
        })
    }

    #[test]
    fn messages_survive_the_journey() {
        let vote = Vote::new_committed(2, 7);
        let (sent, Message::Append(got)) =
            (append(vote), Message::decode(&append(vote).encode()).unwrap())
        else {
            unreachable!("an append decodes to an append")
        };
        assert!(matches!(sent, Message::Append(sent) if sent.entries == got.entries));
        for answer in [
            Answer::Append(Appended::Conflict),
            Answer::Held(9),
            Answer::Ended(vote),
            Answer::Refused(Refusal::WrongVote),
        ] {
            assert_eq!(Answer::decode(&answer.encode()).unwrap(), answer);
        }
    }

    #[test]
    fn the_bytes_of_a_vote_request_are_pinned() {
        let request = Message::Vote(Vote::new(2, 7), Some(log_id(4)));
        let expect = [
            &[1u8][..],
            &[1, 0, 0, 0],
            &2u64.to_le_bytes(),
            &7u64.to_le_bytes(),
            &[0],
            &[1],
            &2u64.to_le_bytes(),
            &7u64.to_le_bytes(),
            &4u64.to_le_bytes(),
        ];
        assert_eq!(request.encode().as_ref(), expect.concat());
    }

    #[test]
    fn the_bytes_of_appends_and_answers_are_pinned() {
        let vote = Vote::new_committed(2, 7);
        let fields = (2_u64, 7_u64, true);
        let id = |index: u64| (2_u64, 7_u64, index);
        let members = (vec![vec![7_u64, 8]], vec![7_u64, 8]);
        let entries = (3_u64, (id(5), 0_u32), (id(6), 1_u32, "command"), (id(7), 2_u32, members));
        let expected = (0_u32, fields, Some(id(4)), entries, None::<u8>);
        assert_eq!(append(vote).encode(), codec::encode(&expected));
        let refusal = Answer::Append(Appended::HigherVote(vote));
        assert_eq!(refusal.encode(), codec::encode(&(0_u32, 3_u32, fields)));
        let grant = Answer::Vote(VoteResponse::new(vote, Some(log_id(4)), true));
        assert_eq!(grant.encode(), codec::encode(&(1_u32, fields, true, Some(id(4)))));
    }

    #[test]
    fn a_sender_speaks_for_itself_and_only_a_leader_appends() {
        let vote_for = |vote| Message::Vote(vote, None);
        let cases = [
            (append(Vote::new_committed(2, 7)), 7, None),
            (append(Vote::new_committed(2, 7)), 8, Some(Refusal::NotTheSender)),
            (append(Vote::new(2, 7)), 7, Some(Refusal::WrongVote)),
            (Message::PreVote(Vote::new(2, 7), None), 8, Some(Refusal::NotTheSender)),
            (vote_for(Vote::new(2, 7)), 7, None),
            (vote_for(Vote::new(2, 7)), 8, Some(Refusal::NotTheSender)),
            (vote_for(Vote::new_committed(2, 7)), 7, Some(Refusal::WrongVote)),
        ];
        for (message, from, expect) in cases {
            assert_eq!(message.refusal(Instance(from)), expect, "{message:?} from {from}");
        }
    }

    #[test]
    fn foreign_bytes_are_an_error() {
        for bytes in [&[][..], &[9, 9, 9], &[1, 250, 0, 0, 0], &[1]] {
            assert!(Message::decode(bytes).is_err() && Answer::decode(bytes).is_err());
        }
    }
}
