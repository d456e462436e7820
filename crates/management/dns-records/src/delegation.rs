//! The records of a delegated zone: the addresses of its name servers, and then its `NS` set.
//!
//! The set is written once, and only the addresses follow health. At the end the order is the other
//! way round, and it begins only when no resolver can have a CNAME into the zone.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::dns::{Delegation, Update};
use futures_util::FutureExt;
use model::dns::{DelegationReport, DelegationState, DnsRecord, DomainState, RecordType};
use model::{DefinitionName, Host, Moment, Need};
use placement::routing::{
    AddressSelector, Demand, EdgeStatus, NameServer, Service, assign_names, survey,
};

use crate::Ports;
use crate::domain::{Domain, describe, written};
use crate::error::SyncError;
use crate::task::Task;

const NS_TTL_SECONDS: u32 = 3_600;
/// With one, that machine's end would be that of all domains.
const MACHINES_MIN: usize = 2;
/// How long edges may take to open their port, and probes to find that.
const START_TIME: Duration = Duration::from_secs(15);

/// What the leader remembers of the delegation.
pub(crate) struct Delegator {
    zone: Host,
    provider: DefinitionName,
    began: Moment,
    selector: AddressSelector,
    /// Since when no name server gives a CNAME into the zone, while that ends.
    unused_since: Option<Moment>,
    end: Task,
}

/// The names of a delegation at its provider.
struct Names<'a> {
    zone: &'a Arc<Domain>,
    servers: &'a [&'a Arc<Domain>],
}

impl Delegator {
    pub(crate) fn new(delegation: &Delegation, ports: &Ports) -> Delegator {
        Delegator {
            zone: delegation.zone.name.clone(),
            provider: delegation.provider.clone(),
            began: ports.host.now(),
            selector: AddressSelector::default(),
            unused_since: None,
            end: Task::default(),
        }
    }

    pub(crate) fn is_for(&self, delegation: &Delegation) -> bool {
        self.zone == delegation.zone.name && self.provider == delegation.provider
    }

    /// Decides what the names of the delegation should have. `None` if its provider is gone.
    pub(crate) fn tick(
        &mut self,
        delegation: &Delegation,
        domains: &BTreeMap<&Host, &Arc<Domain>>,
        edges: &[EdgeStatus],
    ) -> Option<DelegationReport> {
        let own = Vec::from_iter(delegation.hosts().flat_map(|it| domains.get(&it).copied()));
        let (zone, servers) = own.split_first()?;
        let names = Names { zone, servers };
        let (state, reason) = match zone.account.settings.delegate.as_ref() == Some(&self.zone) {
            true => {
                self.unused_since = None;
                self.keep(&names, edges)
            }
            false => {
                let reason = self.wait_until_unused(delegation, &names, domains);
                match reason {
                    Some(_) if is_delegated(zone) => drop(self.keep(&names, edges)),
                    Some(_) => own.iter().for_each(|it| it.want(Err(String::new()), Vec::new())),
                    None => self.delete(&names),
                }
                (DelegationState::Ending, reason.or_else(|| first_error(&own)))
            }
        };
        let listed = servers.iter().flat_map(|it| it.status().wanted.clone()).flatten();
        let listed = DnsRecord::addresses(&Vec::from_iter(listed));
        let listed =
            edges.iter().filter(|it| it.addresses.iter().any(|it| listed.contains(&it.ip)));
        Some(DelegationReport {
            zone: self.zone.clone(),
            provider: self.provider.to_string(),
            state,
            reason,
            name_servers: listed.map(|it| it.name.to_string()).collect(),
            proposed: Vec::new(),
            aliased: Vec::new(),
        })
    }

