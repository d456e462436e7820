//! The table of resources, and how it is read.
//!
//! Released commands leave no metadata, so the state that they build has a snapshot which released
//! versions can read and write without loss. Ids and versions are computed from what is stored.

use std::sync::Arc;

use imbl::OrdMap;
use model::limits::management::HISTORY_BYTES_MAX;
use model::resource::{Document, Key, Kind, Record, Resource, ResourceTags, Version};
use model::{
    DefinitionName, Definitions, FieldLevelEncryption, FunctionStages, LogPosition,
    RealTimeLogConfig, SiteKey,
};
use serde::{Deserialize, Serialize};

use crate::command::{Actor, Batch, Condition};
use crate::document;
use crate::document::any::VersionedDocument;
use crate::history::{History, Revision};
use crate::owners::{Owners, Writer};
use crate::state::State;
use crate::state::site_quotas::site_quota;

/// All resources.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Table {
    /// By kind and name.
    documents: [OrdMap<Arc<str>, Document>; Kind::ALL.len()],
    /// Only where it is not the default.
    pub(super) metadata: OrdMap<Key, Arc<Metadata>>,
    pub(super) history: History,
    pub(super) owners: Owners,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Metadata {
    /// The position of the batch that created the resource; zero after a released command.
    pub(super) created: LogPosition,
    tags: ResourceTags,
    author: Option<String>,
    time: Option<u64>,
    /// How many versions came before this one, as far as the history has counted.
    earlier: u64,
    /// The position of the batch that wrote it last.
    changed: LogPosition,
    pub(super) record: Option<Arc<Record>>,
}

/// The position of a write, and its batch unless it comes from a released command.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) at: LogPosition,
    pub(super) batch: Option<&'a Batch>,
    pub(super) actor: Option<&'a Actor>,
    /// Present if a site's token writes, and owners are recorded.
    pub(super) writer: Option<&'a Writer>,
}

impl Source<'_> {
    /// That of a released command.
    pub(super) fn released(at: LogPosition) -> Self {
        Source { at, batch: None, actor: None, writer: None }
    }

    /// In seconds since 1970; zero if it is unknown.
    pub(super) fn time(self) -> u64 {
        self.actor.map_or(0, |actor| actor.time)
    }
}

impl State {
    /// One resource with its metadata.
    pub fn resource(&self, key: &Key) -> Option<Resource> {
        self.table.get(key).map(|document| self.row(document))
    }

    /// The resources of a kind with their metadata, by name.
    pub fn resources(&self, kind: Kind) -> impl Iterator<Item = Resource> {
        self.documents(kind).map(|document| self.row(document))
    }

    /// The position of the last change of a resource; zero after a released command.
    pub fn changed_at(&self, key: &Key) -> LogPosition {
        self.table.metadata.get(key).map(|metadata| metadata.changed).unwrap_or_default()
    }

    /// The versions of a resource that are still known, oldest first, and with the current one.
    pub fn revisions(&self, key: &Key) -> Vec<Arc<Revision>> {
        let earlier = self.table.history.of(key).iter().cloned();
        earlier.chain(self.table.revision(key).map(Arc::new)).collect()
    }

    /// The document of one resource, as it was written.
    pub fn document(&self, kind: Kind, name: &str) -> Option<&Document> {
        self.table.of(kind).get(name)
    }

    /// The documents of a kind, by name.
    pub fn documents(&self, kind: Kind) -> impl Iterator<Item = &Document> {
        self.table.of(kind).values()
    }

    /// The number of resources of a kind.
    pub fn count(&self, kind: Kind) -> usize {
        self.table.of(kind).len()
    }

    /// All definitions, sorted by name.
    pub fn definitions(&self) -> Definitions {
        Definitions::KINDS.into_iter().flat_map(|kind| self.documents(kind)).collect()
    }

