//! Certificates that operators import, and the state of all that the mesh distributes.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::Readiness;
use control::acme::{Account, Change, FirstIssued, RateLimit, next};
use control::{Command, CommandId, Held, Refusal, State};
use follow::{Follow, Receipt, SubmitError};
use gateway::Pair;
use manage::view::{AuthorityRequest, CertificateRequest, CertificateStatus};
use model::{CertificateName, CertificateOrigin, Host, Level, NodeName, SecretName};
use wire::gossip::Delivery;

use crate::admin_backend::AdminBackend;
use crate::host::Machine;
use crate::vault::{Vault, VaultError};

/// How often and with which pause an import is tried while edges draw a new vault.
const ATTEMPTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(250);

/// Checks a certificate and its private key, seals the key, and puts both into the log.
pub(super) async fn import(
    follow: &Follow,
    vault: &Vault,
    id: Option<CommandId>,
    name: CertificateName,
    given: CertificateRequest,
    (level, patience): (Level, Duration),
) -> Result<Receipt, SubmitError> {
    let (chain, key) = (given.chain.as_bytes(), given.key.as_bytes());
    let pair = Pair::read(CertificateOrigin::Imported, chain, key, Machine.wall());
    let pair = pair.map_err(|error| SubmitError::Unacceptable(error.to_string()))?;
    let secret = SecretName::of_certificate(&name);
    let mut last = SubmitError::Refused(Refusal::VaultChanged);
    for _ in 0..ATTEMPTS {
        match vault.seal(&secret, &pair.key) {
            Ok(key) => {
                let (name, certificate) = (name.clone(), pair.certificate.clone());
                let command = Command::PutCertificate { name, certificate, key };
                let sent_as = id.unwrap_or_else(|| Machine.new_id());
                match follow::submit(follow, sent_as, command, level, patience).await {
                    // The log remembers the refusal under a caller's id, who has to take a new one.
                    Err(SubmitError::Refused(Refusal::VaultChanged)) if id.is_none() => {}
                    outcome => return outcome,
                }
            }
            Err(error) => last = SubmitError::Unacceptable(error.to_string()),
        }
        tokio::time::sleep(PAUSE).await;
    }
    Err(last)
}

/// Seals the key that binds the mesh's account, if there is one, and has certificates ordered.
pub(super) async fn order_from(
    follow: &Follow,
    vault: &Vault,
    id: Option<CommandId>,
    given: AuthorityRequest,
    (level, patience): (Level, Duration),
) -> Result<Receipt, SubmitError> {
    let AuthorityRequest { authority, eab_key } = given;
    let refused = |text: String| SubmitError::Unacceptable(text);
    let eab_key = eab_key.map(|text| acme::read_eab_key(&text)).transpose().map_err(refused)?;
    let seal = |key: Vec<u8>| vault.seal(&Account::eab_key_name(), &key);
    let eab_key = eab_key.map(seal).transpose().map_err(|error| refused(error.to_string()))?;
    let command = Command::Acme(Change::Use { authority, eab_key });
    follow::submit(follow, id.unwrap_or_else(|| Machine.new_id()), command, level, patience).await
}

/// Whether this node can serve the certificates of the mesh.
pub(super) fn readiness(backend: &AdminBackend) -> Readiness {
    let AdminBackend { certificate_wait, follow, vault, .. } = backend;
    let delivery = backend.delivery.load_full();
    if let Some(reason) = certificate_wait.reason(follow, vault, delivery.as_deref()) {
        return Readiness::Waiting(reason.to_owned());
    }
    match &delivery.unwrap_or_default().lacking[..] {
        [] => Readiness::Ready,
        [first, more @ ..] => Readiness::Impaired(format!(
            "it cannot serve the certificate {first}{}: see `shoal get certificates`",
            if more.is_empty() { "" } else { " and others" }
        )),
    }
}

/// The state of all certificates, of which each live edge with HTTPS has said what it serves, and
/// of those that the mesh still has to order.
pub(super) fn statuses(
    state: &State,
    delivered: &BTreeMap<NodeName, Delivery>,
) -> Vec<CertificateStatus> {
    let (ordered, date) = (next::ordered_hosts(state), Machine.since_1970().as_secs());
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
            issued: Some(certificate.issued),
            expires: Some(certificate.expires),
            next_renewal,
            last_error: trouble.or_else(|| is_lost.then(|| VaultError::NoSecret.to_string())),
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
    let reason = if acme.authority().is_none() {
        Some("nobody to order it from: add a table [acme] to site.toml".to_owned())
    } else if next::needs_dns(host) && !next::allows_dns(state, host) {
        Some("a wildcard in the mesh's own zone cannot be ordered: import a certificate".to_owned())
    } else if trouble.is_none() && open_at > date {
        let domain = RateLimit::domain_of(host);
        Some(format!("waits for the rate limit of {domain}: acme.certificates_per_domain_per_week"))
    } else if trouble.is_none() && is_missing && is_idle && next::needs_dns(host) {
        Some("a wildcard needs an edge that changes the DNS: see https.dns_hook".to_owned())
    } else {
        trouble.map(|trouble| trouble.reason.clone())
    };
    CertificateStatus {
        name: host.to_string(),
        origin: CertificateOrigin::Ordered.as_str().to_owned(),
        hosts: vec![host.to_string()],
        issued: None,
        expires: None,
        next_renewal: acme.authority().map(|_| next::due_at(state, host, date).max(open_at)),
        last_error: reason,
        missing_on: Vec::new(),
    }
}
