//! Restores a backup as one batch: all of it, or nothing. What the backup does not have stays.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use control::acme::Account;
use control::addresses::AddressChange;
use control::owners::{Assignment, Sites};
use control::{Batch, Change, Command, Restore, State, VersionedDocument};
use model::resource::{Document, Key, Kind};
use model::{CertificateOrigin, DefinitionName, Level, Sealed, SecretName};

use crate::error::Error;
use crate::files::{self, key_in};
use crate::options::WriteOptions;
use crate::resources::effect;
use crate::session::Session;
use crate::view::{self, Backup, BackupResource, ChangeQuery, ResourcesReceipt, RestoreRequest};

/// Resources that an error names.
const NAMED_MAX: usize = 5;

impl Session {
    /// Writes the content of a backup. The mesh keeps its own CA.
    pub async fn restore(
        &self,
        request: RestoreRequest,
        query: ChangeQuery,
    ) -> Result<ResourcesReceipt, Error> {
        Backup::check_format(request.backup.format.into())?;
        let options = WriteOptions::of_purge(query.wait(), Level::Fenced)?;
        let state = self.log.state();
        let mut result = ResourcesReceipt::default();
        let restored = changes(&state, &request, &mut result.warnings)?;
        let assignments = assignments(&state, &restored)?;
        let changes: Vec<_> = restored.into_iter().map(|(change, _)| change).collect();
        let values = values(&state, &request.backup);
        for change in &changes {
            let mut changed = effect(&state, change);
            let has_values = |(name, _): (&DefinitionName, _)| name.as_str() == changed.name;
            let is_store = changed.kind == Kind::Store && changed.change == view::Change::Unchanged;
            if is_store && values.iter().any(has_values) {
                changed.change = view::Change::Changed;
            }
            result.changes.push(changed);
        }
        if !request.overwrite {
            check_unchanged(&result)?;
        }
        let batch =
            Batch { changes, values, addresses: addresses(&request.backup)?, ..Batch::default() };
        let sealed = || self.with_keys(batch.clone(), &request.backup);
        if query.dry_run {
            state.preview(&sealed()?)?;
        } else {
            if !assignments.is_empty() {
                // It has no effect until the resources are created.
                self.submit(Command::Owners(assignments), &options.of_part(0)).await?;
            }
            let keys = files::accesses(&batch.changes).filter_map(|it| key_in(&request.backup, it));
            self.deposit_keys(keys.collect()).await?;
            result.receipt = Some(self.commit_sealed(sealed, &options).await?);
        }
        Ok(result)
    }

    /// Adds the private keys, sealed to the vault of this mesh.
    fn with_keys(&self, mut batch: Batch, backup: &Backup) -> Result<Batch, Error> {
        for change in &mut batch.changes {
            let Change::Put { document, secret, .. } = change else { continue };
            *secret = secret_name(document).map_or(Ok(None), |name| self.seal(backup, &name))?;
        }
        let account = backup.acme_account.clone().map(|thumbprint| Account { thumbprint });
        let account = account.zip(self.seal(backup, &Account::key_name())?);
        Ok(Batch { restore: Some(Restore { account }), ..batch })
    }

    fn seal(&self, backup: &Backup, name: &SecretName) -> Result<Option<Sealed>, Error> {
        let Some(text) = backup.private_keys.get(name.as_str()) else { return Ok(None) };
        let invalid = |_| Error::Invalid(format!("backup.private_keys: {name}: expected Base64"));
        let sealed = self.keys.seal(name, &BASE64_STANDARD.decode(text).map_err(invalid)?);
        sealed.map(Some).map_err(|error| {
            Error::Unacceptable(format!("the backup has private keys, but {error}"))
        })
    }
}

/// The owners to name for the resources that the restore creates. One that exists must have the
/// owner in the backup, or one owner's entries and history would pass to the other.
fn assignments(
    state: &State,
    restored: &[(Change, Option<Sites>)],
) -> Result<Vec<Assignment>, Error> {
    let mut by_owner = BTreeMap::<_, Vec<Key>>::new();
    for (change, owner) in restored {
        let key = change.key();
        if state.last_owner(&key) == owner.as_ref() {
            continue;
        }
        if state.document(key.kind(), key.name()).is_none() {
            by_owner.entry(owner.clone()).or_default().push(key);
        } else if !matches!(key.kind(), Kind::Distribution | Kind::Certificate | Kind::Token) {
            return Err(Error::Exists(format!(
                "the {key} has another owner in the mesh than in the backup: delete it, or restore \
                 into a new mesh"
            )));
        }
    }
    Ok(by_owner.into_iter().map(|(owner, keys)| Assignment { owner, keys }).collect())
}

