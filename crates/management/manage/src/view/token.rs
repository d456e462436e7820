//! Tokens of the mesh.

use std::collections::BTreeSet;

use model::{DefinitionName, DistributionName, Right};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Receipt;

/// The caller of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Identity {
    /// Its name in the audit trail: that of its token, `token` for the node's token file, or
    /// `loopback`.
    pub name: String,
    /// Its rights, with those that they include.
    pub can: Vec<Right>,
    /// The sites that it is limited to, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distributions: Option<BTreeSet<DistributionName>>,
    /// When its token expires, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<u64>,
    /// The node that answers.
    pub node: String,
}

/// A token to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// The name under which its changes are recorded.
    pub name: DefinitionName,
    /// Its rights.
    pub can: BTreeSet<Right>,
    /// The sites that it is limited to. By default it is for the whole mesh.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>)]
    pub distributions: Option<BTreeSet<DistributionName>>,
    /// How long it is valid. By default, as long as the token that creates it, or forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasts_seconds: Option<u64>,
    /// Whether it is also an access key for CloudFront's API. Voters then keep its secret.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aws: bool,
    /// An existing access key to use for that, in place of a new one. The token then has no secret
    /// for `Authorization: Bearer`. It needs `admin` for the whole mesh.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_key: Option<ExistingKey>,
}

/// An access key that clients have already, such as one of AWS.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExistingKey {
    /// Its id.
    pub id: String,
    /// Its secret, which every voter keeps.
    pub secret: String,
}

impl std::fmt::Debug for ExistingKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.id)
    }
}

/// A token without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TokenStatus {
    /// The name under which its changes are recorded.
    pub name: String,
    /// Its rights.
    pub can: BTreeSet<Right>,
    /// The sites that it is limited to; null for the whole mesh.
    #[schema(value_type = Option<Vec<String>>)]
    pub distributions: Option<BTreeSet<DistributionName>>,
    /// When it expires, in seconds since 1970; null for never.
    pub expires: Option<u64>,
    /// Whether it has, by the clock of this node.
    pub expired: bool,
    /// Its id in AWS signatures, if it is an access key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_key_id: Option<String>,
    /// Who created it.
    pub author: Option<String>,
    /// When that was, in seconds since 1970.
    pub created: Option<u64>,
}

/// A new token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreatedToken {
    /// The secret for `Authorization: Bearer`, and for AWS signatures. No node shows it again.
    pub secret: String,
    /// Its id in AWS signatures, if it is an access key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_key_id: Option<String>,
    /// What it may do.
    pub token: TokenStatus,
    /// What may be a mistake.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The command's receipt.
    pub receipt: Receipt,
}

/// The tokens that the caller may manage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Tokens {
    /// Sorted by name.
    pub tokens: Vec<TokenStatus>,
    /// Whether nodes that are only edges need one for changes.
    pub require_tokens: bool,
}