    fn keep(
        &mut self,
        names: &Names<'_>,
        edges: &[EdgeStatus],
    ) -> (DelegationState, Option<String>) {
        let Names { zone, servers } = *names;
        let account = &zone.account;
        let present = servers.iter().map(|it| DnsRecord::addresses(written(&it.entry())));
        let present = Vec::from_iter(present);
        let demand = Demand::of(Service::Dns, account.settings.private_addresses);
        let (survey, notes) = survey(edges, Demand { needs: &[Need::Countries], ..demand }, None);
        let all_present = present.iter().flatten().copied().collect();
        let selected = self.selector.select(account.now(), &all_present, &survey);
        let machines = machines(edges, &present, selected.clone().unwrap_or_default());
        let lack = lack(edges, machines.len(), &notes);
        let is_delegated = is_delegated(zone);
        let may_start = matches!(zone.status().error(), None | Some(SyncError::Foreign));
        let is_usable = may_start && zone.has_been_read();
        let assigned = assign_names(&present, &machines);
        for (number, name) in servers.iter().enumerate() {
            let wanted = match (&selected, &lack, assigned.get(number)) {
                (_, Some(lack), _) if !is_delegated => Err(lack.to_string()),
                _ if !is_delegated && !is_usable => Err(format!("it waits for {}", zone.host)),
                (Err(hold), ..) => Err(describe(*hold, &notes)),
                (Ok(_), _, server) => server
                    .map(|it| DnsRecord::of_addresses(&it.addresses, account.settings.ttl()))
                    .ok_or_else(|| "no name server is known".to_owned()),
            };
            name.want(wanted, Vec::new());
        }
        let is_in_sync = |it: &&Arc<Domain>| it.status().state == DomainState::InSync;
        let record =
            |it: &&Arc<Domain>| DnsRecord::new(RecordType::Ns, it.host.as_str(), NS_TTL_SECONDS);
        let wanted = match &lack {
            Some(lack) => Err(lack.to_string()),
            None if is_delegated || servers.iter().all(is_in_sync) => {
                Ok(servers.iter().map(record).collect())
            }
            None => Err("it waits for the addresses of its name servers".to_owned()),
        };
        zone.want(wanted, notes);
        match (lack, first_error(&[&[zone], servers].concat())) {
            (Some(Lack::Port(_)), _)
                if may_start && account.now().since(self.began) < START_TIME =>
            {
                (DelegationState::Starting, None)
            }
            (Some(lack), _) if may_start => (DelegationState::Blocked, Some(lack.to_string())),
            (_, Some(error)) => (DelegationState::Blocked, Some(error)),
            (_, None) if is_in_sync(&zone) => (DelegationState::Ready, None),
            (_, None) => (DelegationState::Starting, None),
        }
    }

    /// Why the zone is still needed, if it is.
    fn wait_until_unused(
        &mut self,
        delegation: &Delegation,
        names: &Names<'_>,
        domains: &BTreeMap<&Host, &Arc<Domain>>,
    ) -> Option<String> {
        let account = &names.zone.account;
        // An `NS` set that is put back may have names in the zone too.
        let all = || domains.values().filter(|it| it.host != self.zone);
        if let Some(domain) = all().find(|it| may_lead_into(it, delegation)) {
            self.unused_since = None;
            let reason = domain.report("").reason.filter(|it| !it.is_empty());
            let reason = reason.map(|it| format!(": {it}")).unwrap_or_default();
            return Some(format!("{} is still a CNAME into it{reason}", domain.host));
        }
        let waited = account.now().since(*self.unused_since.get_or_insert(account.now()));
        let cached = all().map(|it| it.cached_for(&|value| delegation.contains(value)));
        let ttl = Duration::from_secs(account.settings.ttl().into());
        let left = cached.fold(ttl.saturating_sub(waited), Duration::max);
        (is_delegated(names.zone) && !left.is_zero())
            .then(|| format!("resolvers may have CNAMEs into it for {} s", left.as_secs() + 1))
    }

