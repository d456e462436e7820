//! Reads and writes resources of any kind. Every write ends in [`Session::apply`].

use std::collections::BTreeSet;

use control::{Batch, Change, Command, Condition, Refusal, State};
use control::{document_from_json, document_to_json};
use model::distribution::Misfit;
use model::protocol::{self, OLDEST};
use model::resource::{self, Document, Key, Kind, Version};
use model::{CacheBehavior, Distribution, Level, PriceClass, WhenFenced};
use serde_json::Value;

use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    self, ChangeQuery, ChangedResource, OutdatedCopies, PlannedChange, Receipt, Resource,
    ResourceChange, Resources, ResourcesReceipt, ResourcesRequest,
};
use crate::{difference, dns, files, manual_guards, purges};

impl Session {
    /// All resources, without their documents.
    pub fn all_resources(&self) -> Resources {
        let state = self.state();
        let all = Kind::ALL
            .iter()
            .filter(|kind| self.may_list(**kind))
            .flat_map(|kind| state.resources(*kind));
        let summary = |row: resource::Resource| {
            let owner = self.owner(&state, &row.document.key());
            Resource::summary(row, owner)
        };
        Resources { resources: all.map(summary).collect() }
    }

    /// The resources of a kind, or those that exist of the comma-separated `names`.
    pub fn resources(&self, kind: Kind, names: Option<&str>) -> Result<Resources, Error> {
        self.require_kind(kind)?;
        let state = self.state();
        let resources = match names {
            None => state.resources(kind).map(|row| self.with_owner(&state, row)).collect(),
            Some(names) => {
                let keys = parse_names(names, |name| Key::new(kind, name))?;
                let rows = keys.iter().filter_map(|key| state.resource(key));
                rows.map(|row| self.with_owner(&state, row)).collect()
            }
        };
        Ok(Resources { resources })
    }

    /// One resource.
    pub fn resource(&self, key: Key) -> Result<Resource, Error> {
        self.require_kind(key.kind())?;
        let state = self.state();
        let found = state.resource(&key).ok_or_else(|| Refusal::missing(key))?;
        Ok(self.with_owner(&state, found))
    }

    /// The version of a resource, and its document without secrets.
    pub fn document(&self, key: Key) -> Result<(Version, Document), Error> {
        self.require_kind(key.kind())?;
        let found = self.state().resource(&key).ok_or_else(|| Refusal::missing(key))?;
        Ok((found.version, self.hide_secrets(&found.document)))
    }

    /// The writes that would make the mesh have `documents`, each with what it changes.
    pub fn plan_changes(&self, documents: Vec<Document>) -> Vec<PlannedChange> {
        let state = self.state();
        let planned = documents.into_iter().filter_map(|document| {
            let key = document.key();
            let present = state.resource(&key);
            let differences = present.as_ref().map(|present| {
                let mut whole = document.clone();
                // A secret that is missing is an error of the write, which names its key.
                drop(self.log.state().complete(&mut whole));
                (whole != present.document).then(|| difference::between(&present.document, &whole))
            });
            let differences = differences.unwrap_or(Some(Vec::new()))?;
            let change = ResourceChange {
                document: Some(document_to_json(&document)),
                delete: false,
                tags: manual_guards::tags(&state, &document, None),
                if_absent: present.is_none(),
                if_version: present.map(|present| present.version),
                ..ResourceChange::new(&key, None)
            };
            Some(PlannedChange { change, differences })
        });
        planned.collect()
    }

    /// Whether the mesh would take `planned` from this caller.
    pub async fn check_planned(&self, planned: &[PlannedChange]) -> Result<(), Error> {
        if planned.is_empty() {
            return Ok(());
        }
        let changes: Vec<_> = planned.iter().map(|it| it.change.clone()).collect();
        let query = ChangeQuery { dry_run: true, ..ChangeQuery::default() };
        self.change_resources(changes.into(), |_| String::new(), query).await.map(drop)
    }

    /// Makes one change that somebody has written by hand.
    pub async fn change_resource(
        &self,
        mut change: ResourceChange,
        query: ChangeQuery,
    ) -> Result<ResourcesReceipt, Error> {
        if let Ok(Change::Put { document, .. }) = parse(change.clone()) {
            change.tags = manual_guards::tags(&self.state(), &document, change.tags);
        }
        self.change_resources(vec![change].into(), |_| String::new(), query).await
    }

