//! The leader keeps the records of domains at their DNS providers.
//!
//! `probes` finds out which addresses viewers reach, and `placement::routing::AddressSelector`
//! chooses from them. `domain` says what is due for each name. `addresses` and `challenges` do that
//! in tasks of their own, so that a name or a provider that fails delays no other.

pub(crate) mod probes;
mod domain;
mod addresses;
mod challenges;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use control::State;
use dns_providers::{Client, Error};
use follow::Follow;
use follow::nodes::Nodes;
use futures_util::future::{BoxFuture, join};
use membership::{Gossip, Neighbours};
use model::dns::{DnsReport, DrainedEdge};
use model::dns_provider::DnsProvider;
use model::{DefinitionName, Host, LogPosition};
use parking_lot::Mutex;
use ports::Origins;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use wire::dns::{GetDnsReport, READ_WAIT, SetChallenge};

use crate::data::credentials::Credentials;
use domain::Domain;
use probes::Probes;

const TICK: Duration = Duration::from_millis(250);
const PROBE_PAUSE: Duration = Duration::from_secs(1);
/// A command with more domains reads only those that are not in sync, for the rate limits.
const READ_ALL_MAX: usize = 20;
/// How long a command waits for a provider that has been read before.
const REREAD_WAIT: Duration = Duration::from_secs(3);

/// The records at DNS providers. It is idle unless this node leads.
pub(crate) struct DnsRecords {
    pub(crate) follow: Arc<Follow>,
    pub(crate) nodes: Arc<dyn Nodes>,
    pub(crate) gossip: Arc<Gossip>,
    pub(crate) neighbours: Arc<Neighbours>,
    pub(crate) credentials: Credentials<model::origin::SecretValue>,
    pub(crate) origins: Arc<dyn Origins>,
    pub(crate) program: Option<PathBuf>,
    pub(crate) leader: Mutex<Leader>,
}

/// What a node remembers while it leads. Dropping it ends all writes.
#[derive(Default)]
pub(crate) struct Leader {
    providers: HashMap<DefinitionName, Arc<Provider>>,
    domains: HashMap<Host, Running>,
    probes: Probes,
}

struct Provider {
    settings: Arc<DnsProvider>,
    client: Result<Client, Error>,
}

/// A domain with its tasks, one of each kind at most.
struct Running {
    domain: Arc<Domain>,
    write: Task,
    check: Task,
    challenges: Task,
}

#[derive(Default)]
struct Task(Option<AbortOnDropHandle<()>>);

impl Task {
    /// Starts what `due` gives, unless the last task still runs.
    fn start(&mut self, due: &dyn Fn() -> Option<BoxFuture<'static, ()>>) {
        if self.0.as_ref().is_none_or(AbortOnDropHandle::is_finished) {
            self.0 = due().map(|work| AbortOnDropHandle::new(tokio::spawn(work)));
        }
    }
}

impl DnsRecords {
    /// Does the leader's work whenever this node leads, until the future is dropped.
    pub(crate) async fn keep(self: Arc<Self>) {
        let ticks = async {
            loop {
                sleep(TICK).await;
                self.tick();
            }
        };
        let probes = async {
            loop {
                if !self.leader.lock().domains.is_empty() {
                    let probes = probes::run(&self).await;
                    self.leader.lock().probes = probes;
                }
                sleep(PROBE_PAUSE).await;
            }
        };
        join(ticks, probes).await.0
    }

    fn state(&self) -> Arc<State> {
        Arc::clone(&self.follow.replica.state())
    }

    fn leads(&self) -> bool {
        self.follow.group.role().leads
    }

    fn tick(&self) {
        let state = self.state();
        let leader = &mut *self.leader.lock();
        if !self.leads() || state.dns_providers().next().is_none() {
            *leader = Leader::default();
            return;
        }
        self.update_providers(&state, leader);
        let mut before = std::mem::take(&mut leader.domains);
        // A challenge is removed even if its domain is no longer given.
        let former = state.dns_names().filter(|(host, entry)| {
            !entry.challenges.is_empty() && state.dns_provider_of(host).is_none()
        });
        let former = former.map(|(host, entry)| (host, Some(&entry.provider), None));
        let given = state.dns_domains().map(|(host, site)| (host, site.dns.as_ref(), Some(site)));
        let edges = probes::edges(self, &state);
        for (host, provider, site) in given.chain(former) {
            let Some(provider) = provider.and_then(|it| leader.providers.get(it)) else { continue };
            let known = before.remove(host).filter(|it| Arc::ptr_eq(&it.domain.provider, provider));
            let mut running = known.unwrap_or_else(|| Running {
                domain: Arc::new(Domain::new(host, provider, &self.follow)),
                write: Task::default(),
                check: Task::default(),
                challenges: Task::default(),
            });
            let domain = &running.domain;
            if let Some(site) = site {
                domain.select(leader.probes.survey(&edges, host, site, &provider.settings));
                running.write.start(&|| addresses::write_if_due(domain));
                running.check.start(&|| addresses::check_if_due(domain));
            } else {
                running.write = Task::default();
            }
            running.challenges.start(&|| challenges::update_if_due(domain));
            leader.domains.insert(host.clone(), running);
        }
    }

