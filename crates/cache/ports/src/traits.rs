//! The ports: everything that this crate needs from outside, as traits that a simulator can
//! implement.
//!
//! Time, tasks, storage, peers, origins, gossip and the log are only reached through them.

mod authenticator;
mod function;
mod images;
mod origins;
mod store;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use arc_swap::Guard;
use bytes::Bytes;
use caching::Coding;
use control::{State, Tentative};
use flow::Change;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use http::StatusCode;
use model::{
    Attributes, CacheKey, Country, DistributionName, FieldLevelEncryption, Guessed, Invalidation,
    Level, LogPosition, Moment, Need, NodeName, SiteKey, Tags,
};
use placement::{Seat, View};
use policy::access::Claim;
use wire::exchange::{Answer, Question, Sample};
use wire::limits::{Grant, LimitMessage};
use wire::query::{Query, Request};
use wire::{codec, transfer};

use crate::account::Account;
use crate::body::BodyStream;

pub use authenticator::{Authenticator, JwtKey};
pub use function::{FunctionCall, FunctionFault, Functions};
pub use images::{ImageClient, ImageJob, ImageProcessor};
pub use origins::{Interim, OriginAnswer, OriginError, OriginRequest, Origins};
pub use store::{Demand, Mirrored, Outline, Ownership, Page, Store};

/// The clock, randomness and tasks of the process.
pub trait Host: Send + Sync {
    /// The monotonic clock.
    fn now(&self) -> Moment;
    /// Waits for `time`.
    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()>;
    /// The same, between the rounds of a loop that polls. Tests that skip short waits keep this one.
    fn tick(&self, interval: Duration) -> BoxFuture<'static, ()> {
        self.sleep(interval)
    }
    /// A random number.
    fn dice(&self) -> u128;
    /// The wall clock.
    fn wall(&self) -> SystemTime;
    /// The same for `Date` and ages: corrected, if most other nodes have another time.
    fn corrected_wall(&self) -> SystemTime {
        self.wall()
    }
    /// Runs `task` to its end, even if nobody waits for it.
    fn spawn(&self, task: BoxFuture<'static, ()>);
    /// Whether this thread is busy with hits, which a new task lets go first.
    fn is_serving_hits(&self) -> bool {
        false
    }
    /// Runs `job`, which only computes and for which no viewer waits, within a budget of CPU time.
    fn compute(&self, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

/// Compresses one body, piece by piece.
pub trait Encoder: Send {
    /// Takes a piece, and returns the output that is ready.
    fn push(&mut self, piece: &[u8]) -> io::Result<Bytes>;
    /// Returns all output so far, at the cost of a slightly larger result.
    fn flush(&mut self) -> io::Result<Bytes>;
    /// Returns the rest of the output.
    fn finish(self: Box<Self>) -> io::Result<Bytes>;
}

/// Makes encoders.
pub trait Encoders: Send + Sync {
    /// An encoder for one body that will be cached.
    fn begin(&self, coding: Coding) -> io::Result<Box<dyn Encoder>>;
    /// A faster one, for a body that only one viewer gets.
    fn begin_fast(&self, coding: Coding) -> io::Result<Box<dyn Encoder>> {
        self.begin(coding)
    }
    /// Decodes a whole `body`; an error if that gives more than `bytes_max`.
    fn decode(&self, _coding: Coding, _body: &[u8], _bytes_max: usize) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// One Zstandard frame with `content`, for a decoder that has the raw `dictionary`.
    fn delta(&self, _dictionary: &[u8], _content: &[u8]) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// A peer's answer: the head, then the body as a stream.
pub struct PeerAnswer {
    /// The first frame.
    pub answer: Answer,
    /// The body that follows it.
    pub body: BodyStream,
}

/// Why a peer did not answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// There is no connection: consider the peer dead, and ask the next.
    #[error("the peer cannot be reached: {0}")]
    Unreachable(String),
    /// The connection works, but the exchange failed: ask the next peer.
    #[error("the exchange with the peer failed: {0}")]
    Broken(String),
}

/// The frames of a relayed response, each with the time from its first byte to its last. Only after
/// [`PeerError::Unreachable`] is it certain that the peer has not read the request.
pub type RelayFrames = BoxStream<'static, Result<(Bytes, Duration), PeerError>>;

/// The other nodes.
pub trait Peers: Send + Sync {
    /// Sends a question to `to`, whose head must arrive within `patience`. Interim responses before
    /// it go to `interim`.
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        patience: Duration,
        interim: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>>;
    /// Sends `request` to the cache of `to`. The caller limits the time.
    fn transfer(
        &self,
        _to: &NodeName,
        _request: transfer::Request,
    ) -> BoxFuture<'static, Option<(transfer::Response, BodyStream)>> {
        Box::pin(std::future::ready(None))
    }
    /// The RTT to `to`, if it has been measured.
    fn rtt(&self, _to: &NodeName) -> Option<Duration> {
        None
    }
    /// Sends `message` to `to`, which passes it to [`crate::receive_limits`]. `None` if no answer
    /// arrives within a second.
    fn send_limits(
        &self,
        _to: &NodeName,
        _message: LimitMessage,
    ) -> BoxFuture<'static, Option<Option<Grant>>> {
        Box::pin(std::future::ready(None))
    }
    /// Sends a query to `to`, which may be this node. `None` if there is no response in time.
    fn call(&self, _to: &NodeName, _request: Request) -> BoxFuture<'static, Option<Bytes>> {
        Box::pin(std::future::ready(None))
    }
    /// Whether the connection for relayed requests to `to` is open, and packets arrive on it.
    /// Otherwise this begins to open it.
    fn is_relay_open(&self, _to: &NodeName) -> bool {
        false
    }
    /// Sends an encoded `RelayRequest` to `to`, once that connection is open.
    fn relay(&self, to: &NodeName, _request: Bytes) -> RelayFrames {
        Box::pin(futures_util::stream::iter([Err(PeerError::Unreachable(to.to_string()))]))
    }
}

