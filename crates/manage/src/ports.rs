//! The backend: the port through which the API reads the node's state and submits commands.
//!
//! It knows nothing of HTTP.

use std::sync::Arc;
use std::time::Duration;

use control::{Command, CommandId, State};
use follow::{Found, Progressed, Purpose, Receipt, SubmitError};
use futures_util::future::BoxFuture;
use http::HeaderMap;
use model::{CertificateName, Invalidation, Level, LogPosition, NodeName};
use wire::traffic::Wanted;

use manage::view::{
    AdviceReport, AuthorityRequest, CachedEntries, Caches, CertificateRequest, CertificateStatus,
    Erased, FunctionTrial, FunctionTried, Functions, Handling, Invite, InviteRequest, Origins,
    Process, Reloaded, Requests, Route, RouteQuery, Status, Traced, Traffic, TrafficQuery,
    Verified, WarmRequest, Warmed,
};

/// What the API needs from the node.
pub trait Backend: Send + Sync {
    /// Puts a command into the log, and waits until it has reached `level`, or `patience` is over.
    /// Without an id, the backend creates a random one.
    fn submit(
        &self,
        id: Option<CommandId>,
        command: Command,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>>;

    /// Asks the leader how far the command at `position` has come. Waits until it has reached
    /// `level`, or `patience` is over. Returns `None` if no leader could be asked.
    fn reach(
        &self,
        position: LogPosition,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Option<Progressed>>;

    /// Searches the caches of all live nodes, including this one, for what `purge` covers. `None`
    /// for nodes that did not answer.
    fn search(
        &self,
        purge: Invalidation,
        purpose: Purpose,
    ) -> BoxFuture<'static, Vec<(NodeName, Option<Found>)>>;

    /// When this node applied `position`, in time since 1970; `None` if it does not remember.
    fn applied_at(&self, position: LogPosition) -> Option<Duration>;

    /// The time before which all certificates of `name` were issued that this node knows of, in
    /// seconds since 1970.
    fn issued_before(&self, name: &NodeName) -> u64;

    /// Invites a new node: puts the invitation into the log, and makes its token. The same request
    /// with the same idempotency key gets the same one.
    fn invite(
        &self,
        wanted: InviteRequest,
        key: Option<String>,
    ) -> BoxFuture<'static, Result<Invite, SubmitError>>;

    /// Puts a certificate into the log, with its private key sealed, under `name`. Waits like
    /// [`Backend::submit`].
    fn import(
        &self,
        id: Option<CommandId>,
        name: CertificateName,
        given: CertificateRequest,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>>;

    /// Has certificates ordered from an authority, with its key sealed. Waits like
    /// [`Backend::submit`].
    fn order_from(
        &self,
        id: Option<CommandId>,
        given: AuthorityRequest,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>>;

    /// The certificates of the mesh, by name, and the nodes that lack them.
    fn certificates(&self) -> Vec<CertificateStatus>;

    /// What all nodes together have seen of origins.
    fn origins(&self) -> BoxFuture<'static, Origins>;

    /// Fills the caches of a region with the content of one URL. The error is a mistake in the
    /// request.
    fn warm(&self, request: WarmRequest) -> BoxFuture<'static, Result<Warmed, String>>;

    /// The caches of all nodes.
    fn caches(&self) -> BoxFuture<'static, Caches>;

    /// What the caches of all nodes have of a URL, or of all URLs that begin with `url`. The error
    /// is a mistake in it.
    fn cached(
        &self,
        url: String,
        is_prefix: bool,
    ) -> BoxFuture<'static, Result<CachedEntries, String>>;

    /// Overwrites what the disks of all nodes have of a URL. The error is a mistake in it.
    fn erase(&self, url: String) -> BoxFuture<'static, Result<Erased, String>>;

    /// Reads one part of a disk of this node. The error says why that is impossible.
    fn verify(&self, disk: u64, part: u64) -> BoxFuture<'static, Result<Verified, String>>;

    /// What viewers ask for, on all nodes.
    fn traffic(&self, query: TrafficQuery) -> BoxFuture<'static, Traffic>;

    /// Requests of viewers on all nodes that have ended since the last question for `watch`.
    fn ended(&self, watch: u64, wanted: Wanted) -> BoxFuture<'static, Requests>;

    /// Requests a URL at this node, and follows the request through all tiers. The error says why
    /// that is impossible.
    fn trace(&self, url: String) -> BoxFuture<'static, Result<Traced, String>>;

    /// Where a viewer is sent. The error is a mistake in the query.
    fn route(&self, query: RouteQuery) -> BoxFuture<'static, Result<Route, String>>;

    /// What would let the caches answer more requests.
    fn advice(&self) -> BoxFuture<'static, AdviceReport>;

    /// How requests for a URL with these header fields are handled. The error is a mistake in the
    /// URL.
    fn handling(
        &self,
        url: String,
        fields: HeaderMap,
    ) -> BoxFuture<'static, Result<Handling, String>>;

    /// All functions, and what became of their calls on all nodes.
    fn functions(&self) -> BoxFuture<'static, Functions>;

    /// Why every call of a function with this `code` would fail, if that is so.
    fn function_error(&self, code: String, has_store: bool) -> BoxFuture<'static, Option<String>>;

    /// Calls a function once on this node.
    fn try_function(&self, trial: FunctionTrial) -> BoxFuture<'static, FunctionTried>;

    /// This node's process.
    fn process(&self) -> Process;

    /// Reads this node's settings again. After an error, nothing has changed.
    fn reload(&self) -> BoxFuture<'static, Result<Reloaded, String>>;

    /// Begins a restart of this node. After an error, it goes on as before.
    fn restart(&self) -> BoxFuture<'static, Result<(), String>>;

    /// The date, in time since 1970.
    fn date(&self) -> Duration;

    /// The mesh as this node sees it.
    fn status(&self) -> Status;

    /// The replicated state, as this node has applied it.
    fn state(&self) -> Arc<State>;

    /// Whether viewers should be sent to this node.
    fn readiness(&self) -> Readiness;

    /// Its metrics as OpenMetrics text, as [`crate::Metrics::encode`] writes it.
    fn metrics(&self) -> String;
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
