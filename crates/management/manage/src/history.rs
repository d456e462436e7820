//! Lists and compares the versions of a resource, and writes an earlier one again.

mod undo;

use std::sync::Arc;

use control::history::Revision;
use control::{Change, Condition, Refusal, State};
use model::Level;
use model::resource::{Document, Key, Kind, Record, Version};

use crate::difference;
use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    self, ChangeQuery, Difference, DifferenceQuery, History, HistoryVersion, Rollback,
    RollbackRequest,
};

/// The known versions of one resource, oldest first: at least one.
struct Versions {
    key: Key,
    all: Vec<Arc<Revision>>,
}

impl Session {
    /// The versions of a resource, also of a deleted one.
    pub fn history(&self, key: Key) -> Result<History, Error> {
        let state = self.log.state();
        let Versions { key, all } = self.versions(&state, key)?;
        // The versions of a former resource of this name are hidden, and this one's follow them.
        let is_complete = all[0].number == 1 || all.len() < state.revisions(&key).len();
        let befores = [None].into_iter().chain(all.iter().map(Some));
        let versions = all.iter().zip(befores).map(|(revision, before)| {
            let (change, differences) = match before {
                _ if revision.document.is_none() => (view::Change::Deleted, Vec::new()),
                Some(before) if before.document.is_some() => {
                    (view::Change::Changed, compare(before, revision)?)
                }
                None if !is_complete => (view::Change::Changed, Vec::new()),
                _ => (view::Change::Created, Vec::new()),
            };
            let (version, time, author) = (revision.number, revision.time, revision.author.clone());
            Ok(HistoryVersion { version, time, author, change, differences })
        });
        let rollouts = self.visible_rollouts(&state).filter(|it| it.resources.contains(&key));
        let rollouts = rollouts.map(view::Rollout::of).collect();
        Ok(History { versions: versions.collect::<Result<_, Error>>()?, rollouts })
    }

    /// What differs between two versions of a resource.
    pub fn difference(&self, key: Key, query: DifferenceQuery) -> Result<Difference, Error> {
        let versions = self.versions(&self.log.state(), key)?;
        let to = query.to.map_or(Ok(versions.current()), |number| versions.get(number))?;
        let from = query.from.map_or_else(|| versions.before(to), |number| versions.get(number))?;
        Ok(Difference { from: from.number, to: to.number, differences: compare(from, to)? })
    }

    /// Writes the content of an earlier version, with its secrets and tags, as a new version.
    pub async fn rollback(
        &self,
        key: Key,
        RollbackRequest { to, purge, if_version }: RollbackRequest,
        query: ChangeQuery,
    ) -> Result<Rollback, Error> {
        if !has_whole_history(key.kind()) {
            return Err(Error::Invalid(format!(
                "the {key} cannot be rolled back, since the history has no private keys, tokens or \
                 values of stores: write it again, or restore a backup"
            )));
        }
        let state = self.log.state();
        let versions = self.versions(&state, key.clone())?;
        let current = versions.current();
        let target = to.map_or_else(|| versions.before(current), |number| versions.get(number))?;
        let change = write_again(&state, &key, target, if_version)?;
        let options = write_options(&query, &purge)?;
        let (from, to, differences) = (current.number, target.number, compare(current, target)?);
        let result =
            self.apply(vec![(String::new(), change)], &purge, query.dry_run, &options).await?;
        Ok(Rollback { difference: Difference { from, to, differences }, result })
    }

    fn versions(&self, state: &State, key: Key) -> Result<Versions, Error> {
        self.require_kind(key.kind())?;
        let all = match self.is_scoped() {
            true => state.revisions_for(&self.token, &key),
            false => state.revisions(&key),
        };
        if all.is_empty() { Err(Refusal::missing(key).into()) } else { Ok(Versions { key, all }) }
    }
}

impl Versions {
    fn current(&self) -> &Revision {
        &self.all[self.all.len() - 1]
    }

