//! The ports of the management layer, with a real log in memory, for tests.
//!
//! It applies commands by `control::State`, so tests get the log's real refusals.

mod caller;
mod mesh;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::{Command, CommandId, Envelope, Fingerprint, Refusal, State, Times};
use follow::nodes::Nodes;
use follow::{Credentials, Denials, Found, Peer, Progressed, Purpose, Receipt, SubmitError};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use manage::view::{self, CertificateRequest, FunctionTrial, FunctionTried, Reloaded, Verified};
use manage::{Error, Manager, Ports, Readiness};
use model::evidence::Evidence;
use model::{
    Certificate, CertificateOrigin, Host, Invalidation, Level, LogPosition, Moment, NodeName,
    Origin, Path, Sealed, Secret, SecretName, Url,
};
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;
use wire::caches::{Cache, CountPurge, Erase, Eviction, Explain, PlanPurge, Tagged, Urls};
use wire::codec;
use wire::enrol::Short;
use wire::explain::{ExplainRequest, Explanation, TraceSteps, TracedSteps};
use wire::gossip::{Facts, Served};
use wire::query::{Query, QueryError, Request};
use wire::report::{GetReport, Json, NodeReport, Section};

use crate::entrance::Protection;

pub(crate) use caller::{Answer, Caller};
pub(crate) use mesh::distribution;
use mesh::{member, name, progressed};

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
    denials: Denials,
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
            denials: Denials::default(),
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
            let distribution: model::Distribution =
                serde_json::from_value(distribution(name, alias)).unwrap();
            backend.apply(CommandId(at), Command::put(distribution)).unwrap();
        }
        Arc::new(backend)
    }

    /// The management layer of `alpha`.
    pub(crate) fn manager(self: &Arc<Self>) -> Manager {
        Manager::new(Ports {
            me: member("alpha", 1),
            host: self.clone(),
            members: self.clone(),
            nodes: self.clone(),
            log: self.clone(),
            keys: self.clone(),
            process: self.clone(),
            observed: Default::default(),
        })
    }

    /// Applies a command, and returns its position.
    pub(crate) fn say(&self, command: Command) -> LogPosition {
        let id = CommandId(0xdead + self.state.lock().applied().packed() as u128);
        self.apply(id, command).unwrap()
    }

    /// Deletes a distribution.
    pub(crate) fn remove(&self, distribution: &str) {
        self.say(Command::delete(&distribution.parse::<model::DistributionName>().unwrap()));
    }

    /// The last command received.
    pub(crate) fn last(&self) -> Taken {
        self.taken.lock().last().cloned().expect("a command was taken")
    }

    pub(crate) fn is_untouched(&self) -> bool {
        self.taken.lock().is_empty()
    }

    fn apply(&self, id: CommandId, command: Command) -> Result<LogPosition, SubmitError> {
        self.append(Envelope::new(id, command))
    }

    fn append(&self, envelope: Envelope) -> Result<LogPosition, SubmitError> {
        let mut state = self.state.lock();
        let next = LogPosition::new(0, state.applied().index() + 1);
        let entry = (envelope, Fingerprint::default());
        let outcome = state.apply(next, &[entry]).pop().expect("one command has one outcome");
        outcome.verdict.map(|()| outcome.position).map_err(SubmitError::Refused)
    }
}

impl manage::Log for FakeBackend {
    fn submit(
        &self,
        id: Option<CommandId>,
        caller: Credentials,
        command: Command,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'_, Result<Receipt, SubmitError>> {
        let taken = Taken { id, command: command.clone(), level, patience };
        let drawn = CommandId(0xfeed + self.taken.lock().len() as u128);
        self.taken.lock().push(taken);
        if let Some(error) = self.fails_with.lock().clone() {
            return async { Err(error) }.boxed();
        }
        if *self.hangs.lock() {
            return futures_util::future::pending().boxed();
        }
        let id = id.unwrap_or(drawn);
        let level = level.min(*self.reaches.lock());
        let position = self.append(Envelope { id, actor: Some(caller.actor), command });
        let receipt =
            position.map(|position| Receipt { id, progressed: progressed(position, level) });
        async { receipt }.boxed()
    }

