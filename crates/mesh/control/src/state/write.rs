//! The only writer of the table: it changes a copy of the state, has that checked, and updates the
//! indexes that requests read.

use std::sync::Arc;

use model::resource::{Document, Key, Kind};
use model::{DefinitionName, KeyGroup, LogPosition, SecretName};

use crate::command::{Batch, Change, Envelope, Refusal};
use crate::state::table::Source;
use crate::state::validate::{self, Validation};
use crate::state::{Held, State};

impl State {
    /// The state that `batch` would give now, for a dry run.
    pub fn preview(&self, batch: &Batch) -> Result<State, Refusal> {
        self.mesh.as_ref().ok_or(Refusal::NotFormed)?;
        self.written(
            &batch.changes,
            Source { batch: Some(batch), ..Source::released(self.applied) },
        )
    }

    pub(super) fn apply_batch(
        &mut self,
        at: LogPosition,
        envelope: &Envelope,
        batch: &Batch,
    ) -> Result<(), Refusal> {
        let actor = envelope.actor.as_ref();
        let writer = self.recorded_writer(actor);
        let by = Source { at, batch: Some(batch), actor, writer: writer.as_ref() };
        let mut next = self.written(&batch.changes, by)?;
        batch.purges.iter().try_for_each(|purge| next.invalidate(at, envelope.id, purge))?;
        *self = next;
        Ok(())
    }

    /// Puts the present secrets where `document` has placeholders.
    pub fn complete(&self, document: &mut Document) -> Result<(), model::distribution::Misfit> {
        let present = self.document(document.kind(), document.name());
        if let Document::Distribution(site) = document
            && let Some(Document::Distribution(known)) = present
            && site.has_references()
        {
            Arc::make_mut(site).resolve_references(known, &known.with_references(&self.secret));
        }
        document.complete_from(present)
    }

    /// Makes the changes that a released command stands for.
    pub(super) fn write(&mut self, at: LogPosition, changes: &[Change]) -> Result<(), Refusal> {
        *self = self.written(changes, Source::released(at))?;
        Ok(())
    }

    pub(super) fn written(&self, changes: &[Change], by: Source<'_>) -> Result<State, Refusal> {
        let mut next = self.clone();
        for change in changes {
            match change {
                Change::Put { document, tags, record, .. } => {
                    let with = (tags.as_ref(), record.as_ref());
                    next.table.put(document, with, by, self.modes.has_batches);
                }
                Change::Delete { key, .. } => next.table.remove(key, by, self.modes.has_batches),
            }
        }
        next.drop_deleted_keys(changes, by);
        Validation::new(self, &next, changes, by).check()?;
        next.check_records(self, changes)?;
        validate::replace_distributions(&mut next.distributions, changes)?;
        next.check_dns_domains(changes)?;
        next.check_delegation(changes)?;
        next.begin_delegation();
        next.end_outdated_rollouts(self, by);
        changes.iter().try_for_each(|change| next.index(change, by))?;
        let is_policy = |change: &Change| Kind::POLICIES.contains(&change.kind());
        match changes.iter().any(is_policy) {
            true => next.resolve_all_policies(),
            false => next.resolve_policies(changes.iter().filter_map(Change::document)),
        }
        by.batch.into_iter().try_for_each(|batch| next.write_contents(batch, by))?;
        by.writer.into_iter().for_each(|writer| next.table.limit_history(writer));
        Ok(next)
    }

    /// Writes what a batch has beside documents and purges.
    fn write_contents(&mut self, batch: &Batch, by: Source<'_>) -> Result<(), Refusal> {
        if !batch.values.is_empty() {
            let values = batch.values.iter().map(|(store, values)| (store, values.as_slice()));
            self.write_values(values, by.time(), Source { batch: None, ..by })?;
        }
        for (name, changes) in &batch.addresses {
            self.write_addresses(name, changes, by)?;
        }
        batch.filled().for_each(|key| self.table.owners.charge(&key, by.writer));
        let account = batch.restore.as_ref().and_then(|restore| restore.account.as_ref());
        account.map_or(Ok(()), |(account, key)| self.restore_account(by.at, account, key))
    }

    pub(super) fn resolve_all_policies(&mut self) {
        let all: Vec<_> = self.documents(Kind::Distribution).cloned().collect();
        self.resolve_policies(all.iter());
    }

