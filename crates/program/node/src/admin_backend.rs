//! This node behind the ports of the management layer.

mod readiness;
mod metrics;
mod site_check;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use consensus::Group;
use control::{Command, CommandId, State};
use follow::{Credentials, Denials, Progressed, Receipt, SubmitError};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use gateway::Pair;
use machine::Machine;
use manage::view::{self, CertificateRequest, FunctionTrial, FunctionTried, Reloaded, Verified};
use manage::{Error, Manager, NodeSetup, Ports, Readiness};
use model::evidence::Evidence;
use model::purging::Digest;
use model::{
    Certificate, CertificateOrigin, Host, Level, LogPosition, Member, NodeName, Origin, Path,
    Sealed, SecretName,
};
use offload::spawn_blocking;
use pki::renewal::OwnCertificate;
use tokio::sync::oneshot;
use wire::caches::Urls;
use wire::enrol::{Short, SigningKey};
use wire::gossip::{Canary, Facts};

use crate::cluster::foundation::Foundation;
use crate::config::{Config, FirstSite};
use crate::lifecycle::control::Control;
use crate::mesh::directory::Directory;
use crate::queries;
use crate::services::Services;
use crate::serving::trial;

/// The parts of this node that operators may ask about.
struct Backend {
    services: Arc<Services>,
    group: Group,
    papers: Arc<OwnCertificate>,
    directory: Arc<Directory>,
    control: Arc<Control>,
    me: Member,
    /// When it was first found to have caught up with the log.
    caught_up_at: std::sync::OnceLock<model::Moment>,
    first_site: FirstSite,
}

/// The management layer of this node.
pub(crate) fn manager(
    config: &Config,
    foundation: &Foundation,
    services: Arc<Services>,
    control: Arc<Control>,
) -> Manager {
    let backend = Arc::new(Backend {
        services,
        group: foundation.raft.group.clone(),
        papers: foundation.papers.clone(),
        directory: foundation.directory.clone(),
        control,
        me: foundation.me.clone(),
        caught_up_at: std::sync::OnceLock::new(),
        first_site: config.first_site.clone(),
    });
    Manager::new(Ports {
        me: foundation.me.clone(),
        host: Arc::new(Machine),
        members: backend.services.follow.members.clone(),
        nodes: backend.services.nodes.clone(),
        log: backend.clone(),
        keys: backend.clone(),
        process: backend,
        observed: Default::default(),
    })
}

impl manage::Log for Backend {
    fn state(&self) -> Arc<State> {
        Arc::clone(&self.services.follow.replica.state())
    }

    fn leased_state(&self) -> Option<Arc<State>> {
        self.services.follow.leased_state()
    }

    fn denials(&self) -> &Denials {
        &self.services.follow.denials
    }

    fn head(&self) -> LogPosition {
        self.services.follow.confirm.head()
    }

    fn submit(
        &self,
        id: Option<CommandId>,
        caller: Credentials,
        command: Command,
        level: Level,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Receipt, SubmitError>> {
        let id = id.unwrap_or_else(|| Machine.new_id());
        let is_purge = command.as_purge().is_some();
        Box::pin(async move {
            let follow = &self.services.follow;
            let outcome = follow::submit_as(follow, (id, &caller), command, level, timeout).await;
            if is_purge {
                self.services.metrics.purged(level, &outcome);
            }
            outcome
        })
    }

    fn reach(
        &self,
        position: LogPosition,
        level: Level,
        timeout: Duration,
    ) -> BoxFuture<'_, Option<Progressed>> {
        follow::reach(&self.services.follow, position, level, timeout).boxed()
    }

    fn applied_at(&self, position: LogPosition) -> Option<Duration> {
        let ago = Machine.now().since(self.services.follow.when_applied(position)?);
        Machine.since_1970().checked_sub(ago)
    }
}

impl manage::Keys for Backend {
    fn last_issued(&self, node: &NodeName) -> Option<u64> {
        self.directory.issued(node)
    }