    fn reach(
        &self,
        position: LogPosition,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'_, Option<Progressed>> {
        self.asked.lock().push((position, level, patience));
        let reached = *self.reaches.lock();
        let answer = (!*self.is_alone.lock()).then(|| progressed(position, reached));
        async { answer }.boxed()
    }

    fn applied_at(&self, _: LogPosition) -> Option<Duration> {
        Some(Duration::from_secs(1_798_028_650))
    }

    fn state(&self) -> Arc<State> {
        Arc::new(self.state.lock().clone())
    }

    fn leased_state(&self) -> Option<Arc<State>> {
        (!*self.is_alone.lock()).then(|| self.state())
    }

    fn denials(&self) -> &Denials {
        &self.denials
    }

    fn head(&self) -> LogPosition {
        self.state().applied()
    }
}

/// Time stands still.
impl follow::Host for FakeBackend {
    fn now(&self) -> Moment {
        Moment::at(Duration::ZERO)
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        ready(()).boxed()
    }

    /// The same until the next command, whose id may be drawn from it.
    fn dice(&self) -> u128 {
        4 + ((self.taken.lock().len() as u128) << 96)
    }
}

impl follow::Members for FakeBackend {
    fn peers(&self) -> Vec<Peer> {
        self.state.lock().roster().map(mesh::peer).collect()
    }
}

impl FakeBackend {
    fn explanation(&self, request: &ExplainRequest) -> Option<Explanation> {
        let host = Url::parse(&request.url).ok()?.authority.host;
        Some(Explanation {
            distribution: manage::Log::state(self).distribution_for(&host)?.name.to_string(),
            pattern: None,
            directory: "/".into(),
            key: vec!["host".into(), "path".into()],
            blocked_by: None,
            rules: Vec::new(),
            rewritten_url: None,
            steps: Vec::new(),
            decision: model::explanation::Decision::Lookup,
            status: None,
            origin_request: None,
            not_cached: None,
        })
    }
}

impl Nodes for FakeBackend {
    fn members(&self) -> BTreeMap<NodeName, bool> {
        [(name("alpha"), true), (name("beta"), false)].into()
    }

    fn call(&self, _: &NodeName, request: Request) -> BoxFuture<'_, Result<Bytes, QueryError>> {
        let (body, max) = (&request.body, request.body.len());
        let search = |purge, purpose| {
            self.searched.lock().push((purge, purpose));
            Ok(codec::encode(&Found { copies: 3, bytes: 4096, whole: true }))
        };
        let response = match request.name {
            PlanPurge::NAME => search(codec::decode(body, max).unwrap(), Purpose::Plan),
            CountPurge::NAME => {
                let CountPurge { purge, position } = codec::decode(body, max).unwrap();
                search(purge, Purpose::Count(position))
            }
            GetReport::NAME => {
                let sections = codec::decode::<GetReport>(body, max).unwrap().sections();
                let cache =
                    Cache { node: "alpha".into(), answered: true, entries: 7, ..Cache::default() };
                let has_url = sections.iter().any(|it| matches!(it, Section::Eviction(_)));
                let eviction = has_url.then_some(Eviction { seconds: 5, hits: 1 });
                Ok(codec::encode(&Json(NodeReport { cache, eviction, ..NodeReport::default() })))
            }
            Explain::NAME => Ok(codec::encode(&Vec::<Tagged>::new())),
            Erase::NAME => Ok(codec::encode(&Ok::<u64, String>(2))),
            TraceSteps::NAME => {
                Ok(codec::encode(&TracedSteps { status: 200, ..Default::default() }))
            }
            ExplainRequest::NAME => {
                let request: ExplainRequest = codec::decode(body, max).unwrap();
                Ok(codec::encode(&self.explanation(&request)))
            }
            _ => Err(QueryError::Unsupported),
        };
        ready(response).boxed()
    }
}

