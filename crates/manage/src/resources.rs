//! Reads and writes resources of any kind. Every write ends in [`Session::apply`].

use std::collections::BTreeSet;

use control::{Batch, Change, Command, Condition, Refusal, State};
use model::distribution::Misfit;
use model::resource::{Document, Key, Kind};
use model::{CacheBehavior, Distribution, Level, PriceClass, WhenFenced};
use serde_json::Value;

use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    self, ChangeQuery, ChangedResource, Receipt, Resource, ResourceChange, Resources,
    ResourcesReceipt,
};

impl Session {
    /// All resources, without their documents.
    pub fn all_resources(&self) -> Resources {
        let state = self.log.state();
        let all = Kind::ALL.iter().flat_map(|kind| state.resources(*kind));
        Resources { resources: all.map(Resource::summary).collect() }
    }

    /// The resources of a kind, or those that exist of the comma-separated `names`.
    pub fn resources(&self, kind: Kind, names: Option<&str>) -> Result<Resources, Error> {
        let state = self.log.state();
        let resources = match names {
            None => state.resources(kind).map(Resource::of).collect(),
            Some(names) => {
                let keys = parse_names(names, |name| Key::new(kind, name))?;
                keys.iter().filter_map(|key| state.resource(key)).map(Resource::of).collect()
            }
        };
        Ok(Resources { resources })
    }

    /// One resource.
    pub fn resource(&self, key: Key) -> Result<Resource, Error> {
        let found = self.log.state().resource(&key);
        Ok(Resource::of(found.ok_or_else(|| Refusal::missing(key))?))
    }

    /// Makes all changes or none. `path` says where in the request each one stands.
    pub async fn change_resources(
        &self,
        changes: Vec<ResourceChange>,
        path: fn(usize) -> String,
        query: ChangeQuery,
    ) -> Result<ResourcesReceipt, Error> {
        if changes.is_empty() {
            return Err(Error::Invalid("changes: none given, expected at least one".into()));
        }
        let revokes = changes.iter().any(|change| change.delete && change.kind == Kind::PublicKey);
        let options = match revokes {
            true => WriteOptions::of_purge(query.wait(), Level::Fenced)?,
            false => WriteOptions::of(query.wait())?,
        };
        let parsed = changes.into_iter().enumerate().map(|(at, change)| {
            let change = parse(change).map_err(|error| within(&path(at), error))?;
            Ok((format!("{}document.", path(at)), change))
        });
        self.apply(parsed.collect::<Result<_, Error>>()?, query.dry_run, &options).await
    }

    /// Validates the changes, and submits them unless it is a dry run. Each comes with the prefix
    /// for its keys in errors and warnings.
    pub(crate) async fn apply(
        &self,
        mut changes: Vec<(String, Change)>,
        dry_run: bool,
        options: &WriteOptions,
    ) -> Result<ResourcesReceipt, Error> {
        let state = self.log.state();
        let mut result = ResourcesReceipt::default();
        for (path, change) in &mut changes {
            let warnings = prepare(&state, change).map_err(|error| within(path, error))?;
            result.warnings.extend(warnings.iter().map(|warning| format!("{path}{warning}")));
            result.changes.push(effect(&state, change));
        }
        let changes: Vec<Change> = changes.into_iter().map(|(_, change)| change).collect();
        let has_policies = changes.iter().filter_map(Change::document).any(|document| {
            Kind::POLICIES.contains(&document.kind())
                || document.as_distribution().is_some_and(|one| one.names_policies())
        });
        if dry_run || has_policies {
            match state.preview(&self.batch(changes.clone())) {
                Ok(after) => check_resolved(&state, &after)?,
                Err(refusal) if dry_run => return Err(refusal.into()),
                // The log decides: this may be the retry of a write that has taken effect.
                Err(_) => {}
            }
        }
        if !dry_run {
            result.receipt = Some(self.commit(changes, options).await?);
        }
        Ok(result)
    }

    /// Submits changes that need no preparation.
    pub(crate) async fn commit(
        &self,
        changes: Vec<Change>,
        options: &WriteOptions,
    ) -> Result<Receipt, Error> {
        self.check_price_classes(&changes)?;
        let highest = highest_level(&self.log.state(), &changes);
        let receipt = self.submit(Command::Apply(self.batch(changes)), options).await?;
        let (level, wanted) = (receipt.level.min(highest), receipt.wanted.min(highest));
        Ok(Receipt { level, wanted, ..receipt })
    }

    fn batch(&self, changes: Vec<Change>) -> Batch {
        Batch { changes, author: self.author.to_owned(), time: self.process.date().as_secs() }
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

fn within(path: &str, error: Misfit) -> Error {
    Error::Invalid(format!("{path}{error}"))
}

fn invalid(key: &str, problem: impl ToString) -> Misfit {
    Misfit { key: key.to_owned(), problem: problem.to_string() }
}

fn parse(change: ResourceChange) -> Result<Change, Misfit> {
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
    let mut track = serde_path_to_error::Track::new();
    let json = serde_path_to_error::Deserializer::new(json, &mut track);
    Document::deserialize_as(kind, json)
        .map_err(|error| invalid(format!("document.{}", track.path()).trim_end_matches('.'), error))
}

/// Puts the present secrets where they were not shown, and normalizes the document.
fn prepare(state: &State, change: &mut Change) -> Result<Vec<lint::Warning>, Misfit> {
    let Change::Put { document, condition, .. } = change else { return Ok(Vec::new()) };
    let present = state.document(document.kind(), document.name());
    if let Condition::Equals(known) = condition {
        // If it lacks a secret, it is not what the mesh has, and the log says so.
        drop(known.complete_from(present));
    }
    document.complete_from(present)?;
    lint::prepare_document(document)
}

/// Refuses named policies that leave protected content open in a distribution that uses them.
fn check_resolved(before: &State, after: &State) -> Result<(), Error> {
    let changed = after.distributions().filter(|one| before.distribution(&one.name) != Some(*one));
    for site in changed.filter(|one| one.names_policies()) {
        let path = format!("distribution {}: ", site.name);
        lint::prepare(&mut site.as_ref().clone()).map_err(|error| within(&path, error))?;
    }
    Ok(())
}

fn effect(state: &State, change: &Change) -> ChangedResource {
    let key = change.key();
    let change = match (change, state.resource(&key)) {
        (Change::Delete { .. }, _) => view::Change::Deleted,
        (Change::Put { .. }, None) => view::Change::Created,
        (Change::Put { document, tags, .. }, Some(present)) => {
            let keeps_tags = tags.as_ref().is_none_or(|tags| *tags == present.tags);
            match keeps_tags && *document == present.document {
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