    /// Gives the names what they had before, and then ends the delegation in the log.
    fn delete(&mut self, Names { zone, servers }: &Names<'_>) {
        let put_back = |domain: &Domain| {
            let entry = domain.entry();
            let is_back = matches!(domain.status().error(), Some(SyncError::Foreign))
                || (entry.pending.is_empty() || entry.written_ttl.is_some())
                    && DnsRecord::are_alike(&entry.own, &entry.replaced);
            domain.want(if is_back { Err(String::new()) } else { Ok(entry.replaced) }, Vec::new());
            is_back
        };
        if put_back(zone) && servers.iter().filter(|it| !put_back(it)).count() == 0 {
            let end = || {
                let account = zone.account.clone();
                let command = Command::DnsUpdate(Update::EndDelegation(self.zone.clone()));
                Some(async move { drop(account.commit(command).await) }.boxed())
            };
            self.end.start(&*zone.account.ports.host, &end);
        }
    }
}

/// What a delegation lacks.
#[derive(thiserror::Error, Debug)]
enum Lack {
    #[error(
        "it needs two edges in service, so that one can fail: add a machine with `shoal invite`"
    )]
    Machines,
    #[error(
        "it needs a database of locations, without which resolvers would choose edges by chance: \
         give the mesh one with `shoal import countries FILE`"
    )]
    Database,
    #[error(
        "it needs two edges that other nodes reach at port 53{0}: open that port, which an edge does \
         not use in the first two minutes after its boot, and repeat `shoal apply`"
    )]
    Port(String),
}

fn lack(edges: &[EdgeStatus], machines: usize, notes: &[String]) -> Option<Lack> {
    let in_service = || edges.iter().filter(|it| !it.is_draining);
    if in_service().count() < MACHINES_MIN {
        return Some(Lack::Machines);
    }
    if in_service().filter(|it| it.is_alive).all(|it| it.lacks.contains(&Need::Countries)) {
        return Some(Lack::Database);
    }
    let first = notes.first().map(|it| format!(" ({it})")).unwrap_or_default();
    (machines < MACHINES_MIN).then_some(Lack::Port(first))
}

/// The machines with `selected` addresses. Edges behind one address count as one. An edge that restarts
/// publishes no address for a moment, so the `present` records stand for it.
fn machines(
    edges: &[EdgeStatus],
    present: &[BTreeSet<IpAddr>],
    mut selected: BTreeSet<IpAddr>,
) -> Vec<NameServer> {
    let known = edges.iter().map(|it| {
        (Some(it.region.clone()), BTreeSet::from_iter(it.addresses.iter().map(|it| it.ip)))
    });
    let machines =
        known.chain(present.iter().map(|it| (None, it.clone()))).map(|(region, mut addresses)| {
            addresses.retain(|it| selected.remove(it));
            NameServer { region, addresses }
        });
    machines.filter(|it| !it.addresses.is_empty()).collect()
}

/// Whether the parent may refer resolvers to the mesh.
fn is_delegated(zone: &Domain) -> bool {
    let entry = zone.entry();
    !entry.pending.is_empty() || !DnsRecord::are_alike(&entry.own, &entry.replaced)
}

/// Whether the provider or one of its name servers may have a CNAME of `domain` into the zone.
fn may_lead_into(domain: &Domain, delegation: &Delegation) -> bool {
    let entry = domain.entry();
    let status = domain.status();
    let is_in_zone = |value: &str| delegation.contains(value);
    let is_listed = match &status.listing {
        Some(listing) => DnsRecord::values(&listing.records()).any(is_in_zone),
        None => entry.values().any(is_in_zone),
    };
    is_listed
        || match &status.served {
            Some(servers) => servers.iter().flat_map(|it| &it.values).any(|it| is_in_zone(it)),
            None => entry.cached_values().any(is_in_zone),
        }
}

fn first_error(names: &[&Arc<Domain>]) -> Option<String> {
    let failed = names.iter().find(|it| it.status().error().is_some())?;
    Some(format!("{}: {}", failed.host, failed.report("").reason?))
}
