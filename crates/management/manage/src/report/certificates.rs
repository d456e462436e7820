//! The state of all certificates that the mesh distributes, or still has to order.

use std::collections::BTreeMap;

use control::orders::{FirstIssued, RateLimit, next};
use control::{Held, State};
use model::sort;
use model::{CertificateOrigin, DistributionName, Host, NodeName, SecretName};
use wire::gossip::Delivery;
use wire::report::Section;

use crate::error::Error;
use crate::session::Session;
use crate::view::{CertificateStatus, HttpsDomains};

const KEY_LOST: &str = "no edge has its private key any more: import it again";

impl Session {
    /// The certificates by name, each with the live edges that lack it.
    pub fn certificates(&self) -> Vec<CertificateStatus> {
        let (state, facts) = (self.state(), self.process.facts());
        let alive = self.members.peers().into_iter().filter(|peer| peer.alive);
        let delivered = alive.filter_map(|peer| {
            let said = facts.get(&peer.name).and_then(|(said, _)| said.certificates.clone());
            // An edge that has announced its key, and not yet said anything, serves none.
            let said = said.or_else(|| state.vault().edge(&peer.name).map(|_| Delivery::default()));
            Some((peer.name, said?))
        });
        statuses(&state, &delivered.collect(), self.process.date().as_secs())
    }

    /// The domains of `site` for which any edge has a certificate.
    pub async fn https_domains(&self, site: DistributionName) -> Result<HttpsDomains, Error> {
        let session = self.narrowed(Some(&site))?;
        let responses = session.section(Section::HttpsDomains(site), |it| it.https_domains).await;
        let all = responses.into_values().flatten().flatten().map(|host| host.to_string());
        Ok(HttpsDomains { domains: sort::distinct(all) })
    }
}

fn statuses(
    state: &State,
    delivered: &BTreeMap<NodeName, Delivery>,
    date: u64,
) -> Vec<CertificateStatus> {
    let ordered = next::ordered_hosts(state);
    let mut first_issued = FirstIssued::default();
    first_issued.observe(state);
    let rate_limit = RateLimit::at(state, &first_issued, date);
    let mut all: BTreeMap<String, CertificateStatus> = ordered
        .iter()
        .map(|host| (host.to_string(), outlook(state, host, &rate_limit, date)))
        .collect();
    for (name, Held { since, certificate }) in state.certificates() {
        let lacking = delivered.iter().filter(|(_, said)| said.lacks(name, *since));
        let is_lost = state.vault().secret(&SecretName::of_certificate(name)).is_none();
        let order = all.remove(name.as_str());
        let (next_renewal, trouble) =
            order.map_or((None, None), |order| (order.next_renewal, order.last_error));
        let status = CertificateStatus {
            name: name.to_string(),
            origin: certificate.origin.as_str().to_owned(),
            hosts: certificate.hosts.iter().map(ToString::to_string).collect(),
            issuer: certificate.chain.first().and_then(|der| lint::issuer_of(der)),
            issued: Some(certificate.issued),
            expires: Some(certificate.expires),
            next_renewal,
            last_error: trouble.or_else(|| is_lost.then(|| KEY_LOST.to_owned())),
            missing_on: lacking.map(|(node, _)| node.to_string()).collect(),
        };
        all.insert(status.name.clone(), status);
    }
    all.into_values().collect()
}

/// When the certificate for `host` will be ordered or renewed, and why it is late.
fn outlook(state: &State, host: &Host, rate_limit: &RateLimit, date: u64) -> CertificateStatus {
    let (acme, open_at) = (state.acme(), rate_limit.open_at(state, host));
    let order = acme.order(host);
    let trouble = order.and_then(|order| order.trouble.as_ref());
    let is_idle = order.is_none_or(|order| order.claim.is_none());
    let is_missing = next::certificate(state, host).is_none();
    let lacks_provider = next::needs_dns(host) && state.dns_provider_of(host).is_none();
    let reason = if acme.authority().is_none() {
        Some("no ACME directory is configured: add a table [acme] to site.toml".to_owned())
    } else if next::needs_dns(host) && !next::allows_dns(state, host) {
        Some("a wildcard in the mesh's own zone cannot be ordered: import a certificate".to_owned())
    } else if trouble.is_none() && open_at > date {
        let domain = RateLimit::domain_of(host);
        Some(format!("waits for the rate limit of {domain}: acme.certificates_per_domain_per_week"))
    } else if trouble.is_none() && is_missing && is_idle && lacks_provider {
        Some("a wildcard needs a DNS provider, or an edge with a DNS hook: set `dns` or https.dns_hook".to_owned())
    } else {
        trouble.map(|trouble| trouble.reason.clone())
    };
    CertificateStatus {
        name: host.to_string(),
        origin: CertificateOrigin::Ordered.as_str().to_owned(),
        hosts: vec![host.to_string()],
        issuer: None,
        issued: None,
        expires: None,
        next_renewal: acme.authority().map(|_| next::due_at(state, host, date).max(open_at)),
        last_error: reason,
        missing_on: Vec::new(),
    }
}
