//! The records at DNS providers. The leader writes them; operators see them, agree that others'
//! records are replaced, and have those put back.

use std::collections::BTreeMap;
use std::time::Duration;

use control::dns::{self, ManagedName};
use control::{Change, Command, State};
use follow::join_all;
use model::dns::{DelegationReport, DnsReport, DomainReport, RecordType};
use model::limits::routing::{DNS_DOMAINS_MAX, DNS_RECORDS_MAX};
use model::origin::SecretValue;
use model::resource::Document;
use model::{Host, NodeName, sort};
use wire::dns::{GetDnsReport, KeepDnsCredentials, RestoreRecords};
use wire::report::{GetReport, Json, Section};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::ports::{leader, voters};
use crate::session::Session;
use crate::view::{DnsRefresh, DnsRestore, DnsStatus, DomainRecords, Trouble, WaitQuery};

/// How often and with which pause the voters or the leader are tried.
const ATTEMPTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(250);
/// A name, or an alias with its zone.
const VALUE_BYTES_MAX: usize = 400;

impl Session {
    /// What the leader knows about the caller's domains. With `check`, it first reads one of each
    /// provider, which shows whether the credential works.
    pub async fn dns_status(&self, check: bool) -> Result<DnsStatus, Error> {
        let state = self.state();
        let own =
            state.dns_domains().filter(|(_, site)| check && self.token.covers(site.name.as_str()));
        let one_each = BTreeMap::from_iter(own.map(|(host, site)| (&site.dns, host.clone())));
        self.ask_for_dns_status(one_each.into_values().collect()).await
    }

    /// Logs the agreements in `request`, and reports once the leader has read its domains.
    pub async fn refresh_dns(&self, request: DnsRefresh) -> Result<DnsStatus, Error> {
        let DnsRefresh { mut domains, replace, alias } = request;
        let state = self.log.state();
        let delegated = Vec::from_iter(state.delegation().iter().flat_map(|it| it.hosts()));
        if domains.len().max(replace.len()).max(alias.len()) > DNS_DOMAINS_MAX + delegated.len() {
            return Err(Error::Invalid(format!("domains: expected at most {DNS_DOMAINS_MAX}")));
        }
        domains.extend(replace.iter().map(|it| it.domain.clone()).chain(delegated));
        let inherited = inherited(&state, &replace);
        let changes = replace.into_iter().map(|it| self.agreement(it, &inherited));
        let changes = changes.collect::<Result<Vec<_>, _>>()?;
        if !alias.is_empty() {
            // Nodes of the last release stop at this command.
            if state.delegation().is_none() {
                return Err(Error::Invalid("alias: no [[dns_provider]] has `delegate`".to_owned()));
            }
            self.log_dns(Command::DnsUpdate(dns::Update::Agree(alias))).await?;
        }
        for logged in join_all(changes.into_iter().map(|it| self.log_dns(Command::Dns(it)))).await {
            logged?;
        }
        self.ask_for_dns_status(sort::distinct(domains)).await
    }

    /// Puts the records of a domain back, and returns them.
    pub async fn restore_dns(
        &self,
        DnsRestore { domain }: DnsRestore,
    ) -> Result<DomainRecords, Error> {
        let refuse = |why: &str| Error::Unacceptable(format!("{domain}: {why}"));
        let state = self.log.state();
        if state.dns_provider_of(&domain).is_some() {
            return Err(refuse("its records follow the edges: first remove `dns` from its site"));
        }
        let records = state.dns_name(&domain).map(|it| it.replaced.clone()).unwrap_or_default();
        if records.is_empty() {
            return Err(refuse("the mesh has replaced no records of it"));
        }
        let leader = leader(&self.members.peers()).ok_or_else(no_leader)?;
        let restored = self.nodes.ask(&leader, &RestoreRecords(domain.clone())).await;
        let known = restored.map_err(|it| it.to_string()).flatten().map_err(|it| refuse(&it))?;
        let host = domain.clone();
        self.log_dns(Command::Dns(dns::Change { host, known, name: None, is_by_operator: true }))
            .await?;
        Ok(DomainRecords { domain, records })
    }

    /// The domains whose records have been wrong for some time.
    pub(crate) async fn dns_problems(&self) -> Vec<Trouble> {
        let query = GetDnsReport { read: Vec::new(), after: self.log.state().applied() };
        let domains = self
            .ask_leader(&query)
            .await
            .unwrap_or_default()
            .domains
            .into_iter()
            .filter(|it| it.is_problem);
        let trouble = |DomainReport { domain, site, reason, .. }| {
            let what = format!("the DNS records of {domain} do not follow the edges");
            let trouble = Trouble { detail: reason, ..Trouble::new(format!("dns/{domain}"), what) };
            if site.is_empty() { trouble } else { trouble.of_site(&site) }
        };
        domains.map(trouble).collect()
    }

    /// Gives the voters the credentials of providers that are in the log. Those that miss them get
    /// them from the others.
    pub(crate) async fn deposit_dns_credentials(
        &self,
        credentials: Vec<SecretValue>,
    ) -> Result<(), Error> {
        if credentials.is_empty() {
            return Ok(());
        }
        let query = KeepDnsCredentials(credentials);
        for _ in 0..ATTEMPTS {
            let names: Vec<NodeName> = voters(self.members.peers()).map(|it| it.name).collect();
            if join_all(names.iter().map(|name| self.nodes.ask(name, &query)))
                .await
                .contains(&Ok(true))
            {
                return Ok(());
            }
            self.host.sleep(PAUSE).await;
        }
        Err(Error::DnsUnavailable(
            "the DNS provider is written, but no voter could store its credential: apply it again",
        ))
    }

