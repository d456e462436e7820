//! Which names the leader keeps, and which records those of sites should have.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use control::State;
use control::dns::Delegation;
use model::dns::{DelegationReport, DelegationState, DnsRecord, DomainReport, RecordType};
use model::{DefinitionName, Distribution, Host, Moment};
use placement::routing::{AddressSelector, Demand, EdgeStatus, Service, survey};

use crate::account::Account;
use crate::delegation::Delegator;
use crate::domain::{Domain, Wanted, describe, written};
use crate::error::{Error, SyncError};
use crate::ports::Purpose;
use crate::task::Task;
use crate::{Ports, challenges, checks, writes};

/// Batches of one provider at once, so that one that waits does not hold up a failover.
const BATCHES_MAX: usize = 4;
/// How often a name is read without another reason, to learn that the credential has stopped working.
const CREDENTIAL_CHECK: Duration = Duration::from_secs(120);

/// What a node remembers while it leads. Dropping it ends all writes.
#[derive(Default)]
pub(crate) struct Leader {
    providers: BTreeMap<DefinitionName, RunningAccount>,
    pub(crate) domains: BTreeMap<Host, RunningDomain>,
    delegator: Option<Delegator>,
    pub(crate) delegation_report: Option<DelegationReport>,
}

struct RunningAccount {
    account: Arc<Account>,
    batches: [Task; BATCHES_MAX],
    check: Task,
    credential_checked_at: Option<Moment>,
}

pub(crate) struct RunningDomain {
    pub(crate) domain: Arc<Domain>,
    role: Role,
    selector: AddressSelector,
    challenges: Task,
}

/// Why the leader keeps a name.
enum Role {
    /// A site gives it to the provider.
    Site(Arc<Distribution>),
    /// It is the delegated zone, or the name of one of its servers.
    Delegation,
    /// No site gives it to this provider any more, but it still has a challenge, or may lead into the
    /// delegated zone.
    Former,
}

impl Leader {
    pub(crate) fn accounts(&self) -> impl Iterator<Item = &Arc<Account>> {
        self.providers.values().map(|it| &it.account)
    }

    /// Decides what each name should have, and starts what is due.
    pub(crate) fn tick(&mut self, ports: &Ports, state: &State, edges: &[EdgeStatus]) {
        self.update_accounts(ports, state);
        self.update_domains(state);
        let delegation = state.delegation().map(|it| &**it);
        self.delegator.take_if(|it| delegation.is_none_or(|present| !it.is_for(present)));
        self.delegation_report = delegation.and_then(|delegation| {
            let delegator = self.delegator.get_or_insert_with(|| Delegator::new(delegation, ports));
            let domains = self.domains.iter().map(|(host, it)| (host, &it.domain));
            delegator.tick(delegation, &domains.collect(), edges)
        });
        for running in self.domains.values_mut() {
            running.plan(edges, delegation.zip(self.delegation_report.as_mut()));
            let domain = &running.domain;
            running.challenges.start(&*ports.host, &|| challenges::update_if_due(domain));
        }
        for running in self.providers.values_mut() {
            let own = self
                .domains
                .values()
                .filter(|it| Arc::ptr_eq(&it.domain.account, &running.account));
            running.start_tasks(&Vec::from_iter(own));
        }
    }

    fn update_accounts(&mut self, ports: &Ports, state: &State) {
        let mut before = std::mem::take(&mut self.providers);
        for settings in state.dns_providers() {
            let is_current = |RunningAccount { account, .. }: &RunningAccount| {
                let lacked_credential = matches!(account.client, Err(Error::NoCredential));
                account.settings == *settings
                    && !(lacked_credential && ports.mesh.connect(settings).is_ok())
            };
            let running = before.remove(&settings.name).filter(is_current);
            let running = running.unwrap_or_else(|| RunningAccount {
                account: Arc::new(Account::new(settings, ports)),
                batches: Default::default(),
                check: Task::default(),
                credential_checked_at: None,
            });
            self.providers.insert(settings.name.clone(), running);
        }
    }

    fn update_domains(&mut self, state: &State) {
        let mut before = std::mem::take(&mut self.domains);
        for (host, (provider, role)) in roles(state) {
            let Some(RunningAccount { account, .. }) = self.providers.get(provider) else {
                continue;
            };
            let delegated = state.delegation().filter(|it| it.provider == *provider);
            let purpose = match (&role, delegated) {
                (Role::Delegation, Some(it)) if it.zone.name == host => Purpose::Delegation,
                (Role::Site(_), Some(_)) if !host.as_str().starts_with("*.") => Purpose::Alias,
                _ => Purpose::Addresses,
            };
            let is_current = |RunningDomain { domain, .. }: &RunningDomain| {
                Arc::ptr_eq(&domain.account, account)
                    && (domain.purpose == purpose || domain.purpose == Purpose::Alias)
            };
            let running = match before.remove(&host).filter(is_current) {
                Some(running) => RunningDomain { role, ..running },
                None => RunningDomain {
                    domain: Domain::new(&host, purpose, account),
                    role,
                    selector: AddressSelector::default(),
                    challenges: Task::default(),
                },
            };
            self.domains.insert(host, running);
        }
    }
}

