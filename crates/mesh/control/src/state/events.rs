//! Describes an applied command for the audit trail.

use std::fmt::Display;
use std::sync::Arc;

use model::limits::management::AUDIT_DETAIL_BYTES_MAX;
use model::resource::{Document, Key, Kind};
use model::{DefinitionName, Effect, Invalidation, LogPosition, Token};

use crate::addresses::AddressChange;
use crate::audit::{Entry, Event};
use crate::command::{Batch, Change, Command, Envelope};
use crate::rollouts::Step;
use crate::state::State;
use crate::{acme, functions};

impl State {
    /// The audit trail after `position`, oldest first.
    pub fn audit(&self, position: LogPosition) -> Vec<&Entry> {
        self.audit.after(position)
    }

    /// Records `command`, which `envelope` stood for, and which has just taken effect.
    pub(super) fn record(&mut self, position: LogPosition, envelope: &Envelope, command: &Command) {
        if !self.modes.has_batches || (envelope.actor.is_none() && envelope.id.is_of_change()) {
            return;
        }
        let events = self.events(command);
        if events.is_empty() {
            return;
        }
        let mut actor = envelope.actor.clone();
        actor.iter_mut().for_each(|actor| actor.token = None);
        let drawn = || envelope.id.drawn_at().map(|at| at.as_secs());
        let time = actor.as_ref().map(|actor| actor.time).or_else(drawn);
        let time = time.unwrap_or_else(|| self.audit.last_time());
        let entry = Arc::new(Entry { position, time, actor, events });
        if let Some(purge) = command.as_purge() {
            let is_own = |source: &Key| source.name() == purge.distribution.as_str();
            return self.audit.purges.push(entry, self.modes.has_owners.then_some(&is_own));
        }
        let writer = self.recorded_writer(envelope.actor.as_ref());
        let table = &self.table;
        let is_own =
            |source: &Key| writer.as_ref().is_some_and(|it| table.is_token_of(source, &it.account));
        self.audit.changes.push(entry, writer.is_some().then_some(&is_own));
    }

    fn events(&self, command: &Command) -> Vec<Event> {
        let of_node = |action, name: &dyn Display| event(action, None, format!("node {name}"));
        vec![match command {
            Command::Apply(batch) => return self.events_of_batch(batch),
            Command::Rollout(step) => return self.events_of_rollout(step),
            Command::Invalidate(purge) | Command::CreateInvalidation { purge, .. } => purged(purge),
            Command::Functions(functions::Change::Store { store, values, .. }) => {
                stored(store, values)
            }
            Command::Functions(
                functions::Change::Put { name, .. } | functions::Change::Publish { name, .. },
            ) => self.put_event(Key::new(Kind::Function, name.as_str()).ok()),
            Command::Acme(acme::Change::Issue { host, .. }) => {
                self.put_event(Key::new(Kind::Certificate, host.as_str()).ok())
            }
            Command::Acme(acme::Change::Renew { host }) => {
                event("renew", Key::new(Kind::Certificate, host.as_str()).ok(), String::new())
            }
            Command::Invite(invitation) => {
                let name = self.invited(&invitation.secret).map(|it| it.name.as_str());
                of_node("invite", &name.unwrap_or_default())
            }
            Command::Join { member, .. } => of_node("join", &member.name),
            Command::Leave { name, .. } => of_node("remove", name),
            Command::Revoke { name, .. } => of_node("revoke", name),
            Command::DnsUpdate(crate::dns::Update::Agree(hosts)) => {
                event("delegate", None, format!("the DNS records of {} domains", hosts.len()))
            }
            Command::Dns(change) if change.is_by_operator => {
                let action = if change.name.is_some() { "replace" } else { "put back" };
                event(action, None, format!("the DNS records of {}", change.host))
            }
            Command::Drain(name) => of_node("drain", name),
            Command::Undrain(name) => of_node("undrain", name),
            Command::ServeZone(zone) => event("put", None, format!("zone {}", zone.name)),
            Command::PutSecret { name, .. } => event("put", None, format!("secret {name}")),
            Command::DeleteSecret(name) => event("delete", None, format!("secret {name}")),
            _ => return self.events_of_batch(&command.changes().into()),
        }]
    }

