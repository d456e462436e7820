//! The certificate authority from which the mesh orders certificates.

use model::CertificateAuthority;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Where to order certificates. It has no `Debug`, so that the key is never printed.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuthorityRequest {
    /// The authority.
    pub authority: CertificateAuthority,
    /// The secret that belongs to its `eab_key_id`, in base64url, as the authority gives it. The
    /// mesh stores it encrypted, and only edges can read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub eab_key: Option<String>,
}

/// Where certificates are ordered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Authority {
    /// The ACME CA; null if there is none.
    pub authority: Option<CertificateAuthority>,
}
