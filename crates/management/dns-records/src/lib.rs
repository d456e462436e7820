//! The leader keeps the records of domains at their DNS providers.
//!
//! [`Probes`] finds out which addresses of edges answer, also for the mesh's name servers.
//! `placement::routing` judges them. `plan` says which records each name should have, and
//! `delegation` does that for a delegated zone. `writes`, `checks` and `challenges` carry it out in
//! tasks of each provider, for many names at once.

mod error;
mod ports;
mod task;
mod probes;
mod account;
mod domain;
mod delegation;
mod plan;
mod wildcards;
mod writes;
mod checks;
mod challenges;

use std::sync::Arc;
use std::time::Duration;

use follow::nodes::Nodes;
use futures_util::future::{join, select};
use model::dns::{DelegationReport, DnsReport, DrainedEdge};
use model::{Host, LogPosition};
use parking_lot::Mutex;
use wire::dns::{GetDnsReport, READ_WAIT, SetChallenge};

use domain::Domain;
pub use error::Error;
use plan::Leader;
pub use ports::{
    AllFacts, Listing, Mesh, Provider, Purpose, RecordSet, Replacement, Results, ancestors,
};
pub use probes::{Probes, domains, viewer_ports};

const TICK: Duration = Duration::from_millis(250);
const PROBE_PAUSE: Duration = Duration::from_secs(1);
/// How long a command waits for a provider that has been read before.
const REREAD_WAIT: Duration = Duration::from_secs(3);

/// What the crate needs of a node.
#[derive(Clone)]
pub struct Ports {
    /// Its clock and tasks.
    pub host: Arc<dyn ::ports::Host>,
    /// Its log, gossip and providers.
    pub mesh: Arc<dyn Mesh>,
    /// The other nodes.
    pub nodes: Arc<dyn Nodes>,
}

/// The records at DNS providers. It is idle unless this node leads or is a name server.
pub struct DnsRecords {
    ports: Ports,
    /// The health of edges.
    pub probes: Arc<Probes>,
    leader: Mutex<Leader>,
}

impl DnsRecords {
    /// It does nothing until [`DnsRecords::keep`] runs.
    pub fn new(ports: Ports) -> DnsRecords {
        DnsRecords { probes: Arc::new(Probes::new(ports.clone())), ports, leader: Mutex::default() }
    }

    /// Does this node's part, until the future is dropped.
    pub async fn keep(self: Arc<Self>) {
        let Ports { host, mesh, .. } = &self.ports;
        let ticks = async {
            loop {
                host.tick(TICK).await;
                self.tick();
            }
        };
        let probes = async {
            loop {
                let writes = !self.leader.lock().domains.is_empty();
                match writes || mesh.is_name_server() {
                    true => self.probes.ask(writes),
                    false => self.probes.forget(),
                }
                host.tick(PROBE_PAUSE).await;
            }
        };
        join(ticks, probes).await.0
    }

    fn tick(&self) {
        let state = self.ports.mesh.state();
        let leader = &mut *self.leader.lock();
        match self.ports.mesh.leads() && state.dns_providers().next().is_some() {
            true => leader.tick(&self.ports, &state, &self.probes.edges(&state)),
            false => *leader = Leader::default(),
        }
    }

    fn domain(&self, host: &Host) -> Option<Arc<Domain>> {
        self.leader.lock().domains.get(host).map(|it| it.domain.clone())
    }

    /// Reads the domains that the query names, and describes all. `None` unless this node leads.
    pub async fn report(&self, GetDnsReport { read, after }: GetDnsReport) -> Option<DnsReport> {
        let Ports { host, mesh, .. } = &self.ports;
        if !read.is_empty() {
            let began = host.now();
            select(mesh.reach(after), host.sleep(REREAD_WAIT)).await;
            self.tick();
            let domains = read.iter().filter_map(|host| self.domain(host));
            let mut open = Vec::from_iter(domains.filter(|it| it.request_read()));
            self.tick();
            while !open.is_empty() && mesh.leads() {
                host.sleep(TICK / 5).await;
                let limit = |it: &Domain| if it.has_been_read() { REREAD_WAIT } else { READ_WAIT };
                open.retain(|it| it.awaits_read() && host.now().since(began) < limit(it));
            }
        }
        self.tick();
        let leader = self.leader.lock();
        let domains = || leader.domains.values().map(|it| &it.domain);
        let lacking = leader.accounts().filter(|it| matches!(it.client, Err(Error::NoCredential)));
        let edges = self.probes.edges(&mesh.state());
        let drained = probes::drained(&edges).into_iter().map(|(node, addresses)| DrainedEdge {
            node: node.to_string(),
            cached_seconds: domains()
                .map(|it| it.cached_for(&|value| addresses.iter().any(|it| it == value)).as_secs())
                .max()
                .unwrap_or_default(),
            addresses,
        });
        // A leader without a quorum goes on leading, but writes nothing.
        (mesh.leads() && mesh.has_lease()).then(|| DnsReport {
            domains: leader.domains.values().filter_map(|it| it.report()).collect(),
            drained: drained.collect(),
            without_credential: lacking.map(|it| it.settings.name.to_string()).collect(),
        })
    }

    /// How far the delegation is, if there is one and this node leads.
    pub fn delegation(&self) -> Option<DelegationReport> {
        self.tick();
        self.leader.lock().delegation_report.clone()
    }

    /// Notes the edge's wish, and returns whether the CA can find the value.
    pub fn set_challenge(&self, query: SetChallenge) -> Result<bool, String> {
        // An edge gets nothing else into the zone.
        if query.is_wanted && self.ports.mesh.state().acme().order(&query.host).is_none() {
            return Err("the leader knows of no order for it".to_owned());
        }
        let domain = self.domain(&query.host).ok_or("the node does not lead")?;
        challenges::request(&domain, query.value, query.is_wanted)
    }

    /// Puts the replaced records of `host` back, and returns the version of its entry.
    pub async fn restore(&self, host: Host) -> Result<LogPosition, String> {
        self.tick();
        let state = self.ports.mesh.state();
        if state.delegation().is_some_and(|it| it.hosts().any(|it| it == host)) {
            return Err("it belongs to the delegation: remove `delegate`".to_owned());
        }
        let name = state.dns_name(&host).map(|it| &it.provider);
        let account =
            self.leader.lock().accounts().find(|it| Some(&it.settings.name) == name).cloned();
        let account = account.ok_or("its [[dns_provider]] is gone: apply that again")?;
        let domain = self.domain(&host);
        let domain = domain.unwrap_or_else(|| Domain::new(&host, Purpose::Addresses, &account));
        writes::restore(&domain).await.map_err(|error| error.to_string())?;
        Ok(domain.entry().version)
    }
}