    fn events_of_batch(&self, batch: &Batch) -> Vec<Event> {
        let restore = batch.restore.iter().map(|_| event("restore", None, "a backup".into()));
        let changes = batch.changes.iter().map(|change| match (change, change.key()) {
            (Change::Put { document: Document::Token(token), .. }, key) => {
                event("put", Some(key), granted(token))
            }
            (Change::Put { .. }, key) => self.put_event(Some(key)),
            (Change::Delete { .. }, key) => {
                let action = if key.kind() == Kind::Token { "revoke" } else { "delete" };
                event(action, Some(key), String::new())
            }
        });
        let values = batch.values.iter().map(|(store, values)| stored(store, values));
        let addresses = batch.addresses.iter().map(|(set, changes)| listed(set, changes));
        let purges = batch.purges.iter().map(purged);
        restore.chain(changes).chain(values).chain(addresses).chain(purges).collect()
    }

    fn events_of_rollout(&self, step: &Step) -> Vec<Event> {
        let id = if let Step::Move { id, .. } = step { *id } else { self.rollouts.last };
        let Some(rollout) = self.rollouts().remove(&id) else { return Vec::new() };
        let (action, detail) = match &rollout.end {
            None => ("rollout", format!("to {}", rollout.audience())),
            Some(end) if end.is_promoted => ("promote", end.reason.clone()),
            Some(end) => ("abort", end.reason.clone()),
        };
        let detail = list([format!("rollout {id}: {detail}")].into_iter());
        let of = |key: &Key| event(action, Some(key.clone()), detail.clone());
        rollout.resources.iter().map(of).collect()
    }

    fn put_event(&self, key: Option<Key>) -> Event {
        let number = key.as_ref().map_or(1, |key| self.table.number(key));
        event("put", key, format!("version {number}"))
    }
}

fn event(action: &str, key: Option<Key>, detail: String) -> Event {
    Event { action: action.to_owned(), key, detail }
}

fn purged(purge: &Invalidation) -> Event {
    let action = if purge.effect == Effect::Soft { "soft-purge" } else { "purge" };
    event(action, Some((&purge.distribution).into()), list(purge.scopes.iter()))
}

fn stored(store: &DefinitionName, values: &[(String, Option<String>)]) -> Event {
    let set = values.iter().filter(|(_, value)| value.is_some()).count();
    let detail = format!("keys: {set} set, {} removed", values.len() - set);
    event("put", Key::new(Kind::Store, store.as_str()).ok(), detail)
}

fn listed(set: &DefinitionName, changes: &[AddressChange]) -> Event {
    let changes = changes.iter().map(|change| match change {
        AddressChange::Add(prefix, _) => format!("added {prefix}"),
        AddressChange::Remove(prefix) => format!("removed {prefix}"),
    });
    event("put", Key::new(Kind::AddressSet, set.as_str()).ok(), list(changes))
}

fn granted(token: &Token) -> String {
    let scope = token.distributions.as_ref().map(|names| format!(" for {}", list(names.iter())));
    format!("can {}{}", list(token.can.iter()), scope.unwrap_or_default())
}

/// As many of `items` as fit into an event, and the number of the others.
fn list(items: impl ExactSizeIterator<Item = impl Display>) -> String {
    let (count, mut text) = (items.len(), String::new());
    for (listed, item) in items.enumerate() {
        if text.len() >= AUDIT_DETAIL_BYTES_MAX {
            return format!("{text} and {} more", count - listed);
        }
        text += &format!("{}{item}", if listed == 0 { "" } else { ", " });
        if text.len() > AUDIT_DETAIL_BYTES_MAX {
            text.truncate(text.floor_char_boundary(AUDIT_DETAIL_BYTES_MAX));
            text.push('…');
        }
    }
    text
}
