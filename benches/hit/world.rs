//! An edge alone, with stand-ins for its ports, and what its viewers request.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use arc_swap::{ArcSwap, Guard};
use bytes::Bytes;
use control::{Command, CommandId, Envelope, Fingerprint, State, Tentative, Times};
use edge::Edge;
use futures_util::future::{BoxFuture, FutureExt};
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::limits::URL_BYTES_MAX;
use model::{
    CacheKey, Distribution, Effect, FieldLevelEncryption, Host as HostName, Instance, Invalidation,
    Level, LogPosition, Member, Moment, NodeName, Origin, Scope, Secret, SiteKey, Tiers,
};
use policy::access::Claim;
use ports::{
    Account, Body, Entry, Knowledge, Mesh, NoCountries, OriginAnswer, OriginError, OriginRequest,
    PeerAnswer, PeerError, Scheme,
};
use serve::{Fills, Flights, Request, Response, World};
use wire::exchange::Question;

use crate::OBJECTS;

/// What every response of the origin contains.
const BODY: &[u8] = &[7; 1024];

/// The stand-ins for everything outside.
pub(crate) struct Ports {
    entries: Mutex<BTreeMap<CacheKey, Arc<Entry>>>,
    pub(crate) state: ArcSwap<State>,
    tentative: ArcSwap<Tentative>,
    mesh: ArcSwap<Mesh>,
}

impl ports::Host for Ports {
    fn now(&self) -> Moment {
        Moment::at(Duration::from_secs(5))
    }
    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        std::future::pending().boxed()
    }
    fn dice(&self) -> u128 {
        0
    }
    fn wall(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000)
    }
    fn spawn(&self, task: BoxFuture<'static, ()>) {
        assert!(task.now_or_never().is_some(), "the stand-in origin answers at once");
    }
}

impl ports::Store for Ports {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.entries.lock().ok()?.get(key).cloned()
    }
    fn keep(&self, key: CacheKey, entry: Arc<Entry>) {
        if let Ok(mut entries) = self.entries.lock() {
            entries.insert(key, entry);
        }
    }

    fn lend(&self, _: Arc<Entry>) {}

    fn page(&self, _: Option<CacheKey>, _: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        Vec::new()
    }

    fn drop_if(&self, _: &CacheKey, _: &Arc<Entry>) {}
}

impl ports::Peers for Ports {
    fn ask(
        &self,
        _: &NodeName,
        _: Question,
        _: Duration,
        _: Option<ports::Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        async { Err(PeerError::Broken("nobody else is here".into())) }.boxed()
    }
}

impl ports::Origins for Ports {
    fn fetch(
        &self,
        _: &Origin,
        _: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("cache-control", "max-age=3600"),
            ("content-type", "text/css"),
            ("content-length", "1024"),
            ("etag", "\"v1\""),
            ("last-modified", "Mon, 23 Nov 2026 06:00:00 GMT"),
        ] {
            headers.insert(name, HeaderValue::from_static(value));
        }
        let body = Body::from_bytes(Bytes::from_static(BODY)).into_stream();
        let body_bytes = Some(BODY.len() as u64);
        async move { Ok(OriginAnswer { status: StatusCode::OK, headers, body_bytes, body }) }
            .boxed()
    }
}

impl ports::Members for Ports {
    fn mesh(&self) -> Guard<Arc<Mesh>> {
        self.mesh.load()
    }
    fn doubt(&self, _: &NodeName) {}
}

impl ports::Ledger for Ports {
    fn knowledge(&self) -> Knowledge {
        let valid_until = Some(Moment::at(Duration::from_secs(15)));
        Knowledge { valid_until, state: self.state.load(), tentative: self.tentative.load() }
    }
    fn state(&self) -> Guard<Arc<State>> {
        self.state.load()
    }
    fn reach(&self, _: LogPosition, _: Duration) -> BoxFuture<'static, bool> {
        async { true }.boxed()
    }
    fn purge(
        &self,
        _: Invalidation,
        _: ports::Purger,
        _: Level,
        _: Duration,
    ) -> BoxFuture<'static, ports::Purged> {
        unreachable!("nobody purges here")
    }
    fn change(&self, _: Invalidation, _: Duration) -> BoxFuture<'static, Option<ports::Noted>> {
        unreachable!("nobody changes anything here")
    }
    fn has_pending_changes(&self) -> bool {
        false
    }
    fn pending_change(
        &self,
        _: &model::Attributes,
        _: Option<&model::Tags>,
        _: Duration,
    ) -> Option<BoxFuture<'static, bool>> {
        None
    }

    fn confirm(&self, _: Duration) -> BoxFuture<'static, bool> {
        async { true }.boxed()
    }
    fn applied_at(&self, _: Moment) -> LogPosition {
        self.state.load().applied()
    }
}

impl ports::SiteKeys for Ports {
    fn has_signed(&self, _: &SiteKey, _: &Claim) -> bool {
        true
    }

