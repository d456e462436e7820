//! A version of a distribution other than the current one, with all that it was made from.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::resource::Document;
use model::rollout::Lineage;
use model::{DefinitionName, Distribution};
use serde::{Deserialize, Serialize};

use crate::document::any::VersionedDocument;
use crate::document::{self, Unreadable};
use crate::functions::Function;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub(crate) struct Version {
    /// As requests read it: with the values of its policies, and its lineage.
    pub(crate) distribution: Arc<Distribution>,
    /// The policies that it names.
    pub(crate) policies: Vec<VersionedDocument>,
    /// Its code for the functions that the rollout changes.
    pub(crate) functions: BTreeMap<DefinitionName, Arc<Function>>,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(with = "document")]
    distribution: Arc<Distribution>,
    lineage: Lineage,
    policies: Vec<VersionedDocument>,
    functions: BTreeMap<DefinitionName, Arc<Function>>,
}

impl From<Version> for Stored {
    fn from(Version { distribution, policies, functions }: Version) -> Stored {
        Stored { lineage: Lineage::of(&distribution), distribution, policies, functions }
    }
}

impl TryFrom<Stored> for Version {
    type Error = Unreadable;

    fn try_from(stored: Stored) -> Result<Version, Unreadable> {
        let Stored { distribution, lineage, policies, functions } = stored;
        let parsed: Vec<Document> =
            policies.iter().map(VersionedDocument::parse).collect::<Result<_, _>>()?;
        let mut distribution = distribution
            .resolve(|kind, name| parsed.iter().find(|it| it.kind() == kind && it.name() == name));
        lineage.stamp(&mut distribution);
        Ok(Version { distribution: Arc::new(distribution), policies, functions })
    }
}