    fn get(&self, number: u64) -> Result<&Revision, Error> {
        let found = self.all.iter().find(|revision| revision.number == number);
        found.map(Arc::as_ref).ok_or_else(|| {
            let (key, first, last) = (&self.key, self.all[0].number, self.current().number);
            Error::NoSuchVersion(format!(
                "the history of the {key} has no version {number}: expected {first} to {last}"
            ))
        })
    }

    /// The last version before `later` that is no deletion.
    fn before(&self, later: &Revision) -> Result<&Revision, Error> {
        let mut earlier = self.all.iter().rev().filter(|it| it.number < later.number);
        earlier.find(|it| it.document.is_some()).map(Arc::as_ref).ok_or_else(|| {
            let (key, number) = (&self.key, later.number);
            Error::NoSuchVersion(format!("the history of the {key} has no version before {number}"))
        })
    }
}

/// Whether a version has all that it takes to write the resource again.
fn has_whole_history(kind: Kind) -> bool {
    kind.is_declarative() || matches!(kind, Kind::Function | Kind::OriginAccessControl)
}

/// The change that makes `target` the current version, unless the resource changes meanwhile.
fn write_again(
    state: &State,
    key: &Key,
    target: &Revision,
    if_version: Option<Version>,
) -> Result<Change, Error> {
    if state.is_of_former_owner(key, target.number) {
        return Err(Error::Invalid(format!(
            "to: version {} of the {key} belonged to another owner: choose a later one, or \
                 delete the present {key} first",
            target.number
        )));
    }
    let document = parse(target)?.ok_or_else(|| {
        let number = target.number;
        Error::Invalid(format!("to: version {number} is a deletion: use `shoal delete`"))
    })?;
    // A write without published code leaves that as it is.
    let is_published = |it: &Document| matches!(it, Document::Function(it) if it.live.is_some());
    if state.resource(key).is_some_and(|it| is_published(&it.document)) && !is_published(&document)
    {
        return Err(Error::Invalid(format!(
            "the {key} was not published in version {}: publish other code, or take it out of its sites",
            target.number
        )));
    }
    let version = if_version.or_else(|| Some(state.resource(key)?.version));
    let condition = version.map_or(Condition::Absent, Condition::Version);
    let tags = crate::manual_guards::tags(state, &document, Some(target.tags.clone()));
    let change = Change::put(document).with_tags(tags).only_if(condition);
    // Clients of CloudFront's API expect a new ETag from every write.
    let revision = state.record_of(key).map_or(0, |record| record.revision + 1);
    let record = target.record.as_deref().map(|it| Record { revision, ..it.clone() });
    let is_same = state.record_of(key) == target.record.as_deref();
    Ok(change.with_record(record.filter(|_| !is_same).map(Arc::new)))
}

fn write_options(query: &ChangeQuery, purge: &[String]) -> Result<WriteOptions, Error> {
    match purge.is_empty() {
        true => WriteOptions::of(query.wait()),
        false => WriteOptions::of_purge(query.wait(), Level::Fenced),
    }
}

fn parse(revision: &Revision) -> Result<Option<Document>, Error> {
    let parsed = revision.document.as_ref().map(|stored| stored.parse()).transpose();
    parsed.map_err(|error| Error::Unacceptable(format!("{error}: ask an upgraded node")))
}

fn compare(old: &Revision, new: &Revision) -> Result<Vec<String>, Error> {
    let mut lines = match (parse(old)?, parse(new)?) {
        (Some(old), Some(new)) => difference::between(&old, &new),
        (None, None) => Vec::new(),
        (None, Some(_)) => return Ok(vec!["created".to_owned()]),
        (Some(_), None) => return Ok(vec!["deleted".to_owned()]),
    };
    let config = |revision: &Revision| revision.record.as_ref().map(|it| it.config.clone());
    if lines.is_empty() && config(old) != config(new) {
        lines.push("a value that only CloudFront's API shows, such as a comment".to_owned());
    }
    if old.tags != new.tags {
        lines.push(format!("tags: {:?} -> {:?}", old.tags, new.tags));
    }
    Ok(lines)
}