impl dyn Peers + '_ {
    /// The response of `to` to a `query`, if there is one in time.
    pub fn query<Q: Query>(
        &self,
        to: &NodeName,
        query: &Q,
    ) -> BoxFuture<'static, Option<Q::Response>> {
        let response = self.call(to, Request::of(query));
        Box::pin(async move { response.await.and_then(|it| codec::decode(&it, it.len()).ok()) })
    }
}

/// The certificates with which a node serves viewers.
pub trait ViewerCertificates: Send + Sync {
    /// Whether one of them is for `host`.
    fn cover(&self, host: &str) -> bool;
}

/// A table of the countries of addresses.
pub trait Countries: Send + Sync {
    /// The country of `viewer`, if the table knows it.
    fn of(&self, viewer: IpAddr) -> Option<Country>;
    /// Whether there is a table at all.
    fn are_known(&self) -> bool {
        true
    }
}

/// An empty table, for nodes without one.
pub struct NoCountries;

impl Countries for NoCountries {
    fn of(&self, _: IpAddr) -> Option<Country> {
        None
    }

    fn are_known(&self) -> bool {
        false
    }
}

/// What is done with the public keys of sites.
pub trait SiteKeys: Send + Sync {
    /// Whether the owner of `key` has signed what `claim` says.
    fn has_signed(&self, key: &SiteKey, claim: &Claim) -> bool;
    /// Encrypts a field for the owner of `key`; `None` if that fails.
    fn encrypt(
        &self,
        encryption: &FieldLevelEncryption,
        key: &SiteKey,
        text: &[u8],
    ) -> Option<Vec<u8>>;
}

/// The nodes of the mesh, and which of them seem alive, in one consistent version.
pub struct Mesh {
    /// The members and their rings.
    pub view: Arc<View>,
    /// By seat: whether the node seems alive, by gossip and this node's own connections.
    pub alive: Box<[bool]>,
    /// By seat: what the node says that it lacks.
    pub lacks: Box<[Vec<Need>]>,
}

impl Mesh {
    /// A mesh in which no node lacks anything.
    pub fn new(view: Arc<View>, alive: Box<[bool]>) -> Mesh {
        Mesh { view, alive, lacks: Box::default() }
    }