    /// The public key `name`, if one of the `groups` has it.
    pub fn trusted_key(&self, groups: &[DefinitionName], name: &str) -> Option<&SiteKey> {
        let has_key = |group: &DefinitionName| {
            matches!(self.document(Kind::KeyGroup, group.as_str()),
                Some(Document::KeyGroup(group)) if group.keys.iter().any(|key| key.as_str() == name))
        };
        groups.iter().any(has_key).then(|| self.public_key(name))?
    }

    /// The real-time log `name`.
    pub fn real_time_log(&self, name: &DefinitionName) -> Option<&Arc<RealTimeLogConfig>> {
        let found = self.document(Kind::RealTimeLogConfig, name.as_str())?;
        if let Document::RealTimeLogConfig(log) = found { Some(log) } else { None }
    }

    /// The field-level encryption `name`, with its key.
    pub fn encryption(&self, name: &DefinitionName) -> Option<(&FieldLevelEncryption, &SiteKey)> {
        let found = self.document(Kind::FieldLevelEncryption, name.as_str())?;
        let Document::FieldLevelEncryption(encryption) = found else { return None };
        Some((encryption, self.public_key(encryption.public_key.as_str())?))
    }

    /// Whether the resource `key` meets `condition`.
    pub(super) fn meets(&self, key: &Key, condition: &Condition) -> bool {
        let known = self.table.get(key);
        match condition {
            Condition::Any => true,
            Condition::Absent => known.is_none(),
            Condition::Version(version) => known.is_some_and(|it| self.row(it).version == *version),
            Condition::Equals(expected) => {
                known.map(comparable) == Some(comparable(&completed(expected, known)))
            }
        }
    }

    fn public_key(&self, name: &str) -> Option<&SiteKey> {
        let found = self.document(Kind::PublicKey, name)?;
        if let Document::PublicKey(key) = found { Some(&key.pem) } else { None }
    }

    /// The digests are keyed, so that a version says nothing about a secret in the document. The
    /// log holds versions as conditions: how they are computed must never change.
    fn row(&self, document: &Document) -> Resource {
        let (kind, name) = (document.kind(), document.name().to_owned());
        let metadata = self.table.metadata.get(&document.key()).cloned().unwrap_or_default();
        let Metadata { created, tags, author, time, record, .. } = Arc::unwrap_or_clone(metadata);
        let id = format!("{:016X}", self.secret.mark(&format!("id {kind} {name} {created}")));
        let rest = match &record {
            None => document::canonical(&(&tags,), |_| {}),
            Some(record) => document::canonical(&(&tags, record), |_| {}),
        };
        let rest = rest.expect("the keys of tags are strings");
        // One JSON array, which begins with the document.
        let text = format!("[{},{}", document::text(&comparable(document), |_| {}), &rest[1..]);
        let version = Version(self.secret.mark(&text));
        let document = document.clone();
        Resource { kind, id, name, version, tags, author, time, document, record }
    }
}

/// `given` with what it leaves as in `known`: the live stage of a function.
fn completed(given: &Document, known: Option<&Document>) -> Document {
    match (given, known) {
        (Document::Function(given), Some(Document::Function(known))) if given.live.is_none() => {
            FunctionStages { live: known.live.clone(), ..given.as_ref().clone() }.into()
        }
        _ => given.clone(),
    }
}

/// The document as all nodes have it, also those that do not know whether methods were listed.
fn comparable(document: &Document) -> Document {
    match document.as_distribution() {
        Some(distribution) => distribution.as_ref().clone().with_methods_listed().into(),
        None => document.clone(),
    }
}

impl Table {
    pub(super) fn get(&self, key: &Key) -> Option<&Document> {
        self.of(key.kind()).get(key.name())
    }

    fn of(&self, kind: Kind) -> &OrdMap<Arc<str>, Document> {
        &self.documents[kind as usize]
    }

    /// Stores a document, and leaves its metadata as it is. Returns the one that it replaces.
    pub(super) fn insert(&mut self, document: Document) -> Option<Document> {
        self.documents[document.kind() as usize].insert(document.name().into(), document)
    }

    /// The number of the current version of a resource.
    pub(super) fn number(&self, key: &Key) -> u64 {
        self.metadata.get(key).map_or(0, |metadata| metadata.earlier) + 1
    }

