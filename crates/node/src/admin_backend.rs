//! Answers requests to the admin API from the state of this node.

mod caches;
mod certificates;
mod functions;
mod advice;
mod handling;
mod readiness;
mod routing;
mod status;
mod traffic;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admin::Readiness;
use arc_swap::ArcSwapOption;
use consensus::Group;
use control::{Command, CommandId, State};
use follow::{Follow, Found, Progressed, Purpose, Receipt, SubmitError};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use http::HeaderMap;
use manage::view::{
    AdviceReport, AuthorityRequest, CachedEntries, CertificateRequest, CertificateStatus,
    Configured, Erased, FunctionTrial, FunctionTried, Functions, Handling, Invite, InviteRequest,
    Origins, Process, Reloaded, Requests, Route, RouteQuery, Status, TrafficQuery, Verified,
    WarmRequest, Warmed,
};
use membership::Gossip;
use model::{CertificateName, Invalidation, Level, LogPosition, Member, NodeName};
use serve::World;
use storage::{Condition, DiskStatus, Store};
use telemetry::Metrics;
use transport::Links;
use wire::gossip::Delivery;
use wire::traffic::{Calls, Wanted};

use crate::certificate_wait::CertificateWait;
use crate::control::Control;
use crate::foundation::Foundation;
use crate::host::Machine;
use crate::invites;
use crate::journal::Journal;
use crate::logging;
use crate::mesh::caches::Caches;
use crate::mesh::certify::Certifier;
use crate::mesh::directory::Directory;
use crate::mesh::origins::{self, Observer};
use crate::mesh::routing::Routing;
use crate::renewal::Papers;
use crate::services::Services;
use crate::vault::Vault;

/// An answer, or the mistake in the question.
type Answer<T> = Result<T, String>;

/// The parts of this node that operators may ask about.
pub(crate) struct AdminBackend {
    follow: Arc<Follow>,
    gossip: Arc<Gossip>,
    group: Group,
    store: Arc<Store>,
    world: Arc<World>,
    metrics: Arc<Metrics>,
    journal: Arc<Journal>,
    canary: Arc<crate::canary::Canary>,
    certifier: Arc<Certifier>,
    papers: Arc<Papers>,
    directory: Arc<Directory>,
    vault: Arc<Vault>,
    delivery: Arc<ArcSwapOption<Delivery>>,
    certificate_wait: Arc<CertificateWait>,
    links: Links,
    observer: Arc<Observer>,
    caches: Arc<Caches>,
    routing: Routing,
    control: Arc<Control>,
    me: Member,
}

impl AdminBackend {
    /// The backend of this node.
    pub(crate) fn of(
        foundation: &Foundation,
        services: &Services,
        control: Arc<Control>,
    ) -> AdminBackend {
        AdminBackend {
            follow: services.follow.clone(),
            gossip: services.gossip.clone(),
            group: foundation.raft.group.clone(),
            store: services.store.clone(),
            world: services.world.clone(),
            metrics: services.metrics.clone(),
            journal: services.journal.clone(),
            canary: services.canary.clone(),
            certifier: services.certifier.clone(),
            papers: foundation.papers.clone(),
            directory: foundation.directory.clone(),
            vault: services.vault.clone(),
            delivery: services.delivery.clone(),
            certificate_wait: services.certificate_wait.clone(),
            links: foundation.links.clone(),
            observer: services.observer.clone(),
            caches: services.caches.clone(),
            routing: services.routing.clone(),
            control,
            me: foundation.me.clone(),
        }
    }
}

