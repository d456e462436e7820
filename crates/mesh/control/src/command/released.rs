//! Translates the commands that released versions have for each kind of resource into changes.

use std::collections::BTreeMap;

use model::resource::{Document, Key};
use model::sort::CollectTree;
use model::{Certificate, CertificateName, Distribution, NamedCertificate, Sealed};

use super::{Change, Command, Condition, Site};
use crate::acme;

impl Command {
    /// The changes that it stands for. Those of functions and stores are not among them: they
    /// depend on the state.
    pub(crate) fn changes(&self) -> Vec<Change> {
        match self {
            Command::Apply(batch) => batch.changes.clone(),
            Command::PutDistribution(given) => vec![Change::put(given.clone())],
            Command::PutDistributions { distributions, known } => {
                replacing(documents(distributions), documents(known))
            }
            Command::PutSite { given, known } => given.changes(known),
            Command::PutCertificate { name, certificate, key } => {
                vec![Change::put_certificate(name, certificate, key)]
            }
            Command::DeleteDistribution(name) => vec![Change::delete(name.into())],
            Command::DeleteDefinition(definition) => vec![Change::delete(definition.into())],
            Command::DeleteCertificate(name) => vec![Change::delete(name.into())],
            Command::Acme(acme::Change::Use { authority, eab_key }) => {
                vec![Change::put(authority.clone()).with_secret(eab_key.clone())]
            }
            Command::Acme(acme::Change::Stop) => vec![Change::delete(Key::acme())],
            _ => Vec::new(),
        }
    }
}

impl Change {
    /// Adds or replaces a certificate, with its sealed private `key`.
    pub(crate) fn put_certificate(
        name: &CertificateName,
        given: &Certificate,
        key: &Sealed,
    ) -> Change {
        let named = NamedCertificate { name: name.clone(), certificate: given.clone().into() };
        Change::put(named).with_secret(Some(key.clone()))
    }
}

impl Site {
    /// Puts all of it, provided that what it replaces is as in `known`.
    pub fn changes(&self, known: &Site) -> Vec<Change> {
        replacing(self.documents(), known.documents())
    }

    fn documents(&self) -> impl Iterator<Item = Document> {
        self.definitions.documents().chain(documents(&self.distributions))
    }
}

fn documents(distributions: &[Distribution]) -> impl Iterator<Item = Document> {
    distributions.iter().cloned().map(Document::from)
}

fn replacing(
    given: impl Iterator<Item = Document>,
    known: impl Iterator<Item = Document>,
) -> Vec<Change> {
    let known: BTreeMap<Key, Document> = known.map(|one| (one.key(), one)).collect_tree();
    let put = |document: Document| {
        let known = known.get(&document.key()).cloned();
        Change::put(document).only_if(known.map_or(Condition::Absent, Condition::Equals))
    };
    given.map(put).collect()
}