    fn enrolment(&self) -> BoxFuture<'_, Option<(Short, Vec<SocketAddr>)>> {
        let certifier = &self.services.certifier;
        Box::pin(async {
            certifier.can_issue().await.then(|| (self.papers.authority(), certifier.seeds()))
        })
    }

    fn entry_points(&self) -> (Short, Vec<SocketAddr>) {
        (self.papers.authority(), self.services.certifier.seeds())
    }

    fn authority(&self) -> Option<SigningKey> {
        Some(self.services.certifier.keyring.authority()?.to_send())
    }

    fn access_secret(&self, token: Digest) -> Option<model::token::SigningSecret> {
        Some(self.services.access_keys.find(|key| key.digest == token)?.secret)
    }

    fn bucket_key(&self, digest: Digest) -> Option<String> {
        let keys = self.services.needs.files.keys.lock();
        keys.get(&digest).map(|key| format!("{}:{}", key.id, key.secret))
    }

    fn read_certificate(&self, pem: &CertificateRequest) -> Result<(Certificate, Vec<u8>), Error> {
        let (chain, key) = (pem.chain.as_bytes(), pem.key.as_bytes());
        let pair = Pair::read(CertificateOrigin::Imported, chain, key, Machine.wall());
        pair.map(|pair| (pair.certificate, pair.key)).map_err(unacceptable)
    }

    fn read_eab_key(&self, text: &str) -> Result<Vec<u8>, Error> {
        acme::read_eab_key(text).map_err(unacceptable)
    }

    fn hash_password(&self, password: &str) -> Result<String, Error> {
        keys::password::hash(password).ok_or_else(|| unacceptable("the password cannot be hashed"))
    }

    fn seal(&self, name: &SecretName, secret: &[u8]) -> Result<Sealed, Error> {
        self.services.vault.seal(name, secret).map_err(unacceptable)
    }
}

impl manage::Process for Backend {
    fn date(&self) -> Duration {
        Machine.since_1970()
    }

    fn facts(&self) -> BTreeMap<NodeName, (Facts, bool)> {
        let Services { gossip, follow, canary, delivery, .. } = &*self.services;
        let (mut facts, role) = (gossip.facts(), self.group.role());
        let (own, _) = facts.entry(self.me.name.clone()).or_default();
        let (samples, violations) = canary.counts();
        own.applied = follow.replica.applied();
        own.lacks = self.services.needs.lacking();
        own.log_fault = self.group.fault();
        own.votes = role.voter;
        own.leads = role.leads.then_some(role.term);
        own.lease = follow.lease_age();
        own.canary = Canary { samples, violations };
        own.certificate_expires = Some(self.papers.expires());
        own.certificates = delivery.load().as_deref().cloned();
        facts
    }

    fn incompatible_nodes(&self) -> BTreeMap<NodeName, String> {
        self.directory.incompatible()
    }

    fn readiness(&self) -> Readiness {
        readiness::of(self)
    }

    fn metrics(&self) -> String {
        metrics::encode(self)
    }

    fn describe(&self) -> view::Process {
        self.control.process()
    }

    fn setup(&self) -> NodeSetup {
        self.control.setup()
    }

    fn reload(&self) -> BoxFuture<'_, Result<Reloaded, Error>> {
        self.control.clone().reload().map_err(Error::CheckFailed).boxed()
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), Error>> {
        self.control.clone().restart().map_err(Error::CheckFailed).boxed()
    }

    fn keep_countries(&self, content: manage::Upload) -> BoxFuture<'_, Result<Digest, Error>> {
        let kept = self.services.needs.files.receive(content, crate::countries::check);
        kept.map_err(|error| Error::Invalid(format!("body: {error:#}"))).boxed()
    }

    fn verify_disk(&self, disk: u64, part: u64) -> BoxFuture<'_, Result<Verified, Error>> {
        let store = self.services.store.clone();
        blocking(move || queries::caches::verify(&store, disk, part).map_err(Error::Invalid))
    }

    fn stored_as(&self, host: &Host, path: Path) -> Urls {
        serve::stored_as(&self.services.world, host, path)
    }

    fn shields_before(&self, origin: &Origin) -> String {
        serve::shields_before(&self.services.world, origin)
    }

    fn look_up<'a>(&'a self, host: &'a Host) -> BoxFuture<'a, Vec<IpAddr>> {
        site_check::look_up(host).boxed()
    }

    fn probe_origin<'a>(
        &'a self,
        origin: &'a Origin,
        host: model::Authority,
    ) -> BoxFuture<'a, Result<u16, String>> {
        site_check::probe(&self.services.outbound, origin, host).boxed()
    }

    fn function_error(&self, code: String, has_store: bool) -> BoxFuture<'_, Option<String>> {
        blocking(move || Some(trial::validate(&code, has_store).err()?.to_string()))
    }

    fn try_function(&self, trial: FunctionTrial) -> BoxFuture<'_, FunctionTried> {
        let state = self.services.follow.replica.state();
        let values = trial.store.as_ref().and_then(|store| state.store(store)).cloned();
        blocking(move || trial::run(trial, values))
    }

    fn advise(&self, evidence: Vec<Evidence>) -> BoxFuture<'_, advice::Report> {
        let (sender, report) = oneshot::channel();
        let advise = move || drop(sender.send(advice::advise(evidence)));
        // A thread of its own gives the memory back when it ends. Without one, the report is empty.
        drop(thread::Builder::new().name("advice".into()).spawn(advise));
        report.map(Result::unwrap_or_default).boxed()
    }
}

fn unacceptable(error: impl ToString) -> Error {
    Error::Unacceptable(error.to_string())
}

fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> BoxFuture<'static, T> {
    spawn_blocking(work).map(|done| done.expect("it does not panic")).boxed()
}