    /// Stores a document with who wrote it, and `tags` and a `record` if there are any. The same
    /// content again is no new version.
    pub(super) fn put(
        &mut self,
        document: &Document,
        (tags, record): (Option<&ResourceTags>, Option<&Arc<Record>>),
        by: Source<'_>,
        keeps_history: bool,
    ) {
        let key = document.key();
        let document = completed(document, self.get(&key));
        let known = self.metadata.get(&key).cloned().unwrap_or_default();
        let tags = tags.unwrap_or(&known.tags).clone();
        let is_same = self.get(&key) == Some(&document);
        let record = match (record, &known.record) {
            (None, Some(known)) if !is_same => Some(Arc::new(known.outdated())),
            (given, known) => given.or(known.as_ref()).cloned(),
        };
        if is_same && tags == known.tags && record == known.record {
            return;
        }
        let earlier = if keeps_history { self.retire(&key) } else { 0 };
        let is_new = self.insert(document).is_none();
        if !is_new {
            self.owners.charge(&key, by.writer);
        } else if by.batch.is_some_and(|batch| batch.restore.is_some()) {
            let assigned = self.owners.owner(&key).cloned().map(Writer::of);
            self.owners.create(&key, earlier + 1, assigned.as_ref());
        } else {
            self.owners.create(&key, earlier + 1, by.writer);
        }
        let metadata = Metadata {
            created: if is_new && by.batch.is_some() { by.at } else { known.created },
            tags,
            author: by.actor.map(|actor| actor.name.to_string()),
            time: by.actor.map(|actor| actor.time),
            earlier,
            changed: by.batch.map(|_| by.at).unwrap_or_default(),
            record,
        };
        match metadata == Metadata::default() {
            true => self.metadata.remove(&key),
            false => self.metadata.insert(key, Arc::new(metadata)),
        };
    }

    pub(super) fn remove(&mut self, key: &Key, by: Source<'_>, keeps_history: bool) {
        if keeps_history && self.get(key).is_some() {
            let deletion = Revision {
                number: self.retire(key) + 1,
                author: by.actor.map(|actor| actor.name.to_string()),
                time: by.actor.map(|actor| actor.time),
                document: None,
                tags: ResourceTags::new(),
                record: None,
            };
            self.push_revision(key, deletion);
        }
        self.documents[key.kind() as usize].remove(key.name());
        self.metadata.remove(key);
        self.owners.charge(key, by.writer);
        self.forget_owners(std::slice::from_ref(key));
    }

    /// Keeps the history of what `writer` has written within its quota.
    pub(super) fn limit_history(&mut self, writer: &Writer) {
        let keys = self.owners.charged_to(&writer.account).cloned().collect();
        let trimmed = self.history.limit(keys, site_quota(HISTORY_BYTES_MAX));
        self.forget_owners(&trimmed);
    }

    fn push_revision(&mut self, key: &Key, revision: Revision) {
        let trimmed = self.history.push(key, revision);
        self.forget_owners(&trimmed);
    }

    /// Forgets the owners of those of `keys` of which nothing is left.
    fn forget_owners(&mut self, keys: &[Key]) {
        for key in keys {
            if self.get(key).is_none() && self.history.of(key).is_empty() {
                self.owners.forget(key);
            }
        }
    }

    /// Moves the current version to the history. Returns the highest number that was used.
    fn retire(&mut self, key: &Key) -> u64 {
        let Some(current) = self.revision(key) else {
            return self.history.of(key).last().map_or(0, |deletion| deletion.number);
        };
        let number = current.number;
        self.push_revision(key, current);
        number
    }

    fn revision(&self, key: &Key) -> Option<Revision> {
        let document = Some(VersionedDocument::of(self.get(key)?));
        let metadata = self.metadata.get(key).cloned().unwrap_or_default();
        let Metadata { tags, author, time, earlier, record, .. } = Arc::unwrap_or_clone(metadata);
        Some(Revision { number: earlier + 1, author, time, document, tags, record })
    }
}