impl manage::Keys for FakeBackend {
    fn last_issued(&self, _: &NodeName) -> Option<u64> {
        Some(ISSUED_BEFORE - 1)
    }

    fn entry_points(&self) -> (Short, Vec<SocketAddr>) {
        (Short([1; 16]), vec![([192, 0, 2, 1], 7400).into()])
    }

    fn enrolment(&self) -> BoxFuture<'_, Option<(Short, Vec<SocketAddr>)>> {
        ready(Some((Short([1; 16]), Vec::new()))).boxed()
    }

    fn authority(&self) -> Option<wire::enrol::SigningKey> {
        None
    }

    fn bucket_key(&self, _: model::purging::Digest) -> Option<String> {
        None
    }

    fn read_certificate(&self, _: &CertificateRequest) -> Result<(Certificate, Vec<u8>), Error> {
        let origin = CertificateOrigin::Imported;
        Ok((Certificate { origin, hosts: vec![], issued: 0, expires: 9, chain: vec![] }, vec![1]))
    }

    fn read_eab_key(&self, text: &str) -> Result<Vec<u8>, Error> {
        Ok(text.into())
    }

    fn hash_password(&self, password: &str) -> Result<String, Error> {
        Ok(format!("hash of {} bytes", password.len()))
    }

    fn seal(&self, _: &SecretName, _: &[u8]) -> Result<Sealed, Error> {
        Err(Refusal::VaultChanged.into())
    }
}

impl manage::Process for FakeBackend {
    fn keep_countries(
        &self,
        _: manage::Upload,
    ) -> BoxFuture<'_, Result<model::purging::Digest, Error>> {
        ready(Ok(model::purging::Digest([7; 32]))).boxed()
    }

    fn date(&self) -> Duration {
        Duration::from_secs(1_700_000_000)
    }

    fn facts(&self) -> BTreeMap<NodeName, (Facts, bool)> {
        let served = [Served { requests: 4, hits: 3 }; 3];
        [(name("alpha"), (Facts { leads: Some(1), served, ..Facts::default() }, true))].into()
    }

    fn readiness(&self) -> Readiness {
        self.readiness.lock().clone()
    }

    fn metrics(&self) -> String {
        "# EOF\n".into()
    }

    fn setup(&self) -> manage::NodeSetup {
        manage::NodeSetup::default()
    }

    fn describe(&self) -> view::Process {
        view::Process::default()
    }

    fn reload(&self) -> BoxFuture<'_, Result<Reloaded, Error>> {
        ready(Err(Error::CheckFailed("there are no settings".into()))).boxed()
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), Error>> {
        ready(Err(Error::CheckFailed("there is no program".into()))).boxed()
    }

    fn verify_disk(&self, _: u64, _: u64) -> BoxFuture<'_, Result<Verified, Error>> {
        ready(Ok(Verified { intact: 0, damaged: 0, next: None, parts: 0 })).boxed()
    }

    fn stored_as(&self, host: &Host, path: Path) -> Urls {
        Urls { host: Some(host.clone()), path: path.to_string(), is_prefix: false }
    }

    fn shields_before(&self, _: &Origin) -> String {
        "all".into()
    }

    fn function_error(&self, _: String, _: bool) -> BoxFuture<'_, Option<String>> {
        ready(None).boxed()
    }

    fn try_function(&self, trial: FunctionTrial) -> BoxFuture<'_, FunctionTried> {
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

    fn look_up<'a>(&'a self, _: &'a model::Host) -> BoxFuture<'a, Vec<std::net::IpAddr>> {
        ready(vec![[192, 0, 2, 9].into()]).boxed()
    }

    fn probe_origin<'a>(
        &'a self,
        _: &'a model::Origin,
        _: model::Authority,
    ) -> BoxFuture<'a, Result<u16, String>> {
        ready(Err("connection refused".to_owned())).boxed()
    }

    fn advise(&self, evidence: Vec<Evidence>) -> BoxFuture<'_, advice::Report> {
        ready(advice::advise(evidence)).boxed()
    }
}