    /// Makes all changes or none. `path` says where in the request each one stands.
    pub async fn change_resources(
        &self,
        ResourcesRequest { changes, purge }: ResourcesRequest,
        path: fn(usize) -> String,
        query: ChangeQuery,
    ) -> Result<ResourcesReceipt, Error> {
        if changes.is_empty() {
            return Err(Error::Invalid("changes: none given, expected at least one".into()));
        }
        let revokes = changes.iter().any(|change| {
            change.delete && (change.kind == Kind::PublicKey || change.kind.controls_access())
        });
        let options = match revokes || !purge.is_empty() {
            true => WriteOptions::of_purge(query.wait(), Level::Fenced)?,
            false => WriteOptions::of(query.wait())?,
        };
        let parsed = changes.into_iter().enumerate().map(|(at, change)| {
            let change = parse(change).map_err(|error| within(&path(at), error))?;
            Ok((format!("{}document.", path(at)), change))
        });
        self.apply(parsed.collect::<Result<_, Error>>()?, &purge, query.dry_run, &options).await
    }

    /// Makes all changes or none, for an API that builds the documents itself.
    pub async fn write(&self, changes: Vec<Change>) -> Result<(), Error> {
        let options = WriteOptions::of(view::WaitQuery::default())?;
        let changes = changes.into_iter().map(|change| (String::new(), change)).collect();
        self.apply(changes, &[], false, &options).await.map(drop)
    }

    /// Validates the changes, and submits them unless it is a dry run. Each comes with the prefix
    /// for its keys in errors and warnings. The paths in `purge` are purged in every distribution
    /// that the changes affect.
    pub(crate) async fn apply(
        &self,
        changes: Vec<(String, Change)>,
        purge: &[String],
        dry_run: bool,
        options: &WriteOptions,
    ) -> Result<ResourcesReceipt, Error> {
        let state = self.log.state();
        let (paths, changes): (Vec<_>, Vec<_>) = changes.into_iter().unzip();
        let purges = purges::of_changes(&state, &changes, purge)?;
        let mut batch = Batch { changes, purges, ..Batch::default() };
        // First, since errors and warnings tell something about the resources.
        state.authorize_batch(&self.token, &batch)?;
        files::keep_needed_countries(&state, &batch.changes)?;
        // `prepare` leaves only their digests.
        let credentials = dns::credentials(&batch.changes);
        let keys = files::clear_keys(&batch.changes);
        let purged = batch.purges.iter().map(|purge| purge.distribution.clone()).collect();
        let mut result = ResourcesReceipt { purged, ..ResourcesReceipt::default() };
        for (path, change) in paths.iter().zip(&mut batch.changes) {
            result.warnings.extend(dns::lost_credential(&state, change));
            let warnings = prepare(&state, change).map_err(|error| within(path, error))?;
            result.warnings.extend(warnings.iter().map(|warning| format!("{path}{warning}")));
            let site = change.document().and_then(Document::as_distribution).into_iter();
            let expired = site.flat_map(|it| lint::expired_crls(it, self.process.date().as_secs()));
            result.warnings.extend(expired.map(|warning| format!("{path}{warning}")));
            result.changes.push(effect(&state, change));
        }
        self.require_keys(&batch.changes, &keys)?;
        let has_policies = batch.changes.iter().filter_map(Change::document).any(|document| {
            Kind::POLICIES.contains(&document.kind())
                || document.as_distribution().is_some_and(|one| one.names_policies())
        });
        let sites = state.sites_changed_by(&batch.changes);
        let members = self.members.peers();
        let mut outdated = Vec::new();
        if dry_run || has_policies || sites.iter().any(|name| state.distribution(name).is_some()) {
            match state.preview(&batch) {
                Ok(after) => {
                    check_resolved(&state, &after)?;
                    // The leader finds the same, and logs them.
                    let purges = after.purges_since(&state, &sites, &batch.purges).into_iter();
                    outdated.extend(purges.map(|it| follow::for_all_members(&members, &state, it)));
                }
                Err(refusal) if dry_run => return Err(self.redact(refusal.into())),
                // The log decides: this may be the retry of a write that has taken effect.
                Err(_) => {}
            }
        }
        if dry_run {
            state.check_quotas(Some(&self.actor()), &Command::Apply(batch))?;
        } else {
            self.deposit_keys(keys).await?;
            result.receipt = Some(self.commit(batch, options).await?);
            self.deposit_dns_credentials(credentials).await?;
            // A leader of 0.6 adds no purges.
            if members
                .iter()
                .any(|it| it.leads.is_some() && !protocol::has::<8>(it.protocol.unwrap_or(OLDEST)))
            {
                for (number, purge) in outdated.iter().enumerate() {
                    let options = WriteOptions { level: options.level, ..options.of_part(number) };
                    self.submit(Command::Invalidate(purge.clone()), &options).await?;
                }
            }
        }
        result.outdated = outdated.into_iter().map(OutdatedCopies::of).collect();
        Ok(result)
    }

