//! Undoes the last change of the configuration as a whole: the audit trail says what it has written
//! and deleted, and the history has what was there before. If that is not possible, no earlier change
//! is undone in its place.

use control::audit::{Entry, Event};
use control::{Change, Condition, State};
use model::LogPosition;
use model::resource::Key;

use super::{Versions, compare, has_whole_history, write_again, write_options};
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
            let events: Vec<_> = events.filter(|it| is_change(state, entry, it)).collect();
            (!events.is_empty()).then_some((entry, events))
        };
        let next = "name a resource, as in `shoal rollback site NAME`";
        let last = state.audit(LogPosition::ZERO).into_iter().rev().find_map(changed);
        let (entry, events) = last.ok_or_else(|| {
            Error::NoSuchVersion(format!("the audit trail has no change to undo: {next}"))
        })?;
        let key = |event: &Event| {
            versioned_key(event).cloned().ok_or_else(|| {
                let Event { action, key, detail } = event;
                let words = [
                    action.clone(),
                    key.as_ref().map(Key::to_string).unwrap_or_default(),
                    detail.clone(),
                ];
                let what = Vec::from_iter(words.into_iter().filter(|it| !it.is_empty())).join(" ");
                Error::Invalid(format!(
                    "the last change was \"{what}\", which a rollback cannot undo: {next}"
                ))
            })
        };
        Ok((entry, events.into_iter().map(key).collect::<Result<_, _>>()?))
    }
}

/// Whether `event` is something that an operator has changed.
fn is_change(state: &State, entry: &Entry, event: &Event) -> bool {
    match (event.action.as_str(), versioned_key(event)) {
        ("purge" | "soft-purge" | "renew" | "invite" | "join", _) => false,
        // A write of the same content makes no version.
        ("put", Some(key)) => {
            let last = state.revisions(key).pop();
            last.is_some_and(|it| it.time.is_none_or(|time| time == entry.time))
        }
        (_, Some(_)) => true,
        // Nodes write some by themselves, such as ordered certificates.
        (_, None) => entry.actor.is_some(),
    }
}

/// The resource of `event`, if the history has all that was there before.
fn versioned_key(event: &Event) -> Option<&Key> {
    let is_of_document = match event.action.as_str() {
        // Others are about the entries of a store or an address set.
        "put" => event.detail.starts_with("version "),
        action => matches!(action, "delete" | "promote"),
    };
    event.key.as_ref().filter(|key| is_of_document && has_whole_history(key.kind()))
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
