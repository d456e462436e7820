//! What the management layer needs from the node that it runs on.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::{Command, CommandId, State};
use follow::nodes::Nodes;
use follow::{Credentials, Denials, Host, Members, Peer, Progressed, Receipt, SubmitError};
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use model::evidence::Evidence;
use model::purging::Digest;
use model::token::SigningSecret;
use model::{Certificate, Level, LogPosition, Member, NodeName, Origin, Path, Sealed, SecretName};
use parking_lot::{Mutex, MutexGuard};
use wire::caches::Urls;
use wire::enrol::{Short, SigningKey};
use wire::gossip::Facts;
use wire::incidents::ProblemIds;

use crate::error::Error;
use crate::view::{self, CertificateRequest, FunctionTrial, FunctionTried, Reloaded, Verified};

/// The ports of a [`Manager`](crate::Manager).
pub struct Ports {
    /// This node's roster entry.
    pub me: Member,
    /// Sleeping and randomness.
    pub host: Arc<dyn Host>,
    /// The roster, with liveness.
    pub members: Arc<dyn Members>,
    /// Queries to all nodes.
    pub nodes: Arc<dyn Nodes>,
    /// The replicated log.
    pub log: Arc<dyn Log>,
    /// Cryptography.
    pub keys: Arc<dyn Keys>,
    /// This node's process.
    pub process: Arc<dyn Process>,
    /// What the layer has seen since the start.
    pub observed: Mutex<Observed>,
}

/// What the layer has seen since the start.
#[derive(Default)]
pub struct Observed {
    /// The accepted tokens that have an expiry.
    pub(crate) used_tokens: BTreeSet<String>,
    /// The notifications that cannot be delivered, as sentences by the ids of these problems.
    pub(crate) failed_deliveries: BTreeMap<String, String>,
    /// The mesh's problems for metrics, and when these were last asked for, in seconds since 1970.
    pub(crate) problems: ProblemIds,
    pub(crate) problems_wanted_at: Option<u64>,
    /// The sites that had errors at any node in the last diagnosis.
    pub(crate) sites_with_errors: Vec<model::DistributionName>,
}

impl Ports {
    pub(crate) fn observed(&self) -> MutexGuard<'_, Observed> {
        self.observed.lock()
    }
}

