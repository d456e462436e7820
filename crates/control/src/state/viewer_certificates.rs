//! The certificates for viewers that the mesh distributes. Their private keys are in the vault.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use model::limits::secrets::{CERTIFICATE_BYTES_MAX, CERTIFICATES_MAX};
use model::{
    Certificate, CertificateChoice, CertificateName, CertificateOrigin, Distribution, Host,
    LogPosition, Sealed, SecretName, certificate_names,
};
use serde::{Deserialize, Serialize};

use crate::command::Refusal;
use crate::state::State;
use crate::vault::Vault;

/// A certificate in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Held {
    /// The position at which it was last put there.
    pub since: LogPosition,
    /// The certificate.
    pub certificate: Arc<Certificate>,
}

impl State {
    /// The keys of edges, and the secrets that only they can read.
    pub fn vault(&self) -> &Vault {
        &self.vault
    }

    /// All certificates for viewers, by name.
    pub fn certificates(&self) -> impl Iterator<Item = (&CertificateName, &Held)> {
        self.certificates.iter()
    }

    /// The certificate of that name.
    pub fn certificate(&self, name: &CertificateName) -> Option<&Held> {
        self.certificates.get(name)
    }

    /// An ordered certificate never replaces an imported one.
    pub(super) fn put_certificate(
        &mut self,
        at: LogPosition,
        name: &CertificateName,
        certificate: &Certificate,
        key: &Sealed,
    ) -> Result<(), Refusal> {
        let known = self.certificates.get(name).map(|held| held.certificate.origin);
        let is_ordered = certificate.origin == CertificateOrigin::Ordered;
        if is_ordered && known == Some(CertificateOrigin::Imported) {
            return Err(Refusal::CertificateImported(name.clone()));
        }
        if known.is_none() && self.certificates.len() >= CERTIFICATES_MAX {
            return Err(Refusal::CertificatesFull(CERTIFICATES_MAX as u64));
        }
        let chain = certificate.chain.iter().map(Vec::len);
        let hosts = certificate.hosts.iter().map(|host| host.as_str().len());
        if chain.chain(hosts).sum::<usize>() > CERTIFICATE_BYTES_MAX {
            let problem = format!("too long, expected at most {CERTIFICATE_BYTES_MAX} bytes");
            return Err(Refusal::Misfit { key: format!("certificate {name}"), problem });
        }
        let held = Held { since: at, certificate: Arc::new(certificate.clone()) };
        let next = self.certificates.update(name.clone(), held);
        if known.is_some() {
            check_aliases(self.distributions.iter().map(Arc::as_ref), &next)?;
        }
        self.vault.put(at, &SecretName::of_certificate(name), key)?;
        self.certificates = next;
        Ok(())
    }

    pub(super) fn delete_certificate(
        &mut self,
        at: LogPosition,
        name: &CertificateName,
    ) -> Result<(), Refusal> {
        if !self.certificates.contains_key(name) {
            return Err(Refusal::NoSuchCertificate(name.clone()));
        }
        let next = self.certificates.without(name);
        check_aliases(self.distributions.iter().map(Arc::as_ref), &next)?;
        self.vault.remove(at, &SecretName::of_certificate(name));
        self.certificates = next;
        Ok(())
    }

    /// Checks that imported certificates cover the aliases of those `distributions` that rely on
    /// them.
    pub(super) fn check_covered(&self, distributions: &[Distribution]) -> Result<(), Refusal> {
        check_aliases(distributions.iter(), &self.certificates)
    }
}

fn check_aliases<'a>(
    distributions: impl Iterator<Item = &'a Distribution>,
    certificates: &OrdMap<CertificateName, Held>,
) -> Result<(), Refusal> {
    let is_imported = |held: &&Held| held.certificate.origin == CertificateOrigin::Imported;
    let imported = certificates.values().filter(is_imported);
    let hosts = imported.flat_map(|held| &held.certificate.hosts).map(Host::as_str);
    let covered = LazyCell::new(|| hosts.collect::<BTreeSet<&str>>());
    let relies = |distribution: &&Distribution| {
        let choice = distribution.viewer_certificate.and_then(|terms| terms.certificate);
        choice == Some(CertificateChoice::Imported)
    };
    for distribution in distributions.filter(relies) {
        let is_open = |alias: &&Host| {
            alias.as_str() != "*"
                && !certificate_names(alias.as_str()).any(|name| covered.contains(&*name))
        };
        if let Some(alias) = distribution.aliases.iter().find(is_open) {
            return Err(Refusal::Uncovered {
                distribution: distribution.name.clone(),
                alias: alias.clone(),
                nearest: nearest(alias, certificates),
            });
        }
    }
    Ok(())
}

/// The imported certificate with a host that is most like `alias`, to name it in an error.
fn nearest(alias: &Host, certificates: &OrdMap<CertificateName, Held>) -> Option<CertificateName> {
    let likeness = |held: &Held| {
        let hosts = held.certificate.hosts.iter();
        hosts.map(|host| common_end(host.as_str(), alias.as_str())).max().unwrap_or_default()
    };
    let imported = certificates
        .iter()
        .filter(|(_, held)| held.certificate.origin == CertificateOrigin::Imported);
    imported.max_by_key(|(_, held)| likeness(held)).map(|(name, _)| name.clone())
}

/// How many bytes two names have in common at their ends.
fn common_end(one: &str, other: &str) -> usize {
    one.bytes().rev().zip(other.bytes().rev()).take_while(|(one, other)| one == other).count()
}
