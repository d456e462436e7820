//! A snapshot: the whole state in sections, each with a name and a version.
//!
//! An unknown section is refused, like an unknown command, and a missing one is empty. Empty
//! sections are not written, so older nodes can read the snapshots of newer ones until somebody
//! uses a new feature. Values that follow from a section, such as totals, are computed again.
//!
//! The content of a section never changes under the same version: new facts get a new section, or a
//! new version, and then both versions are read.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use model::resource::{Document, Key, Kind};
use model::rollout::RolloutId;
use model::{
    CertificateName, DefinitionName, Definitions, DistributionName, Host, LogPosition, Member,
    NamedCertificate, NodeName, Region, Secret, Store, Zone,
};
use serde::de::{DeserializeSeed, Error as _, MapAccess, SeqAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::acme::Acme;
use crate::addresses::Entries;
use crate::audit::Trail;
use crate::changes::Changes;
use crate::command::{CommandId, Record};
use crate::dns::{Delegation, ManagedName, RecordDetails};
use crate::document;
use crate::epochs::Epochs;
use crate::functions::{Stages, Values};
use crate::history::History;
use crate::invalidation_batches::InvalidationBatches;
use crate::invites::{Digest, Invited};
use crate::owners::{Owners, Writer};
use crate::processes::Processes;
use crate::rollouts::Rollouts;
use crate::stale_if_error::StaleIfError;
use crate::state::State;
use crate::state::distributions::Distributions;
use crate::state::outcomes::Outcomes;
use crate::state::staging::Staged;
use crate::state::table::Metadata;
use crate::state::viewer_certificates::Held;
use crate::times::Times;
use crate::vault::Vault;

/// Characters of an unknown section's name that an error quotes; peers choose the name.
const NAME_CHARS_MAX: usize = 60;

macro_rules! sections {
    ($($name:literal $version:literal $($field:ident).+: $read_as:ty,)+) => {
        impl Serialize for Snapshot {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let empty = Snapshot::default();
                let count = [$(self.$($field).+ != empty.$($field).+),+].into_iter().filter(|said| *said);
                let mut sections = serializer.serialize_map(Some(count.count()))?;
                $(if self.$($field).+ != empty.$($field).+ {
                    sections.serialize_entry($name, &($version as u16, &self.$($field).+))?;
                })+
                sections.end()
            }
        }

        impl<'de> Visitor<'de> for Sections {
            type Value = Snapshot;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("sections")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut sections: A) -> Result<Snapshot, A::Error> {
                let mut snapshot = Snapshot::default();
                while let Some(name) = sections.next_key::<String>()? {
                    match name.as_str() {
                        $($name => {
                            let section = Section::<$read_as>::of($name, $version);
                            snapshot.$($field).+ = sections.next_value_seed(section)?.into();
                        })+
                        unknown => {
                            let unknown: String = unknown.chars().take(NAME_CHARS_MAX).collect();
                            let what = "a snapshot with a section that this program does not know";
                            return Err(A::Error::custom(format_args!("{what}: {unknown:?}")));
                        }
                    }
                }
                Ok(snapshot)
            }
        }
    };
}