/// The replicated log, as this node follows it.
pub trait Log: Send + Sync {
    /// The state that this node has applied.
    fn state(&self) -> Arc<State>;
    /// The same, if this node holds a lease.
    fn leased_state(&self) -> Option<Arc<State>>;
    /// What this node has refused for lack of rights.
    fn denials(&self) -> &Denials;
    /// The highest position that this node has heard of.
    fn head(&self) -> LogPosition;
    /// [`follow::submit_as`], under a new id if none is given.
    fn submit(
        &self,
        id: Option<CommandId>,
        caller: Credentials,
        command: Command,
        level: Level,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Receipt, SubmitError>>;
    /// [`follow::reach`].
    fn reach(
        &self,
        position: LogPosition,
        level: Level,
        timeout: Duration,
    ) -> BoxFuture<'_, Option<Progressed>>;
    /// When this node applied `position`, in time since 1970, if it remembers.
    fn applied_at(&self, position: LogPosition) -> Option<Duration>;
}

/// Certificates and secrets.
pub trait Keys: Send + Sync {
    /// When the newest known certificate of `node` was issued, in seconds since 1970.
    fn last_issued(&self, node: &NodeName) -> Option<u64>;
    /// The CA's fingerprint and the addresses for a join token; `None` if no node can issue
    /// certificates.
    fn enrolment(&self) -> BoxFuture<'_, Option<(Short, Vec<SocketAddr>)>>;
    /// The same for the token of a tunnel, which needs no certificate.
    fn entry_points(&self) -> (Short, Vec<SocketAddr>);
    /// The mesh's CA with its key, if this node holds it.
    fn authority(&self) -> Option<SigningKey>;
    /// The secret of the token with this digest, if this node votes and has been given it.
    fn access_secret(&self, _token: Digest) -> Option<SigningSecret> {
        None
    }
    /// The key of a bucket, if this node has it.
    fn bucket_key(&self, digest: Digest) -> Option<String>;
    /// Checks a chain against its private key, and returns that in DER.
    fn read_certificate(&self, pem: &CertificateRequest) -> Result<(Certificate, Vec<u8>), Error>;
    /// Decodes the key of an ACME external account binding.
    fn read_eab_key(&self, text: &str) -> Result<Vec<u8>, Error>;
    /// Hashes a password for `basic_auth`, with a new salt.
    fn hash_password(&self, password: &str) -> Result<String, Error>;
    /// Encrypts a secret so that only edges can read it.
    fn seal(&self, name: &SecretName, secret: &[u8]) -> Result<Sealed, Error>;
}

/// What only this node's process knows or can do.
pub trait Process: Send + Sync {
    /// Time since 1970.
    fn date(&self) -> Duration;
    /// What each node says in gossip, and whether it is alive. This node's facts are current.
    fn facts(&self) -> BTreeMap<NodeName, (Facts, bool)>;
    /// The members that share no protocol with this node, each with the remedy.
    fn incompatible_nodes(&self) -> BTreeMap<NodeName, String> {
        BTreeMap::new()
    }
    /// Whether viewers should be sent here.
    fn readiness(&self) -> Readiness;
    /// The metrics as OpenMetrics text.
    fn metrics(&self) -> String;
    /// Version, pid and start time.
    fn describe(&self) -> view::Process;
    /// What a machine that this node invites should have too.
    fn setup(&self) -> NodeSetup;
    /// Reads the settings again. After an error, nothing has changed.
    fn reload(&self) -> BoxFuture<'_, Result<Reloaded, Error>>;
    /// Begins a restart. After an error, the node goes on as before.
    fn restart(&self) -> BoxFuture<'_, Result<(), Error>>;
    /// Stores a database of countries for other nodes to fetch, unless it is damaged.
    fn keep_countries(&self, content: Upload) -> BoxFuture<'_, Result<Digest, Error>>;
    /// Checks one part of a cache disk.
    fn verify_disk(&self, disk: u64, part: u64) -> BoxFuture<'_, Result<Verified, Error>>;
    /// The URL under which caches store the response for `path`.
    fn stored_as(&self, host: &model::Host, path: Path) -> Urls;
    /// The shields that ask `origin`: `all`, `off`, or a region.
    fn shields_before(&self, origin: &Origin) -> String;
    /// The addresses that the DNS has for `host`.
    fn look_up<'a>(&'a self, host: &'a model::Host) -> BoxFuture<'a, Vec<IpAddr>>;
    /// The status with which `origin` answers a request for `/` on `host`, or why it does not.
    fn probe_origin<'a>(
        &'a self,
        origin: &'a Origin,
        host: model::Authority,
    ) -> BoxFuture<'a, Result<u16, String>>;
    /// Why every call of a function with this `code` would fail, if that is so.
    fn function_error(&self, code: String, has_store: bool) -> BoxFuture<'_, Option<String>>;
    /// Calls a function once.
    fn try_function(&self, trial: FunctionTrial) -> BoxFuture<'_, FunctionTried>;
    /// [`advice::advise`], off the threads that serve viewers.
    fn advise(&self, evidence: Vec<Evidence>) -> BoxFuture<'_, advice::Report>;
}

/// A file on its way to a node.
pub type Upload = BoxStream<'static, io::Result<Bytes>>;

/// A node's ports for viewers, and its disk cache.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeSetup {
    /// Where it listens for HTTP.
    pub http: Option<SocketAddr>,
    /// Where it listens for HTTPS.
    pub https: Option<SocketAddr>,
    /// The size of the cache on its largest disk; 0 without any.
    pub disk_bytes: u64,
}

/// Whether viewers should be sent to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// They should.
    Ready,
    /// They should, although something needs an operator.
    Impaired(String),
    /// Not yet, or no longer, with the reason.
    Waiting(String),
}

/// The live node that says it leads in the highest term.
pub fn leader(peers: &[Peer]) -> Option<NodeName> {
    let leading = peers.iter().filter(|peer| peer.alive && peer.leads.is_some());
    leading.max_by_key(|peer| peer.leads).map(|peer| peer.name.clone())
}

/// The live nodes that say they vote, and whose certificates allow that.
pub(crate) fn voters(peers: Vec<Peer>) -> impl Iterator<Item = Peer> {
    peers.into_iter().filter(|peer| peer.alive && peer.votes && peer.tiers.may_vote())
}
