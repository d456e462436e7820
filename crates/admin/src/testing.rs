//! A backend with a real log in memory, for tests.
//!
//! It applies commands by `control::State`, so tests get the log's real refusals.

mod caller;
mod mesh;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use control::acme::Change;
use control::{Command, CommandId, Envelope, Fingerprint, State, Times};
use follow::{Found, Progressed, Purpose, Receipt, SubmitError};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use http::HeaderMap;
use model::{CertificateName, Invalidation, Level, LogPosition, NodeName, Secret, Tiers};
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;
use wire::traffic::Wanted;

use crate::backend::{Backend, Readiness};
use crate::door::Protection;
use manage::view::{
    AdviceReport, AuthorityRequest, Cache, CachedEntries, Caches, Canary, CertificateRequest,
    CertificateStatus, Erased, FunctionTrial, FunctionTried, Functions, Handling, Invite,
    InviteRequest, LogStatus, Origins, Requests, Route, RouteQuery, Status, Traced, Traffic,
    TrafficQuery, Verified, WarmRequest, Warmed,
};

pub(crate) use caller::{Answer, Caller};
pub(crate) use mesh::distribution;
use mesh::{member, name, node_status, progressed};

/// TLS with a certificate for `localhost`, which others than this machine need.
pub(crate) fn protection() -> (Protection, CertificateDer<'static>) {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key);
    let tls = TlsAcceptor::from(Arc::new(config.unwrap()));
    (Protection { tls, is_optional: false }, made.cert.into())
}

/// Before this time, the backend knows all certificates, whatever their names.
pub(crate) const ISSUED_BEFORE: u64 = 1_797_498_000;

/// A command that the backend received.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Taken {
    pub(crate) id: Option<CommandId>,
    pub(crate) command: Command,
    pub(crate) level: Level,
    pub(crate) patience: Duration,
}

pub(crate) struct FakeBackend {
    pub(crate) state: Mutex<State>,
    pub(crate) taken: Mutex<Vec<Taken>>,
    /// An error to return instead of the log's answer.
    pub(crate) fails_with: Mutex<Option<SubmitError>>,
    pub(crate) readiness: Mutex<Readiness>,
    /// Whether commands are never answered.
    pub(crate) hangs: Mutex<bool>,
    /// The level in all receipts, whatever was waited for.
    pub(crate) reaches: Mutex<Level>,
    /// The questions to the leader.
    pub(crate) asked: Mutex<Vec<(LogPosition, Level, Duration)>>,
    /// Whether no leader can be asked.
    pub(crate) is_alone: Mutex<bool>,
    /// The purges that caches were searched for.
    pub(crate) searched: Mutex<Vec<(Invalidation, Purpose)>>,
}

impl FakeBackend {
    /// A mesh of `alpha`, which is alive, and `beta`, which is not, with the distributions `shop`
    /// and `blog`.
    pub(crate) fn new() -> Arc<FakeBackend> {
        let backend = FakeBackend {
            state: Mutex::default(),
            taken: Mutex::default(),
            fails_with: Mutex::default(),
            readiness: Mutex::new(Readiness::Ready),
            hangs: Mutex::default(),
            reaches: Mutex::new(Level::Fenced),
            asked: Mutex::default(),
            is_alone: Mutex::default(),
            searched: Mutex::default(),
        };
        let mesh = "reef".to_owned();
        let founder = member("alpha", 1);
        backend
            .apply(
                CommandId(1),
                Command::Form { mesh, founder, times: Times::default(), secret: Secret::default() },
            )
            .unwrap();
        let member = member("beta", 2);
        backend.apply(CommandId(2), Command::Join { member, replaces: None }).unwrap();
        for (at, name, alias) in [(3, "shop", "*.shop.example"), (4, "blog", "blog.example")] {
            let distribution = serde_json::from_value(distribution(name, alias)).unwrap();
            backend.apply(CommandId(at), Command::PutDistribution(distribution)).unwrap();
        }
        Arc::new(backend)
    }

    /// Applies a command, and returns its position.
    pub(crate) fn say(&self, command: Command) -> LogPosition {
        let id = CommandId(0xdead + self.state.lock().unwrap().applied().packed() as u128);
        self.apply(id, command).unwrap()
    }

