//! Changes of resources, and the one command that makes all of them or none.

use model::resource::{Document, Key, Kind, ResourceTags, Version};
use model::{Definitions, Sealed};

use crate::acme;
use crate::command::{Command, Refusal, Site};
use crate::state::State;

/// A write or a deletion of one resource.
#[derive(Clone, Debug)]
pub enum Change {
    /// Creates or replaces it.
    Put {
        /// What is written.
        document: Document,
        /// The log has no place for tags, so any are refused.
        tags: Option<ResourceTags>,
        /// The private key of a certificate, or the EAB key for a CA.
        secret: Option<Sealed>,
        /// What must be there before.
        condition: Condition,
    },
    /// Deletes it.
    Delete {
        /// The resource.
        key: Key,
        /// The log has no conditional deletion, so any but [`Condition::Any`] is refused.
        condition: Condition,
    },
}

/// What a writer expects of a resource.
#[derive(Clone, Debug)]
pub enum Condition {
    /// Nothing.
    Any,
    /// It does not exist.
    Absent,
    /// It has this version.
    Version(Version),
    /// It has this document.
    Equals(Document),
}

impl Change {
    /// An unconditional write.
    pub fn put(document: impl Into<Document>) -> Change {
        let (document, condition) = (document.into(), Condition::Any);
        Change::Put { document, tags: None, secret: None, condition }
    }

    /// An unconditional deletion.
    pub fn delete(key: Key) -> Change {
        Change::Delete { key, condition: Condition::Any }
    }

    /// The same with a condition.
    pub fn only_if(mut self, expected: Condition) -> Change {
        let (Change::Put { condition, .. } | Change::Delete { condition, .. }) = &mut self;
        *condition = expected;
        self
    }

    /// The same write with a secret.
    pub fn with_secret(mut self, given: Option<Sealed>) -> Change {
        if let Change::Put { secret, .. } = &mut self {
            *secret = given;
        }
        self
    }

    /// The same write with tags.
    pub fn with_tags(mut self, given: Option<ResourceTags>) -> Change {
        if let Change::Put { tags, .. } = &mut self {
            *tags = given;
        }
        self
    }

    /// The resource that it changes.
    pub fn key(&self) -> Key {
        match self {
            Change::Put { document, .. } => document.key(),
            Change::Delete { key, .. } => key.clone(),
        }
    }

    /// What it writes.
    pub fn document(&self) -> Option<&Document> {
        if let Change::Put { document, .. } = self { Some(document) } else { None }
    }
}

impl Site {
    /// Writes all of it, each document only if the mesh has what `known` has.
    pub fn changes(&self, known: &Site) -> Vec<Change> {
        let known: std::collections::BTreeMap<_, _> =
            known.documents().map(|document| (document.key(), document)).collect();
        let change = |document: Document| {
            let known = known.get(&document.key()).cloned();
            Change::put(document).only_if(known.map_or(Condition::Absent, Condition::Equals))
        };
        self.documents().map(change).collect()
    }

    fn documents(&self) -> impl Iterator<Item = Document> {
        self.definitions.documents().chain(self.distributions.iter().cloned().map(Document::from))
    }

    fn of(documents: &[Document]) -> Site {
        let distributions = documents.iter().filter_map(Document::as_distribution);
        let distributions = distributions.map(|one| one.as_ref().clone()).collect();
        Site { definitions: documents.iter().collect(), distributions }
    }
}

impl State {
    /// The command for `changes`. It carries the documents that they replace, so conditions that
    /// hold here are checked again when it is applied.
    pub fn command_for(&self, changes: &[Change]) -> Result<Command, Refusal> {
        if let Some(command) = unconditional(changes) {
            return Ok(command);
        }
        let (mut given, mut known) = (Vec::new(), Vec::new());
        for change in changes {
            let Change::Put { document, tags, condition, .. } = change else {
                return Err(unsupported("delete", "send it alone, and without a condition"));
            };
            if tags.as_ref().is_some_and(|tags| !tags.is_empty()) {
                return Err(unsupported("tags", "leave them out"));
            }
            if !document.kind().is_declarative() {
                return Err(unsupported("kind", "use the route of this kind"));
            }
            let present = || self.document(document.kind(), document.name());
            known.extend(match condition {
                Condition::Any => present(),
                Condition::Absent => None,
                Condition::Equals(expected) => Some(expected.clone()),
                Condition::Version(expected) => {
                    let present = present().filter(|it| self.version(it) == *expected);
                    Some(present.ok_or_else(|| Refusal::changed(&document.key()))?)
                }
            });
            given.push(document.clone());
        }
        let (given, known) = (Site::of(&given), Site::of(&known));
        Ok(match given.definitions == Definitions::default() {
            true => Command::PutDistributions {
                distributions: given.distributions,
                known: known.distributions,
            },
            false => Command::PutSite { given, known },
        })
    }
}

/// The command for a single change that has one of its own.
fn unconditional(changes: &[Change]) -> Option<Command> {
    match changes {
        [Change::Delete { key, condition: Condition::Any }] => match key.kind() {
            Kind::Distribution => key.name().parse().ok().map(Command::DeleteDistribution),
            Kind::Certificate => key.name().parse().ok().map(Command::DeleteCertificate),
            Kind::Acme if key.name() == model::resource::ACME_NAME => {
                Some(Command::Acme(acme::Change::Stop))
            }
            _ => key.as_definition().map(Command::DeleteDefinition),
        },
        [Change::Put { document, tags: None, secret, condition: Condition::Any }] => match document
        {
            Document::Distribution(one) => Some(Command::PutDistribution(one.as_ref().clone())),
            Document::Certificate(one) => Some(Command::PutCertificate {
                name: one.name.clone(),
                certificate: one.certificate.as_ref().clone(),
                key: secret.clone()?,
            }),
            Document::Acme(one) => Some(Command::Acme(acme::Change::Use {
                authority: one.as_ref().clone(),
                eab_key: secret.clone(),
            })),
            _ => None,
        },
        _ => None,
    }
}

fn unsupported(key: &str, next_step: &str) -> Refusal {
    Refusal::Misfit { key: key.to_owned(), problem: format!("not supported: {next_step}") }
}
