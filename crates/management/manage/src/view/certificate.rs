//! Certificates for viewers that the mesh distributes.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::view::Receipt;

/// A certificate to import. It has no `Debug`, so that the key is never printed.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CertificateRequest {
    /// The certificate, followed by those of its issuers, in PEM.
    pub chain: String,
    /// Its private key in PEM. The mesh stores it encrypted, and only edges can read it.
    pub key: String,
}

/// The certificates of the mesh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Certificates {
    /// Sorted by name.
    pub certificates: Vec<CertificateStatus>,
}

/// The domains of a site for which an edge has a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HttpsDomains {
    /// Sorted by name.
    pub domains: Vec<String>,
}

/// A certificate of the mesh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertificateStatus {
    /// Its name.
    pub name: String,
    /// Where it comes from: `imported` or `ordered`.
    pub origin: String,
    /// The hosts that it is for; `*.` stands for one label.
    pub hosts: Vec<String>,
    /// The CA that has signed it; null if it is not there yet.
    #[serde(default)]
    pub issuer: Option<String>,
    /// When it began to be valid, in seconds since 1970; null if it is not there yet.
    pub issued: Option<u64>,
    /// When it expires, in seconds since 1970; null if it is not there yet.
    pub expires: Option<u64>,
    /// When the mesh will order or renew it, in seconds since 1970; null if an operator must.
    pub next_renewal: Option<u64>,
    /// Why it is not served, or was not renewed.
    pub last_error: Option<String>,
    /// The live edges with HTTPS that do not serve it.
    pub missing_on: Vec<String>,
}

/// The answer to a request that changed a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertificateReceipt {
    /// The certificate as this node knows it; null if it was deleted.
    pub certificate: Option<CertificateStatus>,
    /// How far the command has come.
    pub receipt: Receipt,
}