    fn agreement(
        &self,
        DomainRecords { domain, records }: DomainRecords,
        inherited: &[Host],
    ) -> Result<dns::Change, Error> {
        let state = self.log.state();
        let invalid = |why: &str| Error::Invalid(format!("replace: {domain} {why}"));
        let delegation = state.delegation().filter(|it| it.hosts().any(|it| it == domain));
        let provider = state.dns_provider_of(&domain).or(delegation.map(|it| &it.provider));
        let provider = provider.ok_or_else(|| invalid("has no DNS provider"))?;
        if records.len() > DNS_RECORDS_MAX
            || records.iter().any(|it| it.value.len() > VALUE_BYTES_MAX)
        {
            return Err(invalid("has too many records, or too long ones"));
        }
        let entry =
            state.dns_name(&domain).cloned().unwrap_or_else(|| ManagedName::new(provider.clone()));
        let mut name =
            ManagedName { provider: provider.clone(), ..entry.agreed(sort::distinct(records)) };
        if inherited.contains(&domain) && name.replaced == name.own {
            name.replaced.clear();
        }
        Ok(dns::Change {
            host: domain,
            known: name.version,
            name: Some(name),
            is_by_operator: true,
        })
    }

    async fn log_dns(&self, command: Command) -> Result<(), Error> {
        self.submit(command, &WriteOptions::of(WaitQuery::default())?).await.map(drop)
    }

    async fn ask_for_dns_status(&self, read: Vec<Host>) -> Result<DnsStatus, Error> {
        let query = GetDnsReport { read, after: self.log.state().applied() };
        let deadline = self.host.now().plus(PAUSE * ATTEMPTS as u32);
        while self.host.now() < deadline {
            if let Some(records) = self.ask_leader(&query).await
                && let Some(delegation) = self.ask_for_delegation().await
            {
                return Ok(DnsStatus { records, delegation });
            }
            self.host.sleep(PAUSE).await;
        }
        Err(no_leader())
    }

    /// The outer `None` if the leader does not answer.
    async fn ask_for_delegation(&self) -> Option<Option<DelegationReport>> {
        if self.is_scoped() || self.log.state().delegation().is_none() {
            return Some(None);
        }
        let query = GetReport::of(&[Section::Delegation]);
        let Json(report) = self.nodes.ask(&leader(&self.members.peers())?, &query).await.ok()?;
        Some(report.delegation)
    }

    /// Only a mesh with a provider is asked.
    async fn ask_leader(&self, query: &GetDnsReport) -> Option<DnsReport> {
        if self.log.state().dns_providers().next().is_none() {
            return Some(DnsReport::default());
        }
        let mut report = self.nodes.ask(&leader(&self.members.peers())?, query).await.ok()??;
        if self.is_scoped() {
            report.domains.retain(|it| self.token.covers(&it.site));
            report = DnsReport { domains: report.domains, ..DnsReport::default() };
        }
        Some(report)
    }
}

/// The domains whose `shown` records are an earlier mesh's delegation of the same zone, as after a
/// restore. Putting those back would send viewers to name servers that are gone.
fn inherited(state: &State, shown: &[DomainRecords]) -> Vec<Host> {
    let Some(delegation) = state.delegation() else { return Vec::new() };
    let zone = &delegation.zone.name;
    // Nodes with `[dns]` go on answering for such a zone.
    let outlasts = state.zone().is_some_and(|it| it.name == *zone);
    let is_alias = |it: &&DomainRecords| {
        it.records.iter().any(|it| it.kind == RecordType::Cname && delegation.contains(&it.value))
    };
    let mut hosts = Vec::from_iter(
        shown.iter().filter(|it| !outlasts && is_alias(it)).map(|it| it.domain.clone()),
    );
    let mut sets = shown.iter().map(|it| &it.records).chain(state.dns_name(zone).map(|it| &it.own));
    if sets.any(|it| delegation.is_ns_set(it)) {
        hosts.extend(delegation.hosts());
    }
    hosts
}

/// The credentials that `changes` have in clear text.
pub(crate) fn credentials(changes: &[Change]) -> Vec<SecretValue> {
    let providers = changes.iter().filter_map(|it| it.document()?.as_dns_provider());
    providers.filter_map(|it| it.credential().cloned()).collect()
}

/// Warns if `change` has only the digest of a credential that the voters do not hold, as in a rollback.
pub(crate) fn lost_credential(state: &State, change: &Change) -> Option<String> {
    let mut document = change
        .document()?
        .as_dns_provider()
        .filter(|it| it.credential().is_none())
        .cloned()
        .map(Document::DnsProvider)?;
    state.complete(&mut document).ok()?;
    let new = document.as_dns_provider()?;
    let is_held = state.dns_providers().any(|it| (&it.token, &it.key) == (&new.token, &new.key));
    (!is_held && (new.token.is_some() || new.key.is_some())).then(|| {
        format!("the mesh no longer has this credential of the DNS provider {}, so no record changes: apply its file again", new.name)
    })
}

fn no_leader() -> Error {
    Error::DnsUnavailable(
        "no leader with a quorum answers, so no DNS records change: see `shoal status`",
    )
}