    /// Deletes a distribution.
    pub(crate) fn remove(&self, distribution: &str) {
        self.say(Command::DeleteDistribution(distribution.parse().unwrap()));
    }

    /// The last command received.
    pub(crate) fn last(&self) -> Taken {
        self.taken.lock().unwrap().last().cloned().expect("a command was taken")
    }

    pub(crate) fn is_untouched(&self) -> bool {
        self.taken.lock().unwrap().is_empty()
    }

    fn apply(&self, id: CommandId, command: Command) -> Result<LogPosition, SubmitError> {
        let mut state = self.state.lock().unwrap();
        let next = LogPosition::new(0, state.applied().index() + 1);
        let entry = (Envelope { id, command }, Fingerprint::default());
        let outcome = state.apply(next, &[entry]).pop().expect("one command has one outcome");
        outcome.verdict.map(|()| outcome.position).map_err(SubmitError::Refused)
    }
}

impl Backend for FakeBackend {
    fn submit(
        &self,
        id: Option<CommandId>,
        command: Command,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>> {
        let taken = Taken { id, command: command.clone(), level, patience };
        let drawn = CommandId(0xfeed + self.taken.lock().unwrap().len() as u128);
        self.taken.lock().unwrap().push(taken);
        if let Some(error) = self.fails_with.lock().unwrap().clone() {
            return async { Err(error) }.boxed();
        }
        if *self.hangs.lock().unwrap() {
            return futures_util::future::pending().boxed();
        }
        let id = id.unwrap_or(drawn);
        let level = level.min(*self.reaches.lock().unwrap());
        let position = self.apply(id, command);
        let receipt =
            position.map(|position| Receipt { id, progressed: progressed(position, level) });
        async { receipt }.boxed()
    }

    fn reach(
        &self,
        position: LogPosition,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Option<Progressed>> {
        self.asked.lock().unwrap().push((position, level, patience));
        let reached = *self.reaches.lock().unwrap();
        let answer = (!*self.is_alone.lock().unwrap()).then(|| progressed(position, reached));
        async { answer }.boxed()
    }

    fn search(
        &self,
        purge: Invalidation,
        purpose: Purpose,
    ) -> BoxFuture<'static, Vec<(NodeName, Option<Found>)>> {
        self.searched.lock().unwrap().push((purge, purpose));
        let found = Some(Found { copies: 3, bytes: 4096, whole: true });
        async move { vec![(name("alpha"), found), (name("beta"), None)] }.boxed()
    }

    fn applied_at(&self, _: LogPosition) -> Option<Duration> {
        Some(Duration::from_secs(1_798_028_650))
    }

    fn issued_before(&self, _: &NodeName) -> u64 {
        ISSUED_BEFORE
    }

    fn import(
        &self,
        _: Option<CommandId>,
        _: CertificateName,
        _: CertificateRequest,
        _: Level,
        _: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>> {
        async { Err(SubmitError::Refused(control::Refusal::VaultChanged)) }.boxed()
    }

    fn order_from(
        &self,
        id: Option<CommandId>,
        given: AuthorityRequest,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>> {
        let change = Change::Use { authority: given.authority, eab_key: None };
        self.submit(id, Command::Acme(change), level, patience)
    }

    fn certificates(&self) -> Vec<CertificateStatus> {
        Vec::new()
    }

    fn origins(&self) -> BoxFuture<'static, Origins> {
        async { Origins { origins: Vec::new(), unlisted: 0, silent: vec!["beta".into()] } }.boxed()
    }

    fn warm(&self, request: WarmRequest) -> BoxFuture<'static, Result<Warmed, String>> {
        async move { Err(format!("{}: no distribution answers for this host", request.url)) }
            .boxed()
    }

    fn caches(&self) -> BoxFuture<'static, Caches> {
        async { Caches { nodes: vec![Cache::of("beta".into(), None)] } }.boxed()
    }

