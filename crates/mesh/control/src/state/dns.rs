//! The domains that sites give to DNS providers, and what the mesh has written for them.

use std::net::IpAddr;
use std::sync::Arc;

use model::dns_provider::DnsProvider;
use model::limits::routing::DNS_DOMAINS_MAX;
use model::resource::{Document, Kind};
use model::{DefinitionName, Distribution, Host, LogPosition};

use crate::command::{Change, Refusal};
use crate::dns::{self, Delegation, ManagedName, RecordDetails, Update};
use crate::state::State;

/// Domains that no site gives any more are remembered too, so that their records can be put back.
const NAMES_MAX: usize = 2 * DNS_DOMAINS_MAX;

impl State {
    /// All DNS providers.
    pub fn dns_providers(&self) -> impl Iterator<Item = &Arc<DnsProvider>> {
        self.documents(Kind::DnsProvider).filter_map(Document::as_dns_provider)
    }

    /// The domains whose records follow the edges, each with its site.
    pub fn dns_domains(&self) -> impl Iterator<Item = (&Host, &Arc<Distribution>)> {
        self.distributions().flat_map(|site| site.dns_domains().map(move |host| (host, site)))
    }

    /// The provider to which a site gives exactly this domain.
    pub fn dns_provider_of(&self, host: &Host) -> Option<&DefinitionName> {
        let (_, site) = self.with_alias(host.as_str())?;
        site.dns.as_ref().filter(|_| site.dns_domains().any(|it| it == host))
    }

    /// What the log knows about the records of `host`.
    pub fn dns_name(&self, host: &Host) -> Option<&ManagedName> {
        self.dns_names.get(host)
    }

    /// The same for all domains.
    pub fn dns_names(&self) -> impl Iterator<Item = (&Host, &ManagedName)> {
        self.dns_names.iter()
    }

    /// The details of the records that the mesh has replaced for `host`.
    pub fn dns_details(&self, host: &Host) -> Option<&RecordDetails> {
        self.dns_details.get(host)
    }

    /// The zone that a provider delegates to the mesh.
    pub fn delegation(&self) -> Option<&Arc<Delegation>> {
        self.delegation.as_ref()
    }

    /// Whether it has anything that only an [`Update`] changes.
    pub fn has_dns_updates(&self) -> bool {
        self.delegation.is_some() || !self.dns_details.is_empty()
    }

    /// Whether resolvers may ask one of `addresses` for the delegated zone.
    pub fn is_name_server(&self, addresses: &[IpAddr]) -> bool {
        let hosts = self.delegation.iter().flat_map(|it| it.name_servers());
        let mut values =
            hosts.flat_map(|it| self.dns_name(&it)).flat_map(ManagedName::cached_values);
        values.any(|it| it.parse().is_ok_and(|it| addresses.contains(&it)))
    }

    /// For how long resolvers keep the answers of the mesh's name servers, if it has any.
    pub fn dns_ttl_seconds(&self) -> Option<u32> {
        let zones = self.zone().into_iter().chain(self.delegation.as_ref().map(|it| &it.zone));
        zones.map(|it| it.ttl_seconds).max()
    }

    pub(super) fn update_dns(&mut self, update: &Update) -> Result<(), Refusal> {
        match update {
            Update::Agree(hosts) => {
                let no_zone = || Refusal::misfit("alias", "no [[dns_provider]] has `delegate`");
                let mut delegation = Delegation::clone(self.delegation().ok_or_else(no_zone)?);
                delegation.agreed.extend(hosts.iter().cloned());
                delegation
                    .agreed
                    .retain(|it| self.dns_provider_of(it) == Some(&delegation.provider));
                self.delegation = Some(Arc::new(delegation));
            }
            Update::EndDelegation(zone) => {
                let ended = self.delegation.take_if(|it| it.zone.name == *zone);
                ended.iter().flat_map(|it| it.hosts()).for_each(|it| self.forget_dns_name(&it));
                self.begin_delegation();
            }
            Update::KeepDetails(host, details) if self.dns_names.contains_key(host) => {
                self.dns_details.insert(host.clone(), details.clone());
            }
            Update::KeepDetails(..) => {}
        }
        Ok(())
    }

