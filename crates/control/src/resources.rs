//! Everything that operators configure, read as rows of one table.

use std::sync::Arc;

use model::resource::{Document, Key, Kind, Resource, Version};
use model::{Definitions, FunctionCode, FunctionStages, NamedCertificate, Store};

use crate::command::Refusal;
use crate::functions::{Function, Stages};
use crate::state::State;

impl State {
    /// The documents of a kind, by name.
    pub fn documents(&self, kind: Kind) -> Vec<Document> {
        match kind {
            Kind::Distribution => {
                self.distributions().cloned().map(Document::Distribution).collect()
            }
            Kind::Function => self.functions().map(|stages| function(stages).into()).collect(),
            Kind::Store => {
                self.stores().map(|(name, _)| Store { name: name.clone() }.into()).collect()
            }
            Kind::Certificate => {
                let all = self.certificates().map(|(name, held)| NamedCertificate {
                    name: name.clone(),
                    certificate: held.certificate.clone(),
                });
                all.map(Document::from).collect()
            }
            Kind::Acme => self.acme().authority().cloned().map(Into::into).into_iter().collect(),
            _ => Definitions::documents(&self.definitions())
                .filter(|document| document.kind() == kind)
                .collect(),
        }
    }

    /// The document of one resource.
    pub fn document(&self, kind: Kind, name: &str) -> Option<Document> {
        if kind == Kind::Distribution {
            return self.distribution(&name.parse().ok()?).cloned().map(Document::Distribution);
        }
        self.documents(kind).into_iter().find(|document| document.name() == name)
    }

    /// The resources of a kind, by name.
    pub fn resources(&self, kind: Kind) -> impl Iterator<Item = Resource> {
        self.documents(kind).into_iter().map(|document| self.row(document))
    }

    /// One resource.
    pub fn resource(&self, key: &Key) -> Option<Resource> {
        self.document(key.kind(), key.name()).map(|document| self.row(document))
    }

    /// The digest is keyed, since a document may hold secrets that its readers do not see.
    pub(crate) fn version(&self, document: &Document) -> Version {
        Version(self.secret().mark(&serde_json::to_string(document).unwrap_or_default()))
    }

    fn row(&self, document: Document) -> Resource {
        Resource {
            kind: document.kind(),
            id: format!("{:016X}", self.secret().mark(&document.key().to_string())),
            name: document.name().to_owned(),
            version: self.version(&document),
            tags: Default::default(),
            author: None,
            time: None,
            document,
        }
    }
}

impl Refusal {
    /// Says that there is no such resource.
    pub fn missing(key: Key) -> Refusal {
        let named = match key.kind() {
            Kind::Distribution => key.name().parse().ok().map(Refusal::NoSuchDistribution),
            Kind::Certificate => key.name().parse().ok().map(Refusal::NoSuchCertificate),
            _ => key.as_definition().map(Refusal::NoSuchDefinition),
        };
        named.unwrap_or(Refusal::NoSuchResource(key))
    }

    /// Says that a resource is not as a writer expected.
    pub(crate) fn changed(key: &Key) -> Refusal {
        let named = match key.kind() {
            Kind::Distribution => key.name().parse().ok().map(Refusal::DistributionChanged),
            _ => key.as_definition().map(Refusal::DefinitionChanged),
        };
        named.unwrap_or_else(|| Refusal::missing(key.clone()))
    }
}

fn function(stages: &Stages) -> FunctionStages {
    let code = |it: &Arc<Function>| FunctionCode { code: it.code.clone(), store: it.store.clone() };
    FunctionStages {
        name: stages.development.name.clone(),
        development: code(&stages.development),
        live: stages.live.as_ref().map(code),
    }
}
