//! Backups. [`Backup`] is also the content of their files, which all later versions must read.

use std::collections::BTreeMap;
use std::sync::Arc;

use control::owners::Sites;
use model::DefinitionName;
use model::resource::{Kind, Record, ResourceTags};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::AddressEntry;

/// Everything that operators have put into a mesh, at one position of its log.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    /// The version of this format: 2 if a resource has an `owner`, else 1.
    pub format: u32,
    /// The name of the mesh.
    pub mesh: String,
    /// When it was made, in seconds since 1970.
    pub time: u64,
    /// The position in the log.
    pub log_position: String,
    /// All resources, with their secrets.
    pub resources: Vec<BackupResource>,
    /// The content of each key-value store.
    #[schema(value_type = BTreeMap<String, BTreeMap<String, String>>)]
    pub stores: BTreeMap<DefinitionName, BTreeMap<String, String>>,
    /// The entries of each address set that has any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub address_sets: BTreeMap<String, Vec<AddressEntry>>,
    /// The thumbprint of the ACME account.
    pub acme_account: Option<String>,
    /// The private keys of certificates and for ACME, in Base64, by their names in the vault.
    pub private_keys: BTreeMap<String, String>,
    /// The mesh's own CA, unless it is offline. A restore does not use it.
    pub ca: Option<BackupCa>,
}

/// One resource of a backup.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupResource {
    /// What the document describes.
    pub kind: Kind,
    /// The version of that kind's keys and defaults.
    pub format: u16,
    /// The operator's labels.
    #[schema(value_type = BTreeMap<String, String>)]
    pub tags: ResourceTags,
    /// The sites that own it, unless the mesh does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>)]
    pub owner: Option<Sites>,
    /// As the log has it.
    #[schema(value_type = Object)]
    pub document: Box<RawValue>,
    /// How it was written through CloudFront's API, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub record: Option<Arc<Record>>,
}

/// The CA that issues the certificates of nodes.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupCa {
    /// Its certificate in PEM.
    pub certificate: String,
    /// Its private key in PEM.
    pub key: String,
}

/// What a backup includes.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupRequest {
    /// The recipient of age (`age1pq1…`) for whom an edge encrypts the private keys. Null leaves
    /// out all private keys, also that of the CA.
    pub recipient: Option<String>,
}

/// A backup as a node sends it.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct BackupResponse {
    /// Its `private_keys` are empty.
    pub backup: Backup,
    /// An age file in Base64, which has the JSON for `private_keys`; null if there are none.
    pub encrypted_private_keys: Option<String>,
    /// What may be missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A backup to restore.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreRequest {
    /// The decrypted content of its file.
    pub backup: Backup,
    /// Also restore its tokens, although some may have been revoked since.
    #[serde(default)]
    pub tokens: bool,
    /// Replace resources that the mesh has with other content. Otherwise they are an error.
    #[serde(default)]
    pub overwrite: bool,
}

impl Backup {
    /// The newest format that this program reads.
    pub const FORMAT: u32 = 2;

    /// The oldest format that can hold `resources`, so that as many versions as possible read it.
    pub(crate) fn format_for(resources: &[BackupResource]) -> u32 {
        if resources.iter().any(|resource| resource.owner.is_some()) { 2 } else { 1 }
    }

    /// Checks that this program reads backups of `format`.
    pub fn check_format(format: u64) -> Result<(), crate::Error> {
        let known = Backup::FORMAT;
        (1..=known.into()).contains(&format).then_some(()).ok_or_else(|| {
            crate::Error::Invalid(format!(
                "the backup has format {format}, and this version of shoal reads formats up to \
                 {known}: restore it with the version that made it, or a later one"
            ))
        })
    }
}