// Name, version, field, and the type it is read as: never one of imbl's collections, which would
// allocate as many elements as a peer claims to send.
sections! {
    "applied" 1 state.applied: LogPosition,
    "mesh" 1 state.mesh: Option<String>,
    "secret" 1 state.secret: Secret,
    "times" 1 state.times: Times,
    "roster" 1 state.roster: BTreeMap<NodeName, Member>,
    "roster_version" 1 state.roster_version: LogPosition,
    "revoked" 1 state.revoked: BTreeMap<NodeName, u64>,
    "invites" 1 state.invites: BTreeMap<Digest, Invited>,
    "issued" 1 state.issued: BTreeMap<NodeName, u64>,
    "processes" 1 state.processes: Processes,
    "distributions" 1 state.distributions: Distributions,
    "purges" 1 state.epochs: BTreeMap<DistributionName, Epochs>,
    "changes" 1 state.changes: BTreeMap<DistributionName, Changes>,
    "outcomes" 1 state.outcomes: Outcomes,
    "invalidations" 1 state.invalidations: Vec<Record>,
    "vault" 1 state.vault: Vault,
    "certificates" 1 state.certificates: BTreeMap<CertificateName, Held>,
    "acme" 1 state.acme: Acme,
    "nearest" 1 state.nearest: BTreeMap<String, Region>,
    "distrusted" 1 state.distrusted: BTreeMap<Digest, Vec<u8>>,
    "definitions" 1 definitions: DefinitionsSection,
    "zone" 1 state.zone: Option<Zone>,
    "draining" 1 state.draining: BTreeMap<NodeName, LogPosition>,
    "functions" 1 state.functions: BTreeMap<DefinitionName, Stages>,
    "stores" 1 state.stores: BTreeMap<DefinitionName, Arc<Values>>,
    "has_batches" 1 state.modes.has_batches: bool,
    "documents" 1 documents: Vec<AnyDocument>,
    "metadata" 1 state.table.metadata: BTreeMap<Key, Arc<Metadata>>,
    "history" 1 state.table.history: History,
    "audit" 1 state.audit: Trail,
    "staged" 1 state.staged: BTreeMap<CommandId, Staged>,
    "addresses" 1 state.addresses: BTreeMap<String, Arc<Entries>>,
    "invalidation_batches" 1 state.invalidation_batches: InvalidationBatches,
    "rollouts" 1 state.rollouts: Rollouts,
    "has_owners" 1 state.modes.has_owners: bool,
    "owners" 1 state.table.owners: Owners,
    "rollout_starters" 1 state.rollout_starters: BTreeMap<RolloutId, Writer>,
    "stale_if_error" 1 state.stale_if_error: StaleIfError,
    "has_path_purges" 1 state.modes.has_path_purges: bool,
    "dns_names" 1 state.dns_names: BTreeMap<Host, ManagedName>,
    "dns_details" 1 state.dns_details: BTreeMap<Host, RecordDetails>,
    "delegation" 1 state.delegation: Option<Arc<Delegation>>,
}

/// The state, and the documents of its table that no index has.
#[derive(Default)]
struct Snapshot {
    state: State,
    definitions: DefinitionsSection,
    /// Those of kinds without a section of their own.
    documents: Vec<AnyDocument>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct DefinitionsSection(#[serde(with = "document")] Definitions);

#[derive(PartialEq, Serialize, Deserialize)]
struct AnyDocument(#[serde(with = "document::any")] Document);

struct Sections;

impl Serialize for State {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let kinds = Kind::ALL.iter().filter(|kind| !kind.is_released());
        let documents = kinds.flat_map(|kind| self.documents(*kind)).cloned().map(AnyDocument);
        let (definitions, documents) =
            (DefinitionsSection(self.definitions()), documents.collect());
        Snapshot { state: self.clone(), definitions, documents }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for State {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<State, D::Error> {
        let Snapshot { mut state, definitions, documents } =
            deserializer.deserialize_map(Sections)?;
        let documents = definitions.0.documents().chain(documents.into_iter().map(|one| one.0));
        for document in documents.chain(indexed_documents(&state)) {
            state.table.insert(document);
        }
        state.resolve_all_policies();
        state.index_blocked();
        state.epochs_total = state.epochs.values().map(Epochs::len).sum();
        state.changes_total = state.changes.values().map(Changes::len).sum();
        Ok(state)
    }
}

/// The documents that a snapshot has in the sections of single kinds.
fn indexed_documents(state: &State) -> Vec<Document> {
    let certificates = state.certificates().map(|(name, held)| NamedCertificate {
        name: name.clone(),
        certificate: held.certificate.clone(),
    });
    let all = state.distributions().cloned().map(Document::Distribution);
    all.chain(state.functions().map(|stages| stages.document().into()))
        .chain(state.stores().map(|(name, _)| Store { name: name.clone() }.into()))
        .chain(certificates.map(Document::from))
        .chain(state.acme().authority().cloned().map(Document::from))
        .collect()
}

/// Reads a section: its version, which must be the expected one, and its content.
struct Section<T> {
    name: &'static str,
    version: u16,
    content: PhantomData<T>,
}

impl<T> Section<T> {
    fn of(name: &'static str, version: u16) -> Section<T> {
        Section { name, version, content: PhantomData }
    }
}

impl<'de, T: Deserialize<'de>> DeserializeSeed<'de> for Section<T> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<T, D::Error> {
        deserializer.deserialize_tuple(2, self)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Section<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the section {} in version {}", self.name, self.version)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<T, A::Error> {
        let missing = |found| A::Error::invalid_length(found, &self);
        let version: u16 = parts.next_element()?.ok_or_else(|| missing(0))?;
        if version != self.version {
            let (name, known) = (self.name, self.version);
            let what = format_args!("the section {name} in version {version}, expected {known}");
            return Err(A::Error::custom(what));
        }
        parts.next_element()?.ok_or_else(|| missing(1))
    }
}