    /// Submits changes that need no preparation.
    pub(crate) async fn commit(
        &self,
        batch: impl Into<Batch>,
        options: &WriteOptions,
    ) -> Result<Receipt, Error> {
        let batch = batch.into();
        self.check_price_classes(&batch.changes)?;
        let state = self.log.state();
        let purged = batch.purges.iter().map(|purge| state.distribution(&purge.distribution));
        let purged = purged.map(|known| purges::furthest(known.map(AsRef::as_ref)));
        let highest = purged.fold(highest_level(&state, &batch.changes), Level::min);
        let receipt = self.submit(Command::Apply(batch), options).await?;
        let (level, wanted) = (receipt.level.min(highest), receipt.wanted.min(highest));
        Ok(Receipt { level, wanted, ..receipt })
    }

    pub(crate) fn require_kind(&self, kind: Kind) -> Result<(), Error> {
        if self.may_list(kind) { Ok(()) } else { self.require(model::Right::Admin) }
    }

    fn with_owner(&self, state: &State, row: resource::Resource) -> Resource {
        let owner = self.owner(state, &row.document.key());
        let document = Some(document_to_json(&self.hide_secrets(&row.document)));
        Resource { document, ..Resource::summary(row, owner) }
    }

    /// `document` with references for its secrets.
    pub(crate) fn hide_secrets(&self, document: &Document) -> Document {
        if let Some(hashed) = document.with_hashes()
            && self.require_mesh(model::Right::Write).is_ok()
        {
            return hashed;
        }
        let bare = document.without_secrets();
        match document.as_distribution().filter(|_| bare != *document) {
            Some(site) => site.with_references(self.log.state().secret()).into(),
            None => bare,
        }
    }

    /// Refuses distributions in whose price class there is no edge. Edges of which nothing is known
    /// do not count, and if nothing is known of any, all is well.
    fn check_price_classes(&self, changes: &[Change]) -> Result<(), Refusal> {
        let facts = self.process.facts();
        let classes = facts.values().filter_map(|(said, _)| Some(said.front.as_ref()?.price_class));
        let lowest = classes.min().unwrap_or(PriceClass::Class100);
        let given = changes.iter().filter_map(|change| change.document()?.as_distribution());
        let given: Vec<_> = given.collect();
        let Some(at) = given.iter().position(|one| one.price_class < lowest) else { return Ok(()) };
        let path = if given.len() > 1 { format!("distributions[{at}].") } else { String::new() };
        let problem = format!(
            "no edge is in this class: the lowest that any edge has in its file is {lowest}"
        );
        Err(Refusal::Misfit { key: format!("{path}price_class"), problem })
    }
}

/// Parses a comma-separated list, and sorts it.
pub(crate) fn parse_names<T: Ord>(
    names: &str,
    parse: impl Fn(&str) -> Result<T, model::Invalid>,
) -> Result<BTreeSet<T>, Error> {
    let names: Result<_, _> = names.split(',').map(parse).collect();
    names.map_err(|error| Error::Invalid(format!("names: {error}")))
}

pub(crate) fn within(path: &str, error: Misfit) -> Error {
    Error::Invalid(format!("{path}{error}"))
}

fn invalid(key: &str, problem: impl ToString) -> Misfit {
    Misfit { key: key.to_owned(), problem: problem.to_string() }
}