    /// Whether the node in `seat` lacks `need`.
    pub fn lacks(&self, seat: Seat, need: Need) -> bool {
        self.lacks.get(seat.index()).is_some_and(|all| all.contains(&need))
    }

    /// Whether the edge `name` has those of a site's `needs` that apply to it.
    pub fn can_serve(&self, name: &NodeName, needs: &[Need]) -> bool {
        !needs.iter().any(|need| {
            let applies = |seat: &Seat| need.applies_to(self.view.member(*seat).tiers);
            self.view.seat_of(name).filter(applies).is_some_and(|seat| self.lacks(seat, *need))
        })
    }

    /// Whether the node in `seat` seems alive.
    pub fn is_alive(&self, seat: Seat) -> bool {
        self.alive.get(seat.index()).copied().unwrap_or(false)
    }

    /// Whether `name` is a member that seems alive.
    pub fn lives(&self, name: &NodeName) -> bool {
        self.view.seat_of(name).is_some_and(|seat| self.is_alive(seat))
    }
}

/// The nodes of the mesh.
pub trait Members: Send + Sync {
    /// The current view.
    fn mesh(&self) -> Guard<Arc<Mesh>>;
    /// The protocol of the oldest live node, if any is known.
    fn oldest_protocol(&self) -> Option<u16> {
        None
    }
    /// The same among all members, also those that are down.
    fn oldest_member_protocol(&self) -> Option<u16> {
        self.oldest_protocol()
    }
    /// Notes that a connection to `node` failed: it counts as dead until it is heard of again.
    fn doubt(&self, node: &NodeName);
}

/// What this node knows of the log, and how fresh that is. The gate decides by nothing else (R5).
pub struct Knowledge {
    /// Until when copies may be served by this state (R9); `None` on a node that never had a lease,
    /// or that the log does not list as running (R25). It is read before the state, so the state
    /// contains at least what the lease vouches for.
    pub valid_until: Option<Moment>,
    /// The replicated state.
    pub state: Guard<Arc<State>>,
    /// Purges that are not in the log yet (R24).
    pub tentative: Guard<Arc<Tentative>>,
}

impl Knowledge {
    /// The tentative purges, unless the lease shows that the state has long had them.
    pub fn unsettled(&self) -> Option<&Tentative> {
        let token_at = self.valid_until.and_then(|until| until.before(self.state.lease()));
        let is_settled = token_at.is_some_and(|moment| self.tentative.is_settled_at(moment));
        (!is_settled).then_some(&self.tentative)
    }
}

/// The place in the log of a purge that a viewer's request caused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Noted {
    /// The position.
    pub position: LogPosition,
    /// Whether its command contains nothing else about the distribution.
    pub is_alone: bool,
}

/// Who has sent a purge to the port for viewers, for the audit trail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Purger {
    /// The sender.
    pub viewer: Option<model::Viewer>,
    /// When the request arrived.
    pub date: SystemTime,
}

/// The result of a purge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Purged {
    /// It is in the log, and has reached this level.
    Reached {
        /// The command's id, in hex.
        id: String,
        /// The level that it reached.
        level: Level,
    },
    /// It can never enter the log, for this reason.
    Refused(String),
    /// It is not known whether it is in the log: send it again.
    Unknown(String),
}