    /// Gives the distributions that requests read the values of the policies that they name, and
    /// what their rollouts have left.
    fn resolve_policies<'a>(&mut self, written: impl Iterator<Item = &'a Document>) {
        for site in written.filter_map(Document::as_distribution) {
            let rollouts = self.rollouts.sites.get(&site.name);
            if rollouts.is_none() && !site.names_policies() {
                continue;
            }
            let mut resolved = site.resolve(|kind, name| self.document(kind, name));
            rollouts.into_iter().for_each(|it| it.lineage.stamp(&mut resolved));
            if self.distribution(&site.name).is_none_or(|known| **known != resolved) {
                self.distributions.remove(&site.name);
                self.distributions.insert(Arc::new(resolved));
            }
        }
    }

    /// Takes deleted public keys out of their groups, so that nothing that they signed is accepted.
    /// A group that is written in the same batch stays as it was given.
    fn drop_deleted_keys(&mut self, changes: &[Change], by: Source<'_>) {
        let is_deletion = |change: &Change| change.document().is_none();
        if !changes.iter().any(|change| is_deletion(change) && change.kind() == Kind::PublicKey) {
            return;
        }
        let groups: Vec<_> = self.documents(Kind::KeyGroup).cloned().collect();
        for document in &groups {
            let Document::KeyGroup(group) = document else { continue };
            let mut keys = group.keys.clone();
            keys.retain(|key| self.document(Kind::PublicKey, key.as_str()).is_some());
            if keys != group.keys && changes.iter().all(|one| one.document() != Some(document)) {
                self.table.put(
                    &KeyGroup { name: group.name.clone(), keys }.into(),
                    (None, None),
                    by,
                    self.modes.has_batches,
                );
            }
        }
    }

    /// Updates what the state keeps beside the table for one resource.
    fn index(&mut self, change: &Change, by: Source<'_>) -> Result<(), Refusal> {
        let at = by.at;
        let (document, secret) = match change {
            Change::Put { document, secret, .. } => (document, secret.as_ref()),
            Change::Delete { key, .. } => {
                self.unindex(at, key);
                return Ok(());
            }
        };
        match (document, secret) {
            (Document::Distribution(site), _) => {
                let is_in_mode = site.purging.when_fenced == model::WhenFenced::StaleIfError;
                self.stale_if_error.set(at, &site.name, is_in_mode);
            }
            (Document::Function(function), _) => self.index_function(at, function),
            (Document::AddressSet(_), _) => self.index_blocked(),
            (Document::RedirectList(_), _) => self.check_redirect_lists()?,
            (Document::Store(store), _) => self.index_store(&store.name, by.time()),
            (Document::Certificate(named), Some(key)) => {
                self.vault.put(at, &SecretName::of_certificate(&named.name), key)?;
                let held = Held { since: at, certificate: Arc::clone(&named.certificate) };
                self.certificates.insert(named.name.clone(), held);
            }
            (Document::Certificate(named), None) => {
                let held = Held { since: at, certificate: Arc::clone(&named.certificate) };
                self.certificates.entry(named.name.clone()).or_insert(held);
            }
            (Document::Acme(authority), eab_key) => self.use_authority(at, authority, eab_key)?,
            _ => {}
        }
        Ok(())
    }

    fn unindex(&mut self, at: LogPosition, key: &Key) {
        let (kind, name) = (key.kind(), key.name());
        if let (Kind::Distribution, Ok(name)) = (kind, name.parse()) {
            self.purge_deleted(at, &name);
            self.stale_if_error.set(at, &name, false);
            self.rollouts.sites.remove(&name);
        } else if let (Kind::Function, Ok(name)) = (kind, name.parse::<DefinitionName>()) {
            self.functions.remove(&name);
        } else if let (Kind::Store, Ok(name)) = (kind, name.parse::<DefinitionName>()) {
            self.stores.remove(&name);
        } else if let (Kind::Certificate, Ok(name)) = (kind, name.parse()) {
            self.vault.remove(at, &SecretName::of_certificate(&name));
            self.certificates.remove(&name);
        } else if kind == Kind::AddressSet {
            self.addresses.remove(name);
            self.index_blocked();
        } else if kind == Kind::Acme {
            self.acme.authority = None;
            self.forget_account(at);
        }
    }
}