    fn update_providers(&self, state: &State, leader: &mut Leader) {
        let mut before = std::mem::take(&mut leader.providers);
        for settings in state.dns_providers() {
            let credential = self.credentials.find(|it| settings.accepts(it));
            let is_current = |known: &Arc<Provider>| {
                let lacked_credential = matches!(known.client, Err(Error::NoCredential));
                known.settings == *settings && !(lacked_credential && credential.is_some())
            };
            let provider = before.remove(&settings.name).filter(is_current).unwrap_or_else(|| {
                let origins = self.origins.clone();
                let client =
                    Client::new(settings, credential.as_ref(), origins, self.program.clone());
                Arc::new(Provider { settings: settings.clone(), client })
            });
            leader.providers.insert(settings.name.clone(), provider);
        }
    }

    fn domain(&self, host: &Host) -> Option<Arc<Domain>> {
        self.leader.lock().domains.get(host).map(|it| it.domain.clone())
    }

    /// Reads the domains that the query names, and describes all. `None` unless this node leads.
    pub(crate) async fn report(
        &self,
        GetDnsReport { read, after }: GetDnsReport,
    ) -> Option<DnsReport> {
        if !read.is_empty() {
            let began = Instant::now();
            drop(timeout(REREAD_WAIT, self.follow.replica.reach(after)).await);
            self.tick();
            let reads_all = read.len() <= READ_ALL_MAX;
            let domains = read.iter().filter_map(|host| self.domain(host));
            let mut open = Vec::from_iter(domains.filter(|it| it.request_read(reads_all)));
            self.tick();
            while !open.is_empty() && self.leads() {
                sleep(TICK / 5).await;
                let limit = |it: &Domain| if it.has_been_read() { REREAD_WAIT } else { READ_WAIT };
                open.retain(|it| it.awaits_read() && began.elapsed() < limit(it));
            }
        }
        self.tick();
        let state = self.state();
        let leader = self.leader.lock();
        let domains = state.dns_domains().filter_map(|(host, site)| {
            Some(leader.domains.get(host)?.domain.report(site.name.as_str()))
        });
        let mut domains = Vec::from_iter(domains);
        domains.sort_by(|one, other| one.domain.cmp(&other.domain));
        let lacking =
            leader.providers.values().filter(|it| matches!(it.client, Err(Error::NoCredential)));
        let edges = probes::edges(self, &state);
        let drained = probes::drained(&edges).into_iter().map(|(node, addresses)| {
            let cached = leader.domains.values().map(|it| it.domain.cached_for(&addresses));
            DrainedEdge {
                node: node.to_string(),
                cached_seconds: cached.max().unwrap_or_default().as_secs(),
                addresses: addresses.iter().map(ToString::to_string).collect(),
            }
        });
        // A leader without a quorum goes on leading, but writes nothing.
        (self.leads() && self.follow.leased_state().is_some()).then(|| DnsReport {
            domains,
            drained: drained.collect(),
            without_credential: model::sort::distinct(
                lacking.map(|it| it.settings.name.to_string()),
            ),
        })
    }

    /// Notes the edge's wish, and returns whether all name servers have the value.
    pub(crate) fn set_challenge(&self, query: SetChallenge) -> Result<bool, String> {
        // An edge gets nothing else into the zone.
        if query.is_wanted && self.state().acme().order(&query.host).is_none() {
            return Err("the leader knows of no order for it".to_owned());
        }
        let domain = self.domain(&query.host).ok_or("the node does not lead")?;
        challenges::request(&domain, query.value, query.is_wanted)
    }

    /// Puts the replaced records of `host` back, and returns the version of its entry.
    pub(crate) async fn restore(&self, host: Host) -> Result<LogPosition, String> {
        self.tick();
        let name = self.state().dns_name(&host).map(|it| it.provider.clone());
        let provider = name.and_then(|it| self.leader.lock().providers.get(&it).cloned());
        let provider = provider.ok_or("its [[dns_provider]] is gone: apply that again")?;
        let domain = Domain::new(&host, &provider, &self.follow);
        addresses::restore(&domain).await.map_err(|error| error.to_string())?;
        Ok(domain.entry().version)
    }
}
