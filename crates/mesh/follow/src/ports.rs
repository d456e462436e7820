//! The ports: what the steps of a command need from outside.
//!
//! They are small, so that the simulator can implement them, too.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::Sink;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use model::{Instance, Invalidation, LogPosition, Moment, NodeName, Region, Tiers};
use wire::exchange::{Finding, Sample};
use wire::log::{Ask, Fate, Submission, Subscribe, Told};

use crate::search::{Pages, Purpose};

/// The clock, sleeping, and randomness.
pub trait Host: Send + Sync {
    /// The monotonic clock.
    fn now(&self) -> Moment;
    /// Waits for `time`.
    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()>;
    /// The same, between the rounds of a loop that polls. It may end early, together with others.
    fn tick(&self, interval: Duration) -> BoxFuture<'static, ()> {
        self.sleep(interval)
    }
    /// A random number that nobody can guess.
    fn dice(&self) -> u128;
    /// Whether viewers ask so much that their hits would have to wait for other work.
    fn is_busy(&self) -> bool {
        false
    }
    /// `task`, such that it holds up no other task however long it computes.
    fn offload(&self, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        task
    }
}

/// The role of this node in the Raft group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// Whether it votes.
    pub votes: bool,
    /// Whether it leads.
    pub leads: bool,
    /// The leader, as far as it knows.
    pub leader: Option<Instance>,
    /// The term it is in.
    pub term: u64,
    /// Whether this process founded the mesh, so that nobody led before its first term.
    pub founded: bool,
}

/// Why a proposal is not in the log, or not known to be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Another node leads, or none.
    #[error("not the leader")]
    NotLeader,
    /// No majority answered in time: the command may or may not be in the log.
    #[error("no quorum: {0}")]
    NoQuorum(String),
    /// It can never be in the log.
    #[error("{0}")]
    Refused(String),
}

/// The Raft group, as seen from one node.
pub trait Group: Send + Sync {
    /// The role of this node.
    fn role(&self) -> Role;
    /// Puts an entry into the log. Once it is applied here, returns its position and the encoded
    /// outcomes.
    fn propose(
        &self,
        entry: Bytes,
        patience: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>>;
    /// Asks a quorum whether this node still leads, in a round that begins with this call. Returns
    /// the last position that was committed before, once it is applied here. Never answers from a
    /// lease, nor before an entry of the present term is committed (R6).
    fn confirm(&self, patience: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>>;
}

/// A connection to a peer that failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Disconnected(pub String);

/// Frames to and from one peer.
pub struct Channel {
    /// To the peer; sending waits while the peer is slow.
    pub outgoing: Pin<Box<dyn Sink<Bytes, Error = Disconnected> + Send>>,
    /// From the peer; ends when the peer is done.
    pub incoming: BoxStream<'static, Result<Bytes, Disconnected>>,
}

/// The other nodes.
pub trait Peers: Send + Sync {
    /// Sends a command.
    fn submit(
        &self,
        to: &NodeName,
        submission: Submission,
    ) -> BoxFuture<'static, Result<Fate, Disconnected>>;
    /// Asks a small question.
    fn ask(
        &self,
        to: &NodeName,
        ask: Ask,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Told, Disconnected>>;
    /// Opens a stream on which the parent sends its log.
    fn follow(
        &self,
        to: &NodeName,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>>;
    /// Opens such a stream to a regional or shield that this node is connected to, whether its
    /// roster lists that one or not. Each `turn` takes the next of them.
    fn follow_connected(
        &self,
        turn: usize,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>>;
}

/// A node of the roster, as gossip describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its name.
    pub name: NodeName,
    /// The identity of its data directory.
    pub instance: Instance,
    /// Its region.
    pub region: Region,
    /// The tiers that it serves.
    pub tiers: Tiers,
    /// Whether it seems alive.
    pub alive: bool,
    /// Whether it says that it votes.
    pub votes: bool,
    /// The term in which it says that it leads, if it does.
    pub leads: Option<u64>,
    /// The newest protocol that it says it speaks.
    pub protocol: Option<u16>,
}

/// The members of the mesh, and which of them seem alive.
pub trait Members: Send + Sync {
    /// All nodes in the roster, including this one, by name.
    fn peers(&self) -> Vec<Peer>;
}

/// The cache of this node, as far as purges need it.
pub trait Cache: Send + Sync {
    /// Cuts off unfinished responses that an applied purge covers, and returns how many.
    fn stop_old(&self) -> u64;
    /// Goes through the whole cache for the copies that a purge covers.
    fn search(&self, purge: &Invalidation, purpose: Purpose) -> Pages;
    /// Checks whether another node was right to serve this sample.
    fn judge(&self, sample: &Sample) -> Finding;
}

/// The part of the log that a node outside the Raft group stores on disk, to continue from there
/// after a restart. A crash may lose what was stored since the last sync.
pub trait Shelf: Send + Sync {
    /// The last position stored.
    fn last(&self) -> LogPosition;
    /// The number of entries stored since the last snapshot.
    fn entries(&self) -> u64;
    /// Whether a snapshot should be stored in place of further entries, however few there are.
    fn needs_snapshot(&self) -> bool {
        false
    }
    /// Stores the entries that follow [`Shelf::last`].
    fn append(&self, first: LogPosition, entries: &[Bytes]);
    /// Stores a snapshot in place of everything before it.
    fn replace(&self, position: LogPosition, snapshot: Bytes);
    /// Waits until no later process can serve with a state from before `position` (R32).
    fn sync(&self, position: LogPosition) -> BoxFuture<'_, ()>;
    /// The last position given to [`Shelf::raise_floor`] by any process, if that is known.
    fn floor(&self) -> Option<LogPosition> {
        None
    }
    /// Records that this node has applied `position`, durably on return (R23).
    fn raise_floor(&self, _position: LogPosition) {}
}
