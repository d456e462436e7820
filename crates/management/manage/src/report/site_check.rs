//! What a site needs beside its own settings: ports and files of edges, a CA, the DNS, its origin.

use std::net::IpAddr;

use follow::Peer;
use follow::join_all;
use futures_util::future::join;
use model::resource::{Document, Key};
use model::{Authority, Host, Origin, Tier, sort};
use model::{Need, protocol};
use wire::report::Section;

use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{
    Capabilities, CheckResult, HashedPassword, NodeLocalOrigins, SiteCheck, SiteCheckRequest,
    Tunnels,
};

const DOMAINS_MAX: u64 = 10;
/// bcrypt ignores what is beyond.
const PASSWORD_BYTES_MAX: u64 = 72;

impl Session {
    /// What the mesh offers to sites.
    pub async fn capabilities(&self) -> Capabilities {
        let facts = self.process.facts();
        let lacks_https = |name: &_| facts.get(name).is_some_and(|(it, _)| it.https_port.is_none());
        let edges = self.members.peers().into_iter();
        let edges = edges.filter(|it| it.alive && it.tiers.contains(Tier::Edge)).map(|it| it.name);
        let edges_without_https = edges.filter(lacks_https).map(|it| it.to_string()).collect();
        let reports = self.reports(&[Section::Capabilities]).await;
        let state = self.state();
        let local_origins = state.roster().map(|member| {
            let report = reports.get(&member.name).and_then(|it| it.as_ref().ok());
            NodeLocalOrigins {
                node: member.name.to_string(),
                region: member.region.to_string(),
                sites: report.map(|it| it.local_origins.clone()),
            }
        });
        let edges_without_countries = self.nodes_without(Need::Countries);
        // Nodes of the last release do not say.
        let says = |it: &Peer| it.protocol.is_some_and(protocol::has::<8>);
        let edges = self.members.peers().into_iter();
        let edges = edges.filter(|it| it.alive && it.tiers.contains(Tier::Edge) && says(it));
        let mut edges_with_countries = Vec::from_iter(edges.map(|it| it.name.to_string()));
        edges_with_countries.retain(|name| !edges_without_countries.contains(name));
        let names = self
            .members
            .peers()
            .into_iter()
            .flat_map(|it| [it.name.to_string(), it.region.to_string()]);
        Capabilities {
            nodes_and_regions: sort::distinct(names),
            local_origins: local_origins.collect(),
            has_certificate_authority: self.state().resource(&Key::acme()).is_some(),
            edges_without_https,
            edges_with_countries,
            edges_without_countries,
        }
    }

    /// The warnings about `sites` and `definitions` that depend on the rest of the mesh.
    pub async fn mesh_warnings(&self, sites: &[Document], definitions: &[Document]) -> Vec<String> {
        let state = self.state();
        let is_replaced = |name: &str| sites.iter().any(|site| site.name() == name);
        let others = state.distributions().filter(|site| !is_replaced(site.name.as_str()));
        let others = others.map(|site| Document::Distribution(site.clone()));
        let all: Vec<_> = others.chain(sites.iter().cloned()).collect();
        let mut found = lint::unused_lists(definitions, &all);
        let mut sites = sites.iter().filter_map(Document::as_distribution);
        for site in sites.clone() {
            found.extend(Tunnels::missing(site, |tunnel| state.has_tunnel(&site.name, tunnel)));
        }
        if sites.clone().any(|site| Capabilities::matter_to(site)) {
            let capabilities = self.capabilities().await;
            found.extend(sites.by_ref().flat_map(|site| capabilities.warnings(site)));
        }
        found
    }

    /// Looks up the domains of a site, and asks its origin.
    pub async fn check_site(&self, request: SiteCheckRequest) -> Result<SiteCheck, Error> {
        check_range("domains", request.domains.len() as u64, DOMAINS_MAX)?;
        let hosts = request.domains.iter().map(|domain| Host::from_input(domain));
        let hosts = hosts.collect::<Result<Vec<_>, _>>()?;
        let origin = Origin::from_input(&request.origin)?;
        let domains = join_all(hosts.iter().map(|host| self.check_domain(host)));
        let (domains, origin) = join(domains, self.check_origin(&origin, &hosts)).await;
        Ok(SiteCheck { domains, origin })
    }

    /// Hashes a password for `basic_auth`.
    pub fn hash_password(&self, password: &str) -> Result<HashedPassword, Error> {
        check_range("password: bytes", password.len() as u64, PASSWORD_BYTES_MAX)?;
        Ok(HashedPassword { hash: self.keys.hash_password(password)? })
    }

    async fn check_domain(&self, host: &Host) -> CheckResult {
        let fronts = self.process.facts().into_values().filter_map(|(facts, _)| facts.front);
        let edges: Vec<IpAddr> = fronts.flat_map(|front| front.addresses).collect();
        let found = self.process.look_up(host).await;
        let list =
            |all: &[IpAddr]| all.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(", ");
        let public = sort::distinct(edges.iter().copied().filter(|it| !it.is_loopback()));
        let ours = if public.is_empty() { "this machine".to_owned() } else { list(&public) };
        let ok = !found.is_empty() && found.iter().all(|address| edges.contains(address));
        let message = match ok {
            true => format!("{host} points to this mesh."),
            false if found.is_empty() => format!(
                "{host} has no address. Add an A record for the public address of an edge ({ours}); \
                 until then, no certificate can be ordered."
            ),
            false => format!(
                "{host} points to {}. Unless that leads to an edge ({ours}), viewers and the CA do \
                 not reach this mesh.",
                list(&found)
            ),
        };
        CheckResult { ok, message }
    }

    async fn check_origin(&self, origin: &Origin, hosts: &[Host]) -> CheckResult {
        if origin.local().is_some() {
            let message = format!(
                "{} is not checked. Unless all nodes have it, add via=NODE.",
                origin.server()
            );
            return CheckResult { ok: true, message };
        }
        let named = hosts.iter().find(|host| !host.as_str().contains('*')).cloned();
        let asked = named.or_else(|| origin.own_host()).map(Authority::from);
        let status = match asked {
            Some(asked) => self.process.probe_origin(origin, origin.host_for(&asked)).await,
            None => Err("its name is no host".to_owned()),
        };
        let server = origin.server();
        let message = match &status {
            Ok(status) => format!("The origin {server} answers with {status}."),
            Err(cause) => format!("{} gets no answer from {server}: {cause}.", self.me.name),
        };
        CheckResult { ok: status.is_ok_and(|status| status < 500), message }
    }
}