    /// Follows the key `delegate`, unless another zone has to end first.
    pub(super) fn begin_delegation(&mut self) {
        let Some(mut wanted) = self.dns_providers().find_map(|it| Delegation::of(it)) else {
            return;
        };
        if let Some(present) = self.delegation() {
            if (&present.zone.name, &present.provider) != (&wanted.zone.name, &wanted.provider) {
                return;
            }
            wanted.agreed.clone_from(&present.agreed);
        }
        self.delegation = Some(Arc::new(wanted));
    }

    pub(super) fn check_delegation(&self, changes: &[Change]) -> Result<(), Refusal> {
        if changes.iter().all(|it| ![Kind::DnsProvider, Kind::Distribution].contains(&it.kind())) {
            return Ok(());
        }
        let refuse = |it: &Delegation, problem: String| {
            Err(Refusal::misfit(format!("dns_provider {}: delegate", it.provider), problem))
        };
        if let Some(had) = self.delegation()
            && self.dns_providers().all(|it| it.name != had.provider)
        {
            let problem = "its delegation has not ended: apply it without this key, and wait until \
                `shoal dns status` shows none";
            return refuse(had, problem.to_owned());
        }
        let mut all = self.dns_providers().filter_map(|it| Delegation::of(it));
        let Some(wanted) = all.next() else { return Ok(()) };
        if let Some(other) = all.next() {
            return refuse(&other, format!("{} has it too: a mesh runs one zone", wanted.provider));
        }
        let hosts = Vec::from_iter(wanted.hosts());
        let mut domains =
            self.distributions().flat_map(|site| site.aliases.iter().map(move |it| (it, site)));
        match domains.find(|(it, _)| wanted.contains(it.as_str()) || hosts.contains(it)) {
            Some((host, site)) => {
                refuse(&wanted, format!("the site {} uses {host}: choose another name", site.name))
            }
            None => Ok(()),
        }
    }

    fn forget_dns_name(&mut self, host: &Host) {
        self.dns_names.remove(host);
        self.dns_details.remove(host);
    }

    pub(super) fn change_dns(
        &mut self,
        at: LogPosition,
        change: &dns::Change,
    ) -> Result<(), Refusal> {
        let dns::Change { host, known, name, .. } = change;
        if self.dns_name(host).map_or(LogPosition::ZERO, |it| it.version) != *known {
            return Err(Refusal::misfit(host, "its records were changed concurrently: try again"));
        }
        let Some(name) = name else {
            self.forget_dns_name(host);
            return Ok(());
        };
        self.dns_names.remove(host);
        if self.dns_names.len() >= NAMES_MAX {
            let delegated = Vec::from_iter(self.delegation.iter().flat_map(|it| it.hosts()));
            let is_used = |host| self.dns_provider_of(host).is_some() || delegated.contains(host);
            let unused = self.dns_names().filter(|(host, _)| !is_used(host));
            if let Some(oldest) = unused.min_by_key(|(_, it)| it.version).map(|it| it.0.clone()) {
                self.forget_dns_name(&oldest);
            }
        }
        self.dns_names.insert(host.clone(), ManagedName { version: at, ..name.clone() });
        Ok(())
    }

    pub(super) fn check_dns_domains(&self, changes: &[Change]) -> Result<(), Refusal> {
        let mut sites = changes.iter().filter_map(|it| it.document()?.as_distribution());
        let Some(site) = sites.find(|site| site.dns.is_some()) else { return Ok(()) };
        let count = self.dns_domains().count();
        if count > DNS_DOMAINS_MAX {
            let problem = format!(
                "the mesh would keep the records of {count} domains, expected at most \
                 {DNS_DOMAINS_MAX}: give the others a CNAME to one of these"
            );
            return Err(Refusal::misfit(format!("site {}: dns", site.name), problem));
        }
        Ok(())
    }
}
