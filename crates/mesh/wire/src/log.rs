//! The messages that distribute the log: commands to the leader, entries and leases from parents to
//! children, and acknowledgements back.
//!
//! Commands, outcomes and snapshots are opaque bytes here; `control` defines their content.

use std::time::Duration;

use bytes::Bytes;
use model::limits::{COMMAND_BYTES_MAX, COMMANDS_PER_ENTRY_MAX, FRAME_BYTES_MAX, MEMBERS_MAX};
use model::{Level, LogPosition, NodeName, TokenSecret};
use serde::{Deserialize, Serialize};

use crate::codec::{self, Malformed, message};
use crate::exchange::Finding;

/// A command for the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submission {
    /// The encoded command with its id, so that sending it twice is harmless.
    pub command: Bytes,
    /// The level that it must reach before the answer is sent.
    pub level: Level,
    /// How long the sender still waits.
    pub patience_ms: u64,
    /// How many more nodes may forward it.
    pub hops: u8,
    /// The token of the command's actor, if the mesh requires that of an edge. It follows the
    /// released fields, and never enters the log.
    #[serde(skip)]
    pub token: Option<TokenSecret>,
}

/// The answer to a submission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// The command is in the log.
    Committed {
        /// The encoded outcome of applying it.
        outcome: Bytes,
        /// How far it has come.
        reach: Progressed,
    },
    /// The node is not the leader and does not know the leader: try another node.
    NoLeader,
    /// The deadline passed; the command may or may not be in the log.
    Unknown(String),
    /// Refused before it reached the log.
    Refused(String),
}

/// How far a command had come when the leader sent this. Times count from when the leader received
/// the command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progressed {
    /// Its position in the log.
    pub position: LogPosition,
    /// The level that it reached, which may be lower than requested.
    pub level: Level,
    /// Milliseconds until it was committed.
    pub committed_ms: u64,
    /// Milliseconds until no node could serve what it covers, if that is so.
    pub fenced_ms: Option<u64>,
    /// The nodes that had applied it, and after how many milliseconds.
    pub applied: Vec<(NodeName, u64)>,
    /// Live nodes that had not applied it.
    pub pending: Vec<NodeName>,
    /// Unreachable nodes that had not applied it: they may still serve what it covers.
    pub silent: Vec<NodeName>,
    /// Nodes that had not applied it, but whose lease has expired: they cannot serve what it
    /// covers.
    pub expired: Vec<NodeName>,
    /// Responses that nodes aborted while it was distributed.
    pub cut: u64,
}

/// A request to another node, other than a command or an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// Asks for the end of the log, confirmed by a quorum after this request (R22).
    Confirm {
        /// How many more nodes may forward it.
        hops: u8,
    },
    /// Asks how far the command at `position` has come. The answer is sent when it has reached
    /// `level`.
    Reach {
        /// Its position in the log.
        position: LogPosition,
        /// The level that it must reach before the answer is sent.
        level: Level,
        /// How long the sender still waits.
        patience_ms: u64,
        /// How many more nodes may forward it.
        hops: u8,
    },
    #[doc(hidden)]
    Unused(codec::Never),
    /// An encoded [`Entry`] of commands that are not in the log yet: the receiver stops serving
    /// what they cover at once (R24).
    Tentative(Bytes),
    /// An encoded sample of a cache hit: asks whether it was right to serve it.
    Sample(Bytes),
}

/// The answer to an [`Ask`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Told {
    /// A quorum confirmed the leader's log through this position.
    Confirmed(LogPosition),
    /// How far the command has come.
    Reached(Progressed),
    #[doc(hidden)]
    Unused(codec::Never),
    /// The verdict on a sampled hit.
    Sampled(Finding),
    /// The message was received.
    Heard,
    /// The node is not the leader and does not know the leader, or no quorum answered: try another
    /// node.
    NoLeader,
}

/// The commands that share one position of the log, each encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry(pub Vec<Bytes>);

/// The first frame of a follow stream, from child to parent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscribe {
    /// The position that the child has applied; it gets the entries after it.
    pub applied: LogPosition,
    /// Drawn at random by the child's process.
    pub incarnation: u64,
}

/// A lease token from parent to child (see `control::lease`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The number of the child's request that this answers.
    pub asked: u64,
    /// The leader's term.
    pub term: u64,
    /// The position up to which the child must have applied the log.
    pub through: LogPosition,
    /// The position that the parent had applied, and that the child must reach before it uses the
    /// token (R7).
    pub applied: LogPosition,
    /// How old it was when it was sent, rounded up.
    pub age: Duration,
    /// How old it may become.
    pub lease: Duration,
}

/// A message from parent to child.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Down {
    /// One part of a snapshot; parts come in order and `last` ends it.
    Snapshot {
        /// The position up to which the snapshot contains the log.
        position: LogPosition,
        /// The next bytes of it.
        part: Bytes,
        /// Whether this part is the final one.
        last: bool,
    },
    /// Consecutive entries.
    Entries {
        /// The position of the first.
        first: LogPosition,
        /// One entry per position; empty ones only advance the position.
        entries: Vec<Bytes>,
    },
    /// No news: the parent is alive and has applied this position.
    Beat(LogPosition),
    /// A lease that the child asked for.
    Grant(Grant),
    /// An encoded [`Entry`] of commands that are not in the log yet (R24).
    Tentative(Bytes),
}

