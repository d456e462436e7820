//! Undoes the last change of the configuration as a whole: the audit trail says what it has written
//! and deleted, and the history has what was there before.

use control::audit::{Entry, Event};
use control::{Change, Condition, State};
use model::LogPosition;
use model::resource::Key;

use super::{Versions, compare, write_again, write_options};
use crate::error::Error;
use crate::session::Session;
use crate::view::{ChangeQuery, Undo, UndoRequest, UndoneResource};

impl Session {
    /// Returns all resources of the last change that the caller may see to their state before it.
    pub async fn undo(
        &self,
        UndoRequest { purge }: UndoRequest,
        query: ChangeQuery,
    ) -> Result<Undo, Error> {
        let state = self.log.state();
        let (entry, keys) = self.last_change(&state)?;
        let undone = keys.into_iter().map(|key| undo_one(&state, &self.versions(&state, key)?));
        let (changes, resources) = undone.collect::<Result<(Vec<_>, Vec<_>), Error>>()?;
        let changes = changes.into_iter().map(|change| (String::new(), change)).collect();
        let options = write_options(&query, &purge)?;
        let result = self.apply(changes, &purge, query.dry_run, &options).await?;
        let author = entry.actor.as_ref().map(|actor| actor.name.to_string());
        Ok(Undo { time: entry.time, author, resources, result })
    }

    fn last_change<'a>(&self, state: &'a State) -> Result<(&'a Entry, Vec<Key>), Error> {
        let visible = self.is_scoped().then(|| state.audit_filter(&self.token));
        let changed = |entry: &'a Entry| {
            let events = entry.events.iter();
            let events =
                events.filter(|it| visible.as_ref().is_none_or(|own| own.shows(entry, it)));
            let keys: Vec<Key> = events.filter_map(|it| changed_key(state, entry, it)).collect();
            (!keys.is_empty()).then_some((entry, keys))
        };
        state.audit(LogPosition::ZERO).into_iter().rev().find_map(changed).ok_or_else(|| {
            let next = "name a resource, as in `shoal rollback site NAME`";
            Error::NoSuchVersion(format!("the audit trail has no change to undo: {next}"))
        })
    }
}

/// The resource of `event`, if files describe it and it got a new version.
fn changed_key(state: &State, entry: &Entry, event: &Event) -> Option<Key> {
    let key = event.key.as_ref().filter(|key| key.kind().is_declarative())?;
    let is_changed = match event.action.as_str() {
        "delete" | "promote" => true,
        // A write of the same content makes no version.
        "put" => state.revisions(key).last()?.time.is_none_or(|time| time == entry.time),
        _ => false,
    };
    is_changed.then(|| key.clone())
}

fn undo_one(state: &State, versions: &Versions) -> Result<(Change, UndoneResource), Error> {
    let key = &versions.key;
    let current = versions.current();
    let before = versions.all.iter().rev().nth(1);
    // The versions of a former resource of this name may be hidden from the caller.
    if before.is_none() && current.number > 1 && state.revisions(key).len() == 1 {
        return Err(Error::NoSuchVersion(format!(
            "the history no longer has the {key} as it was before: apply its earlier file"
        )));
    }
    let (change, differences) = match before.filter(|it| it.document.is_some()) {
        Some(before) => (write_again(state, key, before, None)?, compare(current, before)?),
        None => {
            let version = state.resource(key).map(|row| Condition::Version(row.version));
            let change = Change::delete(key.clone()).only_if(version.unwrap_or(Condition::Any));
            (change, vec!["deleted".to_owned()])
        }
    };
    Ok((change, UndoneResource { kind: key.kind(), name: key.name().to_owned(), differences }))
}
