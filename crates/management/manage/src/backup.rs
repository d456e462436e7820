//! Collects a backup from one state of the log. The keys of certificates come from an edge that
//! allows that, encrypted for the caller: this node cannot read them.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use control::{State, VersionedDocument};
use model::resource::{Kind, Resource};
use serde_json::value::RawValue;
use wire::backup::{ExportError, ExportKeys};
use wire::enrol::SigningKey;

use crate::addresses;
use crate::error::Error;
use crate::session::Session;
use crate::view::{Backup, BackupCa, BackupRequest, BackupResource, BackupResponse};

/// How often and with which pause the keys are asked for, while they change or nodes lag.
const ATTEMPTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(250);

impl Session {
    /// Everything that operators have put into the mesh.
    pub async fn backup(&self, request: BackupRequest) -> Result<BackupResponse, Error> {
        let has_keys = request.recipient.is_some();
        let (state, encrypted_private_keys, ca) = match request.recipient {
            None => (self.log.state(), None, None),
            Some(recipient) => {
                let ca = self.ca().await?;
                let (state, keys) = self.state_with_keys(recipient).await?;
                (state, keys, ca)
            }
        };
        let stores = state.stores().map(|(name, values)| {
            (name.clone(), values.iter().map(|(key, value)| (key.into(), value.into())).collect())
        });
        let time = self.process.date().as_secs();
        let sets = state.documents(Kind::AddressSet).map(|set| set.name());
        let sets = sets.map(|name| (name.to_owned(), addresses::entries(&state, name, time)));
        let rows = Kind::ALL.iter().flat_map(|kind| state.resources(*kind));
        let resources: Vec<_> = rows.map(|row| saved(&state, row)).collect();
        let backup = Backup {
            format: Backup::format_for(&resources),
            mesh: state.mesh().ok_or(control::Refusal::NotFormed)?.to_owned(),
            time,
            log_position: state.applied().to_string(),
            resources,
            stores: stores.collect(),
            address_sets: sets.filter(|(_, entries)| !entries.is_empty()).collect(),
            acme_account: state.acme().account().map(|account| account.thumbprint.clone()),
            private_keys: if has_keys { self.keys_for_backup(&state)? } else { [].into() },
            ca,
        };
        let behind = "this node has no lease, so the backup may lack the latest changes";
        let warnings = self.log.leased_state().is_none().then(|| behind.to_owned());
        Ok(BackupResponse { backup, encrypted_private_keys, warnings: Vec::from_iter(warnings) })
    }

    /// Only voters hold the CA's key, and they give it to no other node.
    async fn ca(&self) -> Result<Option<BackupCa>, Error> {
        if let Some(SigningKey { certificate, key }) = self.keys.authority() {
            return Ok(Some(BackupCa { certificate, key }));
        }
        if self.keys.enrolment().await.is_none() {
            return Ok(None);
        }
        let voters = self.members.peers().into_iter().filter(|peer| peer.votes && peer.alive);
        let voters: Vec<String> = voters.map(|peer| peer.name.into()).collect();
        Err(Error::KeysUnavailable(format!(
            "{} does not hold the key of the mesh's CA: ask a voter ({})",
            self.me.name,
            voters.join(", ")
        )))
    }

    /// A state, and the encrypted secrets of exactly its vault.
    async fn state_with_keys(
        &self,
        recipient: String,
    ) -> Result<(std::sync::Arc<State>, Option<String>), Error> {
        for _ in 0..ATTEMPTS {
            let state = self.log.state();
            if state.vault().secrets().next().is_none() {
                return Ok((state, None));
            }
            let query = ExportKeys { recipient: recipient.clone(), vault: state.vault().version() };
            if let Some(keys) = self.export(&state, &query).await? {
                return Ok((state, Some(BASE64_STANDARD.encode(keys))));
            }
            self.host.sleep(PAUSE).await;
        }
        Err(Error::KeysUnavailable(ExportError::Changed.to_string()))
    }

    /// Asks one edge after the other. Returns `None` if it is worth trying again.
    async fn export(&self, state: &State, query: &ExportKeys) -> Result<Option<Vec<u8>>, Error> {
        let members = self.nodes.members();
        let edges = state.vault().edges().map(|(name, _)| name);
        let (mut may_retry, mut problems) = (false, String::new());
        for edge in edges.filter(|name| members.get(*name) == Some(&true)) {
            match self.nodes.ask(edge, query).await {
                Ok(Some(Ok(keys))) => return Ok(Some(keys.into())),
                Ok(Some(Err(ExportError::Changed))) => may_retry = true,
                Ok(None) => {}
                Ok(Some(Err(error))) => problems = format!(" ({edge}: {error})"),
                Err(error) => problems = format!(" ({edge}: {error})"),
            }
        }
        may_retry.then_some(None).ok_or_else(|| {
            Error::KeysUnavailable(format!(
                "no edge exports the private keys of certificates{problems}: set \
                 admin.allow_key_export = true in the node file of an edge with HTTPS"
            ))
        })
    }
}

fn saved(state: &State, row: Resource) -> BackupResource {
    let owner = state.owner(&row.document.key()).cloned();
    let VersionedDocument { kind, version, text } = VersionedDocument::of(&row.document);
    let document = RawValue::from_string(text).expect("a stored document is JSON");
    BackupResource { kind, format: version, tags: row.tags, owner, document, record: row.record }
}