/// The position that a node has applied, as reported to the root of the log tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct News {
    /// The node.
    pub node: NodeName,
    /// The process that reports it; a later one may have lost what this one had.
    pub incarnation: u64,
    /// The position that it has applied.
    pub applied: LogPosition,
    /// Responses that it has aborted since it started.
    pub cut: u64,
}

/// A message from child to parent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Up {
    /// A position that the child, and everybody to whom it granted a lease, has applied (R12), and
    /// the changed positions of single nodes.
    Acknowledge {
        /// The minimum of all their positions.
        through: LogPosition,
        /// The positions of single nodes, for receipts.
        news: Vec<News>,
    },
    /// Asks for a lease. The grant repeats this number.
    Ask(u64),
    /// The child has dropped every lease that it asked this parent for with numbers up to this one,
    /// and uses another parent's.
    Release(u64),
    /// An encoded [`Entry`] of commands that are not in the log yet (R24).
    Tentative(Bytes),
}

message!(Fate, COMMAND_BYTES_MAX);
message!(Subscribe, 1024);
message!(Down, FRAME_BYTES_MAX);
message!(Up, COMMAND_BYTES_MAX + 1024);
message!(Ask, COMMAND_BYTES_MAX + 1024);
message!(Told, COMMAND_BYTES_MAX);

const _: () =
    assert!(MEMBERS_MAX * 128 < COMMAND_BYTES_MAX, "the news of all members fits into one frame");

impl Submission {
    const BYTES_MAX: usize = COMMAND_BYTES_MAX + 1024;

    /// Encodes the message.
    pub fn encode(&self) -> Bytes {
        match &self.token {
            None => codec::encode(self),
            Some(token) => codec::encode(&(self, token)),
        }
    }

    /// Decodes a peer's message.
    pub fn decode(bytes: &[u8]) -> Result<Submission, Malformed> {
        codec::decode(bytes, Submission::BYTES_MAX).or_else(|_| {
            let (submission, token) = codec::decode(bytes, Submission::BYTES_MAX)?;
            Ok(Submission { token: Some(token), ..submission })
        })
    }
}

impl Entry {
    /// Encodes the entry as it is stored in the log.
    pub fn encode(&self) -> Bytes {
        codec::encode(self)
    }

    /// Decodes an entry.
    pub fn decode(bytes: &[u8]) -> Result<Entry, Malformed> {
        let entry: Entry = codec::decode(bytes, ENTRY_BYTES_MAX)?;
        match entry.0.len() {
            1..=COMMANDS_PER_ENTRY_MAX => Ok(entry),
            _ => Err(Malformed::Value("number of commands")),
        }
    }
}

/// Bytes of one encoded entry: one command of any size, or several small ones.
const ENTRY_BYTES_MAX: usize = COMMAND_BYTES_MAX + 64 * 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follow_stream_reads_back() {
        let first = LogPosition::new(0, 4);
        let part = Bytes::from_static(b"state");
        for down in [
            Down::Snapshot { position: first, part, last: true },
            Down::Entries { first, entries: vec![Bytes::from_static(b"x"), Bytes::new()] },
            Down::Beat(first),
            Down::Tentative(Bytes::from_static(b"c")),
            Down::Grant(Grant {
                asked: 7,
                term: 2,
                through: first,
                applied: first,
                age: Duration::from_millis(3),
                lease: Duration::from_secs(10),
            }),
        ] {
            assert_eq!(Down::decode(&down.encode()).unwrap(), down);
        }
        let node = "edge-1".parse().unwrap();
        let news = vec![News { node, incarnation: 5, applied: first, cut: 1 }];
        for up in [
            Up::Acknowledge { through: first, news },
            Up::Ask(9),
            Up::Release(9),
            Up::Tentative(Bytes::from_static(b"c")),
        ] {
            assert_eq!(Up::decode(&up.encode()).unwrap(), up);
        }
    }

    #[test]
    fn the_bytes_of_a_subscription_are_pinned() {
        let bytes = Subscribe { applied: LogPosition::new(1, 2), incarnation: 3 }.encode();
        assert_eq!(bytes.as_ref(), [1, 2, 0, 0, 0, 0, 0, 1, 0, 3, 0, 0, 0, 0, 0, 0, 0]);
    }

    #[test]
    fn an_invalid_name_is_refused_while_decoding() {
        let news = vec![("Not A Name", 0_u64, LogPosition::ZERO, 0_u64)];
        let bytes = codec::encode(&(0_u32, LogPosition::ZERO, news));
        assert!(Up::decode(&bytes).is_err());
    }

    #[test]
    fn an_entry_holds_some_commands_but_not_too_many() {
        let entry = |count| Entry(vec![Bytes::from_static(b"c"); count]).encode();
        assert_eq!(Entry::decode(&entry(2)).unwrap().0.len(), 2);
        assert!(Entry::decode(&entry(COMMANDS_PER_ENTRY_MAX)).is_ok());
        assert!(Entry::decode(&entry(COMMANDS_PER_ENTRY_MAX + 1)).is_err());
        assert!(Entry::decode(&entry(0)).is_err());
    }
}