    fn cached(&self, url: String, _: bool) -> BoxFuture<'static, Result<CachedEntries, String>> {
        async move { Err(format!("{url}: expected a URL")) }.boxed()
    }

    fn erase(&self, url: String) -> BoxFuture<'static, Result<Erased, String>> {
        async move { Err(format!("{url}: expected a URL")) }.boxed()
    }

    fn verify(&self, _: u64, _: u64) -> BoxFuture<'static, Result<Verified, String>> {
        async { Ok(Verified { intact: 0, damaged: 0, next: None, parts: 0 }) }.boxed()
    }

    fn traffic(&self, query: TrafficQuery) -> BoxFuture<'static, Traffic> {
        let silent = vec![(name("beta"), "eu".parse().unwrap(), None)];
        async move {
            Traffic::of(silent, (&Default::default(), &Default::default()), query, Duration::ZERO)
        }
        .boxed()
    }

    fn ended(&self, _: u64, _: Wanted) -> BoxFuture<'static, Requests> {
        async { Requests::of(vec![(name("beta"), None)]) }.boxed()
    }

    fn trace(&self, url: String) -> BoxFuture<'static, Result<Traced, String>> {
        async move { Err(format!("{url}: expected a URL")) }.boxed()
    }

    fn route(&self, query: RouteQuery) -> BoxFuture<'static, Result<Route, String>> {
        async move { Err(format!("no distribution is called {}", query.distribution)) }.boxed()
    }

    fn invite(
        &self,
        wanted: InviteRequest,
        _: Option<String>,
    ) -> BoxFuture<'static, Result<Invite, SubmitError>> {
        let invite = Invite {
            token: "shoal1-…".into(),
            name: wanted.name.unwrap_or_else(|| name("node-1")),
            region: wanted.region.unwrap_or_else(|| "eu".parse().unwrap()),
            tiers: wanted.tiers.unwrap_or(Tiers::ALL),
            expires: 1_800_000_000,
            addresses: Vec::new(),
        };
        async { Ok(invite) }.boxed()
    }

    fn advice(&self) -> BoxFuture<'static, AdviceReport> {
        ready(AdviceReport::default()).boxed()
    }

    fn handling(&self, _: String, _: HeaderMap) -> BoxFuture<'static, Result<Handling, String>> {
        ready(Err("there are no sites here".to_owned())).boxed()
    }

    fn functions(&self) -> BoxFuture<'static, Functions> {
        ready(Functions { functions: Vec::new(), silent: Vec::new() }).boxed()
    }

    fn function_error(&self, _: String, _: bool) -> BoxFuture<'static, Option<String>> {
        ready(None).boxed()
    }

    fn try_function(&self, trial: FunctionTrial) -> BoxFuture<'static, FunctionTried> {
        let output = Some(trial.event);
        let (lines, error) = (Vec::new(), None);
        let (microseconds, compute_utilization, memory_bytes) = (20, 2, 1_000);
        ready(FunctionTried {
            output,
            error,
            lines,
            microseconds,
            compute_utilization,
            memory_bytes,
        })
        .boxed()
    }

    fn date(&self) -> Duration {
        Duration::from_secs(1_700_000_000)
    }

    fn status(&self) -> Status {
        let state = self.state.lock().unwrap();
        let position = state.applied().to_string();
        Status {
            mesh: state.mesh().map(str::to_owned),
            node: "alpha".into(),
            ready: true,
            leader: Some("alpha".into()),
            log: LogStatus {
                applied: position.clone(),
                head: position,
                epoch: 0,
                applied_index: state.applied().index(),
                head_index: state.applied().index(),
            },
            nodes: state.roster().map(node_status).collect(),
            distributions: state.distributions().count() as u64,
            lease_ms: 10_000,
            canary: Canary { samples: 12_345, violations: 0 },
            protocol: Some(3),
            dns_ttl_seconds: Some(20),
        }
    }

    fn state(&self) -> Arc<State> {
        Arc::new(self.state.lock().unwrap().clone())
    }

    fn process(&self) -> manage::view::Process {
        manage::view::Process::default()
    }

    fn reload(&self) -> BoxFuture<'static, Result<manage::view::Reloaded, String>> {
        Box::pin(async { Err("there are no settings".to_owned()) })
    }

    fn restart(&self) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Err("there is no program".to_owned()) })
    }

    fn readiness(&self) -> Readiness {
        self.readiness.lock().unwrap().clone()
    }

    fn metrics(&self) -> String {
        "# TYPE shoal_requests counter\n# EOF\n".to_owned()
    }
}