impl admin::Backend for AdminBackend {
    fn submit(
        &self,
        id: Option<CommandId>,
        command: Command,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>> {
        if let Err(refusal) = routing::check(self, &command) {
            return ready(Err(SubmitError::Refused(refusal))).boxed();
        }
        let follow = self.follow.clone();
        let id = id.unwrap_or_else(|| Machine.new_id());
        let metrics = self.metrics.clone();
        async move {
            let purges = matches!(command, Command::Invalidate(_));
            let answer = follow::submit(&follow, id, command, level, patience).await;
            if purges {
                metrics.purged(level, &answer);
            }
            answer
        }
        .boxed()
    }

    fn reach(
        &self,
        position: LogPosition,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Option<Progressed>> {
        let follow = self.follow.clone();
        async move { follow::reach(&follow, position, level, patience).await }.boxed()
    }

    fn search(
        &self,
        purge: Invalidation,
        purpose: Purpose,
    ) -> BoxFuture<'static, Vec<(NodeName, Option<Found>)>> {
        caches::search(self, purge, purpose)
    }

    fn applied_at(&self, position: LogPosition) -> Option<Duration> {
        let ago = Machine.now().since(self.follow.when_applied(position)?);
        Machine.since_1970().checked_sub(ago)
    }

    fn issued_before(&self, name: &NodeName) -> u64 {
        let after_last = self.directory.issued(name).map_or(0, |issued| issued + 1);
        Machine.since_1970().as_secs().max(after_last)
    }

    fn invite(
        &self,
        wanted: InviteRequest,
        key: Option<String>,
    ) -> BoxFuture<'static, Result<Invite, SubmitError>> {
        invites::make(self.certifier.clone(), self.papers.authority(), wanted, key).boxed()
    }

    fn import(
        &self,
        id: Option<CommandId>,
        name: CertificateName,
        given: CertificateRequest,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>> {
        let (follow, vault) = (self.follow.clone(), self.vault.clone());
        let wait = (level, patience);
        async move { certificates::import(&follow, &vault, id, name, given, wait).await }.boxed()
    }

    fn order_from(
        &self,
        id: Option<CommandId>,
        given: AuthorityRequest,
        level: Level,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Receipt, SubmitError>> {
        let (follow, vault) = (self.follow.clone(), self.vault.clone());
        async move { certificates::order_from(&follow, &vault, id, given, (level, patience)).await }
            .boxed()
    }

    fn certificates(&self) -> Vec<CertificateStatus> {
        let state = self.follow.replica.state();
        let mut delivered: BTreeMap<NodeName, Delivery> = BTreeMap::new();
        let facts = self.gossip.facts();
        for peer in self.follow.members.peers().into_iter().filter(|peer| peer.alive) {
            let said = match peer.name == self.me.name {
                true => self.delivery.load().as_deref().cloned(),
                false => facts.get(&peer.name).and_then(|(said, _)| said.certificates.clone()),
            };
            // An edge that has announced its key, and not yet said anything, serves none.
            let takes_part = state.vault().edge(&peer.name).is_some();
            if let Some(said) = said.or_else(|| takes_part.then(Delivery::default)) {
                delivered.insert(peer.name, said);
            }
        }
        certificates::statuses(&state, &delivered)
    }

    fn origins(&self) -> BoxFuture<'static, Origins> {
        let (links, observer, me) =
            (self.links.clone(), self.observer.clone(), self.me.name.clone());
        let (alive, dead): (Vec<_>, Vec<_>) =
            self.follow.members.peers().into_iter().partition(|peer| peer.alive);
        let state = Arc::clone(&self.follow.replica.state());
        async move {
            let others = alive.into_iter().map(|peer| peer.name).filter(|name| *name != me);
            let mut reports = origins::ask_all(&links, others.collect()).await;
            reports.extend(dead.into_iter().map(|peer| (peer.name, None)));
            reports.push((me, Some(observer.report())));
            Origins::of(reports, |seen| {
                let distribution = state.distribution(&seen.distribution.parse().ok()?)?;
                let origin = distribution.origin_called(&seen.origin)?;
                let shield = serve::shields_before(&observer.world, origin);
                Configured::of(distribution, &seen.origin, shield)
            })
            .among(state.distributions().map(|one| one.origins.len()).sum())
        }
        .boxed()
    }

    fn warm(&self, request: WarmRequest) -> BoxFuture<'static, Result<Warmed, String>> {
        let (links, observer) = (self.links.clone(), self.observer.clone());
        async move { observer.warm_region(&links, request).await }.boxed()
    }