/// All names that the leader keeps, each with its provider.
fn roles(state: &State) -> BTreeMap<Host, (&DefinitionName, Role)> {
    let mut roles = BTreeMap::new();
    for (host, site) in state.dns_domains() {
        roles.extend(site.dns.iter().map(|it| (host.clone(), (it, Role::Site(site.clone())))));
    }
    let delegation = state.delegation();
    let is_in_zone = |value| delegation.is_some_and(|it| it.contains(value));
    for (host, entry) in state.dns_names() {
        let is_former = match state.dns_provider_of(host) {
            // It moves to the other provider once it has its addresses back.
            Some(given) => *given != entry.provider && entry.values().any(is_in_zone),
            None => !entry.challenges.is_empty() || entry.cached_values().any(is_in_zone),
        };
        roles.extend(is_former.then(|| (host.clone(), (&entry.provider, Role::Former))));
    }
    if let Some(delegation) = delegation {
        roles.extend(delegation.hosts().map(|it| (it, (&delegation.provider, Role::Delegation))));
    }
    roles
}

impl RunningAccount {
    fn start_tasks(&mut self, domains: &[&RunningDomain]) {
        let host = &*self.account.ports.host;
        let now = host.now();
        if self.credential_checked_at.is_none_or(|at| now.since(at) >= CREDENTIAL_CHECK)
            && let Some(first) = domains.iter().find(|it| matches!(it.role, Role::Site(_)))
            && self.account.client.is_ok()
        {
            self.credential_checked_at = Some(now);
            first.domain.status().reads_requested += 1;
        }
        let domains = Vec::from_iter(domains.iter().map(|it| &it.domain));
        // The first free task takes all that are due.
        let is_taken = std::cell::Cell::new(false);
        for batch in &mut self.batches {
            batch.start(host, &|| {
                (!is_taken.replace(true)).then(|| writes::batch_if_due(&domains))?
            });
        }
        self.check.start(host, &|| checks::batch_if_due(&domains));
    }
}

impl RunningDomain {
    pub(crate) fn report(&self) -> Option<DomainReport> {
        match &self.role {
            Role::Site(site) => Some(self.domain.report(site.name.as_str())),
            Role::Delegation => Some(self.domain.report("")),
            Role::Former => None,
        }
    }

    fn plan(&mut self, edges: &[EdgeStatus], zone: Option<(&Delegation, &mut DelegationReport)>) {
        let RunningDomain { domain, role, selector, .. } = self;
        let settings = &domain.account.settings;
        let entry = domain.entry();
        let zone = zone.filter(|(it, _)| it.provider == settings.name);
        let mut demand = Demand::of(Service::Http, settings.private_addresses);
        let mut addresses = |demand, host| {
            let (survey, notes) = survey(edges, demand, host);
            let present = DnsRecord::addresses(written(&entry));
            let selected = selector.select(domain.account.now(), &present, &survey);
            let records = selected.map(|it| DnsRecord::of_addresses(&it, settings.ttl()));
            (records.map_err(|hold| describe(hold, &notes)), notes)
        };
        match role {
            Role::Delegation => {}
            Role::Former => {
                match zone.filter(|(zone, _)| entry.values().any(|it| zone.contains(it))) {
                    Some((_, report)) => {
                        report.aliased.push(domain.host.clone());
                        domain.want(addresses(demand, None).0, Vec::new());
                    }
                    None => domain.want(Err(String::new()), Vec::new()),
                }
            }
            Role::Site(site) => {
                let needs = Vec::from_iter(site.needs());
                if site.viewer_certificate.is_some_and(|it| it.certificate.is_some()) {
                    demand.service = Service::Https;
                }
                let regions = &site.dns_regions;
                let demand =
                    Demand { price_class: site.price_class, needs: &needs, regions, ..demand };
                let (mut wanted, mut notes) = addresses(demand, Some(&domain.host));
                if let Some((delegation, report)) = zone {
                    wanted = alias(domain, site, delegation, report, wanted, &mut notes);
                }
                domain.want(wanted, notes);
            }
        }
    }
}

/// The CNAME into the delegated zone if `domain` should have it, and otherwise its `addresses`. Health
/// only delays the first CNAME: a provider that switches may give an empty answer meanwhile.
fn alias(
    domain: &Domain,
    site: &Distribution,
    delegation: &Delegation,
    report: &mut DelegationReport,
    addresses: Wanted,
    notes: &mut Vec<String>,
) -> Wanted {
    if domain.purpose != Purpose::Alias {
        return addresses;
    }
    let entry = domain.entry();
    let status = domain.status();
    let is_foreign = matches!(status.error(), Some(SyncError::Foreign));
    let listed = status.listing.as_ref().map(|it| it.records());
    let present = listed.as_ref().filter(|_| !is_foreign).unwrap_or(&entry.own);
    let is_alias = !is_foreign && DnsRecord::values(present).any(|it| delegation.contains(it));
    let target = format!("{}.{}", site.name, delegation.zone.name);
    let cname = vec![DnsRecord::new(RecordType::Cname, &target, domain.account.settings.ttl())];
    report.aliased.extend(is_alias.then(|| domain.host.clone()));
    if report.state == DelegationState::Ending {
        return addresses;
    }
    // That of an earlier mesh leads to name servers that may be gone.
    let is_inherited = entry.written_ttl.is_none() && entry.pending.is_empty();
    if is_alias && !is_inherited {
        return Ok(cname);
    }
    if let Some(obstacle) = status.alias_obstacle() {
        notes.push(format!("it keeps addresses, since {obstacle}"));
        return addresses;
    }
    if !delegation.agreed.contains(&domain.host) {
        report.proposed.extend(listed.map(|_| domain.host.clone()));
        return addresses;
    }
    match report.state {
        DelegationState::Ready => addresses.map(|_| cname),
        // The records of others are replaced once, and not twice.
        DelegationState::Starting if entry.written_ttl.is_none() && !entry.own.is_empty() => {
            Err("it waits for the delegation".to_owned())
        }
        _ => addresses,
    }
}
