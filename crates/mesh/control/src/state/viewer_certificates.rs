//! The certificates for viewers that the mesh distributes. Their private keys are in the vault.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use model::resource::{Document, Kind};
use model::{
    Certificate, CertificateChoice, CertificateName, CertificateOrigin, Distribution, Host,
    LogPosition, NamedCertificate, certificate_names,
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

    /// Checks that imported certificates cover the aliases of those distributions among `documents`
    /// that rely on them.
    pub(super) fn check_covered<'a>(
        &self,
        documents: impl Iterator<Item = &'a Document>,
    ) -> Result<(), Refusal> {
        let covered = LazyCell::new(|| {
            let hosts = self.imported().flat_map(|named| &named.certificate.hosts);
            hosts.map(Host::as_str).collect::<BTreeSet<_>>()
        });
        let relies = |distribution: &&Arc<Distribution>| {
            let choice = distribution.viewer_certificate.and_then(|terms| terms.certificate);
            choice == Some(CertificateChoice::Imported)
        };
        let is_open = |alias: &&Host| {
            alias.as_str() != "*"
                && !model::cloudfront::is_local_name(alias)
                && !certificate_names(alias.as_str()).any(|name| covered.contains(&*name))
        };
        for distribution in documents.filter_map(Document::as_distribution).filter(relies) {
            if let Some(alias) = distribution.aliases.iter().find(is_open) {
                return Err(Refusal::Uncovered {
                    distribution: distribution.name.clone(),
                    alias: alias.clone(),
                    nearest: self.nearest_certificate(alias),
                });
            }
        }
        Ok(())
    }

    /// The imported certificate with a host that is most like `alias`, to name it in an error.
    fn nearest_certificate(&self, alias: &Host) -> Option<CertificateName> {
        let likeness = |named: &&NamedCertificate| {
            let hosts = named.certificate.hosts.iter();
            hosts.map(|host| common_end(host.as_str(), alias.as_str())).max().unwrap_or_default()
        };
        self.imported().max_by_key(likeness).map(|named| named.name.clone())
    }

    fn imported(&self) -> impl Iterator<Item = &NamedCertificate> {
        let all = self.documents(Kind::Certificate).filter_map(|document| match document {
            Document::Certificate(named) => Some(named.as_ref()),
            _ => None,
        });
        all.filter(|named| named.certificate.origin == CertificateOrigin::Imported)
    }
}

/// How many bytes two names have in common at their ends.
fn common_end(one: &str, other: &str) -> usize {
    one.bytes().rev().zip(other.bytes().rev()).take_while(|(one, other)| one == other).count()
}