    fn caches(&self) -> BoxFuture<'static, manage::view::Caches> {
        caches::stat(self)
    }

    fn cached(&self, url: String, prefix: bool) -> BoxFuture<'static, Answer<CachedEntries>> {
        caches::entries(self, &url, prefix)
    }

    fn erase(&self, url: String) -> BoxFuture<'static, Answer<Erased>> {
        caches::erase(self, &url)
    }

    fn verify(&self, disk: u64, part: u64) -> BoxFuture<'static, Answer<Verified>> {
        caches::verify(self, disk, part)
    }

    fn traffic(&self, query: TrafficQuery) -> BoxFuture<'static, manage::view::Traffic> {
        traffic::figures(self, query)
    }

    fn ended(&self, watch: u64, wanted: Wanted) -> BoxFuture<'static, Requests> {
        traffic::ended(self, watch, wanted)
    }

    fn trace(&self, url: String) -> BoxFuture<'static, Answer<manage::view::Traced>> {
        traffic::trace(self, url)
    }

    fn route(&self, query: RouteQuery) -> BoxFuture<'static, Answer<Route>> {
        let (routing, links) = (self.routing.clone(), self.links.clone());
        let RouteQuery { viewer, distribution } = query;
        async move { Ok(routing.route(&links, viewer, distribution).await?.into()) }.boxed()
    }

    fn advice(&self) -> BoxFuture<'static, AdviceReport> {
        advice::all(self)
    }

    fn handling(&self, url: String, fields: HeaderMap) -> BoxFuture<'static, Answer<Handling>> {
        handling::of(self, &url, fields)
    }

    fn functions(&self) -> BoxFuture<'static, Functions> {
        functions::all(self)
    }

    fn function_error(&self, code: String, has_store: bool) -> BoxFuture<'static, Option<String>> {
        functions::error(code, has_store)
    }

    fn try_function(&self, trial: FunctionTrial) -> BoxFuture<'static, FunctionTried> {
        let state = self.follow.replica.state();
        let values = trial.store.as_ref().and_then(|store| state.store(store)).cloned();
        let tried = tokio::task::spawn_blocking(move || crate::trial::run(trial, values));
        tried.map(|tried| tried.expect("it does not panic")).boxed()
    }

    fn date(&self) -> Duration {
        Machine.since_1970()
    }

    fn status(&self) -> Status {
        status::status(self)
    }

    fn state(&self) -> Arc<State> {
        Arc::clone(&self.follow.replica.state())
    }

    fn process(&self) -> Process {
        self.control.process()
    }

    fn reload(&self) -> BoxFuture<'static, Answer<Reloaded>> {
        self.control.clone().reload().boxed()
    }

    fn restart(&self) -> BoxFuture<'static, Answer<()>> {
        self.control.clone().restart().boxed()
    }

    fn readiness(&self) -> Readiness {
        readiness::of(self)
    }

    fn metrics(&self) -> String {
        let role = self.group.role();
        let applied = self.follow.replica.applied();
        let peers = self.follow.members.peers();
        let date = Machine.since_1970().as_secs();
        let late = control::acme::next::late(&self.follow.replica.state(), date);
        let disks = self.store.disks();
        let all = |count: fn(&DiskStatus) -> u64| disks.iter().map(count).sum();
        let readings = telemetry::Readings {
            disk_entries: all(|disk| disk.entries),
            disk_reads: all(|disk| disk.reads),
            disk_written_bytes: all(|disk| disk.written_bytes),
            disk_dropped: all(|disk| disk.dropped),
            log_failing: self.group.fault().is_some().into(),
            disks_failing: all(|disk| matches!(disk.condition, Condition::Resting(_)).into()),
            store_bytes: self.store.memory().bytes(),
            store_objects: self.store.memory().len() as u64,
            fills_running: self.world.fills.running() as u64,
            websockets: self.world.websockets.open() as u64,
            applied,
            head: self.follow.confirm.head().max(applied),
            invalidation_entries: self.follow.replica.state().epochs_total() as u64,
            invalidations_widened: self.follow.widenings(),
            purge_flushes: self.follow.replica.flushes().counts(),
            lease_age: self.follow.lease_age(),
            fenced: self.follow.valid_until().is_none_or(|until| until < Machine.now()),
            responses_cut: self.follow.cut(),
            canary_samples: self.canary.counts().0,
            canary_violations: self.canary.counts().1,
            peers_alive: peers.iter().filter(|peer| peer.alive).count() as u64,
            leads: role.leads,
            term: role.term,
            certificate_expires: self.papers.expires(),
            certificates_late: late as u64,
            log_lines_dropped: logging::dropped_lines(),
            access_log_lost: self.journal.lost(),
            dns_queries: self.routing.queries.read(),
        };
        self.metrics.observe(&readings);
        for (name, Calls { calls, failures, .. }) in self.journal.function_calls() {
            self.metrics.observe_function(&name, calls, failures);
        }
        self.metrics.observe_origins(self.journal.origins.readings(&self.world, Machine.now()));
        self.metrics.encode()
    }
}