/// The writes of the backup's resources, each with its owner.
fn changes(
    state: &State,
    RestoreRequest { backup, tokens, overwrite }: &RestoreRequest,
    warnings: &mut Vec<String>,
) -> Result<Vec<(Change, Option<Sites>)>, Error> {
    let (mut changes, mut tokens_left) = (Vec::new(), 0);
    for (at, resource) in backup.resources.iter().enumerate() {
        let BackupResource { kind, format, tags, owner, document, record } = resource;
        let stored =
            VersionedDocument { kind: *kind, version: *format, text: document.get().into() };
        let document = stored.parse().map_err(|error| {
            let error = model::redact::parse_error("backup", &error.to_string());
            Error::Invalid(format!("backup.resources[{at}]: {error}: use a later version of shoal"))
        })?;
        let lacks_key =
            secret_name(&document).is_some_and(|it| !backup.private_keys.contains_key(it.as_str()));
        let key = document.key();
        match &document {
            Document::Token(_) if !tokens => {
                tokens_left += 1;
                continue;
            }
            // Every `shoal serve` makes its own, and tells its operator to trust that one.
            Document::Certificate(named)
                if named.name.as_str() == "localhost"
                    && !overwrite
                    && state.certificate(&named.name).is_some() =>
            {
                continue;
            }
            Document::Certificate(named) if lacks_key => {
                if state.certificate(&named.name).is_some() {
                    continue;
                } else if named.certificate.origin == CertificateOrigin::Ordered {
                    warnings.push(format!("the {key} has no private key, and is ordered again"));
                    continue;
                }
                warnings.push(format!("the {key} has no private key: import it again"));
            }
            Document::DnsProvider(provider)
                if provider.token.is_some() || provider.key.is_some() =>
            {
                warnings
                    .push(format!("the {key} has no credential in a backup: apply its file again"));
            }
            Document::Distribution(site)
                if site.accesses().any(|it| it.key.is_some() && key_in(backup, it).is_none()) =>
            {
                warnings.push(format!("the {key} has no key for its bucket: apply its file again"));
            }
            Document::Countries(_) => {
                let advice = "a backup has no database of countries: run `shoal import countries`";
                warnings.extend(state.countries().is_none().then(|| advice.to_owned()));
                continue;
            }
            Document::Acme(_) if lacks_key => {
                warnings.push("the EAB key for ACME is missing: apply [acme] again".to_owned());
            }
            _ => {}
        }
        let change =
            Change::put(document).with_tags(Some(tags.clone())).with_record(record.clone());
        changes.push((change, owner.clone()));
    }
    if tokens_left > 0 {
        warnings.push(format!(
            "tokens were not restored, since some may have been revoked: the backup has \
             {tokens_left}, which `shoal restore --with-tokens` restores"
        ));
    }
    Ok(changes)
}

/// The name in the vault of the key that belongs to `document`.
fn secret_name(document: &Document) -> Option<SecretName> {
    match document {
        Document::Certificate(named) => Some(SecretName::of_certificate(&named.name)),
        Document::Acme(authority) if authority.eab_key_id.is_some() => {
            Some(Account::eab_key_name())
        }
        _ => None,
    }
}

/// What makes each store equal to the backup's; nothing for one that is.
fn values(
    state: &State,
    backup: &Backup,
) -> BTreeMap<DefinitionName, Vec<(String, Option<String>)>> {
    let of_store = |(name, saved): (&DefinitionName, &BTreeMap<String, String>)| {
        let present = state.store(name).cloned().unwrap_or_default();
        let removed = present.iter().filter(|(key, _)| !saved.contains_key(*key));
        let set = saved.iter().filter(|(key, value)| present.get(key) != Some(value.as_str()));
        let all = removed.map(|(key, _)| (key.to_owned(), None));
        let all: Vec<_> =
            all.chain(set.map(|(key, value)| (key.clone(), Some(value.clone())))).collect();
        (!all.is_empty()).then(|| (name.clone(), all))
    };
    backup.stores.iter().filter_map(of_store).collect()
}

/// The entries are added to those that a set has: a restore unblocks nobody.
fn addresses(backup: &Backup) -> Result<BTreeMap<DefinitionName, Vec<AddressChange>>, Error> {
    let of_set = |(name, entries): (&String, &Vec<view::AddressEntry>)| {
        let changes = entries.iter().map(|it| AddressChange::Add(it.address, it.expires));
        Ok((name.parse()?, changes.collect()))
    };
    backup.address_sets.iter().map(of_set).collect()
}

fn check_unchanged(result: &ResourcesReceipt) -> Result<(), Error> {
    let changed = result.changes.iter().filter(|it| it.change == view::Change::Changed);
    let keys: Vec<_> = changed.filter_map(|it| Key::new(it.kind, &it.name).ok()).collect();
    let mut names: Vec<_> = keys.iter().take(NAMED_MAX).map(Key::to_string).collect();
    names.extend((keys.len() > NAMED_MAX).then(|| format!("and {} more", keys.len() - NAMED_MAX)));
    keys.is_empty().then_some(()).ok_or_else(|| {
        Error::Exists(format!(
            "the mesh has other content than the backup for: {}. Restore into a new mesh, or \
             replace these with --overwrite",
            names.join(", ")
        ))
    })
}
