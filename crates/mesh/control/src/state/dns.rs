//! The domains that sites give to DNS providers, and what the mesh has written for them.

use std::sync::Arc;

use model::dns_provider::DnsProvider;
use model::limits::routing::DNS_DOMAINS_MAX;
use model::resource::{Document, Kind};
use model::{DefinitionName, Distribution, Host, LogPosition};

use crate::command::{Change, Refusal};
use crate::dns::{self, ManagedName};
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

    pub(super) fn change_dns(
        &mut self,
        at: LogPosition,
        change: &dns::Change,
    ) -> Result<(), Refusal> {
        let dns::Change { host, known, name, .. } = change;
        if self.dns_name(host).map_or(LogPosition::ZERO, |it| it.version) != *known {
            return Err(Refusal::misfit(host, "its records were changed concurrently: try again"));
        }
        self.dns_names.remove(host);
        let Some(name) = name else { return Ok(()) };
        if self.dns_names.len() >= NAMES_MAX {
            let unused = self.dns_names().filter(|(host, _)| self.dns_provider_of(host).is_none());
            if let Some(oldest) = unused.min_by_key(|(_, it)| it.version).map(|it| it.0.clone()) {
                self.dns_names.remove(&oldest);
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