pub(crate) fn parse(change: ResourceChange) -> Result<Change, Misfit> {
    let ResourceChange { kind, name, document, delete, tags, if_version, if_absent } = change;
    let key = Key::new(kind, &name).map_err(|error| invalid("name", error))?;
    let condition = match (if_version, if_absent) {
        (None, false) => Condition::Any,
        (None, true) => Condition::Absent,
        (Some(version), false) => Condition::Version(version),
        (Some(_), true) => return Err(invalid("if_absent", "cannot be combined with a version")),
    };
    let change = match (document, delete, tags) {
        (Some(document), false, tags) => {
            Change::put(parse_document(&key, document)?).with_tags(tags)
        }
        (None, true, None) => Change::delete(key),
        (None, false, _) => return Err(invalid("document", "expected one, or delete: true")),
        (_, true, _) => return Err(invalid("delete", "cannot be combined with document or tags")),
    };
    Ok(change.only_if(condition))
}

fn parse_document(key: &Key, mut json: Value) -> Result<Document, Misfit> {
    let (kind, name) = (key.kind(), key.name());
    if !kind.is_declarative() {
        return Err(invalid("kind", format!("{kind} is written by its own route")));
    }
    let fields = json.as_object_mut().ok_or_else(|| invalid("document", "expected an object"))?;
    let given = fields.entry("name").or_insert_with(|| name.into());
    if given != name {
        return Err(invalid("document.name", format!("{given} given, expected \"{name}\"")));
    }
    document_from_json(kind, json).map_err(|Misfit { key, problem }| {
        invalid(format!("document.{key}").trim_end_matches('.'), problem)
    })
}

/// Puts the present secrets where they were not shown, and normalizes the document.
pub(crate) fn prepare(state: &State, change: &mut Change) -> Result<Vec<lint::Warning>, Misfit> {
    let Change::Put { document, condition, .. } = change else { return Ok(Vec::new()) };
    if let Condition::Equals(known) = condition {
        // If it lacks a secret, it is not what the mesh has, and the log says so.
        drop(state.complete(known));
    }
    state.complete(document)?;
    lint::prepare_document(document)
}

/// Refuses named policies that leave protected content open in a distribution that uses them.
pub(crate) fn check_resolved(before: &State, after: &State) -> Result<(), Error> {
    let changed = after.distributions().filter(|one| before.distribution(&one.name) != Some(*one));
    for site in changed.filter(|one| one.names_policies()) {
        let path = format!("site {}: ", site.name);
        lint::prepare(&mut site.as_ref().clone()).map_err(|error| within(&path, error))?;
    }
    Ok(())
}

pub(crate) fn effect(state: &State, change: &Change) -> ChangedResource {
    let key = change.key();
    let change = match (change, state.resource(&key)) {
        (Change::Delete { .. }, _) => view::Change::Deleted,
        (Change::Put { .. }, None) => view::Change::Created,
        (Change::Put { document, tags, record, .. }, Some(present)) => {
            let keeps_tags = tags.as_ref().is_none_or(|tags| *tags == present.tags);
            let keeps_record = record.is_none() || *record == present.record;
            match keeps_tags && keeps_record && *document == present.document {
                true => view::Change::Unchanged,
                false => view::Change::Changed,
            }
        }
    };
    ChangedResource { kind: key.kind(), name: key.name().to_owned(), change }
}

/// The highest level that the changes can reach. A node without a lease goes on with the public
/// keys that it knows, unless its distribution forbids that.
fn highest_level(state: &State, changes: &[Change]) -> Level {
    let deleted = changes.iter().filter(|change| change.document().is_none()).map(Change::key);
    let deleted: Vec<Key> = deleted.filter(|key| key.kind() == Kind::PublicKey).collect();
    if deleted.is_empty() {
        return Level::Fenced;
    }
    let is_deleted = |name: &str| deleted.iter().any(|key| key.name() == name);
    let mut groups = state.definitions().key_groups;
    groups.retain(|group| group.keys.iter().any(|key| is_deleted(key.as_str())));
    let trusts = |behavior: &CacheBehavior| {
        groups.iter().any(|group| behavior.trusted_key_groups.contains(&group.name))
    };
    let goes_on = |distribution: &Distribution| {
        distribution.purging.when_fenced != WhenFenced::Refuse
            && distribution.behaviors().any(|(_, behavior)| trusts(behavior))
    };
    match state.distributions().any(|distribution| goes_on(distribution)) {
        true => Level::Applied,
        false => Level::Fenced,
    }
}