    fn encrypt(&self, _: &FieldLevelEncryption, _: &SiteKey, _: &[u8]) -> Option<Vec<u8>> {
        None
    }
}

impl ports::Journal for Ports {
    fn record(&self, _: Account) {}

    fn wants_sample(&self) -> bool {
        false
    }

    fn sample(&self, _: NodeName, _: wire::exchange::Sample) {}
}

fn member() -> Member {
    Member {
        name: "edge-1".parse().expect("a label"),
        instance: Instance(1),
        region: "eu".parse().expect("a label"),
        tiers: Tiers::ALL,
        capacity: 100,
        address: ([127, 0, 0, 1], 7400).into(),
    }
}

pub(crate) fn distribution() -> Distribution {
    let text = serde_json::json!({
        "name": "shop",
        "aliases": ["shop.example"],
        "origins": [{ "id": "web", "domain_name": "127.0.0.1" }],
        "default_cache_behavior": { "target_origin_id": "web" },
    });
    serde_json::from_value(text).expect("a distribution")
}

pub(crate) fn say(state: &mut State, command: Command) {
    let index = state.applied().index() + 1;
    let entry =
        [(Envelope { id: CommandId(index.into()), actor: None, command }, Fingerprint::default())];
    let outcomes = state.apply(LogPosition::new(0, index), &entry);
    assert!(outcomes.iter().all(|outcome| outcome.verdict.is_ok()));
}

/// A world that fetched all objects, and then heard of `purges` purges of other URLs.
pub(crate) fn world(purges: u64) -> (Arc<Edge>, Arc<Ports>) {
    let mut state = State::default();
    say(
        &mut state,
        Command::Form {
            mesh: "bench".into(),
            founder: member(),
            times: Times::default(),
            secret: Secret::new(1),
        },
    );
    say(&mut state, Command::PutDistribution(distribution()));
    let view = placement::View::build(LogPosition::new(0, 1), [member()]);
    let mesh = Mesh { view: Arc::new(view), alive: [true].into() };
    let ports = Arc::new(Ports {
        entries: Mutex::default(),
        state: ArcSwap::from_pointee(state.clone()),
        tentative: ArcSwap::default(),
        mesh: ArcSwap::from_pointee(mesh),
    });
    let world = Arc::new(World {
        name: member().name,
        region: member().region,
        tiers: Tiers::ALL,
        https_port: 443,
        host: ports.clone(),
        store: ports.clone(),
        peers: ports.clone(),
        origins: ports.clone(),
        members: ports.clone(),
        ledger: ports.clone(),
        journal: ports.clone(),
        fills: Fills::new(1 << 20),
        standings: serve::Standings::default(),
        flights: Flights::default(),
        ask_self: serve::peer::answer_self,
        limiter: Default::default(),
        encoders: None,
    });
    let edge_ports = edge::Ports {
        countries: Arc::new(NoCountries),
        site_keys: ports.clone(),
        authenticator: None,
        functions: None,
    };
    let world = Edge::new(world, edge_ports, 1);
    for object in 0..OBJECTS {
        assert_eq!(visit(&world, &target(object)).headers.into_map()["x-cache"], "Miss from shoal");
    }
    assert_eq!(visit(&world, &deep()).headers.into_map()["x-cache"], "Miss from shoal");
    for purge in 0..purges {
        say(&mut state, purge_of(purge));
    }
    ports.state.store(Arc::new(state));
    assert_eq!(visit(&world, &target(0)).headers.into_map()["x-cache"], "Hit from shoal");
    (world, ports)
}

/// A purge of something that nobody asks for.
pub(crate) fn purge_of(number: u64) -> Command {
    purge(&format!("/other/{number}"))
}

pub(crate) fn purge(scope: &str) -> Command {
    let distribution = "shop".parse().expect("a label");
    let scopes = vec![Scope::parse(scope).expect("a path")];
    Command::Invalidate(Invalidation { distribution, scopes, effect: Effect::Hard })
}

pub(crate) fn visit(world: &Arc<Edge>, target: &str) -> Response {
    edge::handle(world, request(target)).now_or_never().expect("an answer at once")
}

pub(crate) fn target(object: u64) -> String {
    format!("/assets/{object}/site.css?v=42")
}

/// The deepest path that is taken.
pub(crate) fn deep() -> String {
    "/".repeat(URL_BYTES_MAX)
}

pub(crate) fn request(target: &str) -> Request {
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("host", "shop.example"),
        ("accept", "*/*"),
        ("user-agent", "bench/1"),
        ("accept-encoding", "gzip"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        secured_for: None,
        host: HostName::parse("shop.example").expect("a host").to_string(),
        target: target.to_owned(),
        headers,
        body: Body::Empty,
        websocket: None,
        viewer: model::Viewer::at([127, 0, 0, 1].into()),
        interim: None,
    }
}
