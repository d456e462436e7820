//! Exports the secrets of the vault for a backup, encrypted for its caller.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use control::State;
use control::acme::Account;
use follow::nodes::Handlers;
use model::SecretName;
use offload::spawn_blocking;
use pki::vault::Vault;
use wire::backup::{ExportError, ExportKeys};
use wire::query::QueryError;

use super::Sources;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, query: ExportKeys| async move {
        let Some(vault) = node.exportable.clone() else { return Ok(None) };
        let state = Arc::clone(&node.follow.replica.state());
        // Thousands of secrets take a second.
        let exported = spawn_blocking(move || export(&vault, &state, &query)).await;
        exported.map(Some).map_err(|_| QueryError::Busy)
    });
}

fn export(vault: &Vault, state: &State, query: &ExportKeys) -> Result<Bytes, ExportError> {
    if state.vault().version() != query.vault {
        return Err(ExportError::Changed);
    }
    let failed = |error: &dyn std::error::Error| ExportError::Failed(error.to_string());
    // The key of a certificate that is about to be revoked must not come back with a restore.
    let is_trusted = |leaf: Option<&Vec<u8>>| state.distrusted().all(|(_, it)| Some(it) != leaf);
    let trusted =
        state.certificates().filter(|(_, held)| is_trusted(held.certificate.chain.first()));
    let names = trusted.map(|(name, _)| SecretName::of_certificate(name));
    let names = names.chain([Account::key_name(), Account::eab_key_name()]);
    let mut secrets = BTreeMap::new();
    for name in names.filter(|name| state.vault().secret(name).is_some()) {
        let secret = vault.open_in(state, &name).map_err(|error| failed(&error))?;
        secrets.insert(name, BASE64_STANDARD.encode(secret));
    }
    let json = serde_json::to_vec(&secrets).map_err(|error| failed(&error))?;
    let file = keys::encrypted::for_recipient(&query.recipient, &json).map_err(|it| failed(&it))?;
    tracing::warn!(keys = secrets.len(), "exported private keys for a backup");
    Ok(file.into())
}