/// The replicated state, as this node knows it.
pub trait Ledger: Send + Sync {
    /// The current state, and how fresh it is.
    fn knowledge(&self) -> Knowledge;
    /// The current state.
    fn state(&self) -> Guard<Arc<State>>;
    /// Waits until `position` is applied on this node, for up to `patience`. Returns whether it is.
    fn reach(&self, position: LogPosition, patience: Duration) -> BoxFuture<'static, bool>;
    /// Waits until everything that was committed before this call is applied on this node, as
    /// confirmed by a quorum, for up to `patience`. Returns whether it is (R22).
    fn confirm(&self, patience: Duration) -> BoxFuture<'static, bool>;
    /// Puts a purge into the log, and waits until it has reached `level`.
    fn purge(
        &self,
        purge: Invalidation,
        sender: Purger,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Purged>;
    /// Queues the purge that a viewer's request caused, with the `guessed` copies. It is pending
    /// from this call until it is applied on this node, whether or not the result is awaited (R26).
    /// That is its place in the log, or `None` if this is not known within `patience`.
    fn change(
        &self,
        purge: Invalidation,
        guessed: &[Guessed],
        patience: Duration,
    ) -> BoxFuture<'static, Option<Noted>>;
    /// Whether any such purge is pending. Every hit asks.
    fn has_pending_changes(&self) -> bool;
    /// If pending purges cover a response for `url` with `tags`, or with any tags if they are not
    /// known: a wait of up to `timeout`, which returns whether they are applied.
    fn pending_change(
        &self,
        url: &Attributes,
        tags: Option<&Tags>,
        timeout: Duration,
    ) -> Option<BoxFuture<'static, bool>>;
    /// Whether `state` has every purge that this node has acknowledged, so that copies may be served
    /// by it under `when_fenced = "stale-if-error"` (R23).
    fn may_serve_unproven(&self, _state: &State) -> bool {
        false
    }
    /// The log position applied on this node at `moment`; the start of the log if that is no longer
    /// known (R13).
    fn applied_at(&self, moment: Moment) -> LogPosition;
}

/// One request to an origin that is no check, and its outcome.
pub struct OriginReport<'a> {
    /// The distribution that names the origin.
    pub distribution: &'a DistributionName,
    /// The id of the origin.
    pub origin: &'a str,
    /// The status of the response, if there is one.
    pub status: Option<StatusCode>,
}

/// A change in the judgement of an origin.
pub struct OutageChange<'a> {
    /// The site that names the origin.
    pub site: &'a DistributionName,
    /// The id of the origin.
    pub origin: &'a str,
    /// `None` if only the cause has changed.
    pub change: Option<flow::health::Change>,
    /// Why requests fail.
    pub cause: String,
}

/// What the health check of an origin says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CheckOutcome {
    /// It passes.
    #[default]
    Up,
    /// It passes only as a redirect to this URL with HTTPS.
    Redirected(String),
    /// It has failed once, for this cause.
    Failed(String),
    /// It keeps failing, for this cause.
    Down(String),
}

/// Records every request, once the last byte of its response was sent, or the response has failed.
pub trait Journal: Send + Sync {
    /// Records the account of one request.
    fn record(&self, account: Box<Account>);
    /// Records how an origin answered one request.
    fn origin_answered(&self, _report: &OriginReport<'_>) {}
    /// Records that an origin fails, or works again.
    fn outage_changed(&self, _change: &OutageChange<'_>) {}
    /// Records the bytes of a body from an origin.
    fn origin_sent(&self, _site: &DistributionName, _bytes: u64) {}
    /// A new request id, if this journal can find requests by it.
    fn new_request_id(&self) -> Option<http::HeaderValue> {
        None
    }
    /// Records that this node has stopped asking the origin at `address`, or asks it again.
    fn origin_changed(&self, _address: &str, _change: Change) {}
    /// Records that the health check of an origin, by its id, has another outcome than before.
    fn check_changed(&self, _site: &DistributionName, _origin: &str, _outcome: &CheckOutcome) {}
    /// Records that a redirect to `server` reaches viewers, although the site follows others.
    fn redirect_not_followed(&self, _site: &DistributionName, _server: &str, _cause: &str) {}
    /// Whether the next request of a viewer should be traced.
    fn wants_trace(&self) -> bool {
        false
    }
    /// Whether requests for URLs with the hash `stem` are remembered, for advice on settings: all of
    /// them, or one in so many for a `key` that is requested often just `now`.
    fn wants_clue(&self, _stem: u64, _key: &CacheKey, _now: Moment) -> Option<u32> {
        None
    }
    /// Whether the next hit should be checked by another node.
    fn wants_sample(&self) -> bool;
    /// Sends a hit to the node that is to check it.
    fn sample(&self, judge: NodeName, sample: Sample);
}
