//! The table `[admin]`: how operators reach a node.

use std::net::SocketAddr;
use std::path::PathBuf;

use gateway::CertificateFile;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::config::Flags;
use crate::config::pair;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AdminTable {
    /// TCP address. Any but a loopback address needs `token_file`.
    #[schema(value_type = Option<String>, default = "127.0.0.1:7480")]
    listen: Option<SocketAddr>,
    /// File with the bearer token that requests must carry. Other users must not be able to read
    /// it.
    #[schema(value_type = Option<String>)]
    token_file: Option<PathBuf>,
    /// PEM file with the certificate for HTTPS. Default: the node's own.
    #[schema(value_type = Option<String>)]
    certificate: Option<PathBuf>,
    /// PEM file with the private key of `certificate`.
    #[schema(value_type = Option<String>)]
    key: Option<PathBuf>,
    /// Whether other machines may use plain HTTP.
    #[serde(default)]
    #[schema(default = false)]
    allow_http: bool,
    /// Whether this node, if it is an edge with HTTPS, hands the private keys of certificates to
    /// `shoal backup`.
    #[serde(default)]
    #[schema(default = false)]
    allow_key_export: bool,
    /// File to which the audit trail is appended as JSON lines, with the attempts that this node
    /// has refused. It may be rotated at any time.
    #[schema(value_type = Option<String>)]
    audit_file: Option<PathBuf>,
}

/// How operators reach a node.
#[derive(Debug)]
pub struct AdminSettings {
    /// TCP address.
    pub listen: SocketAddr,
    /// The file with the token that they must show.
    pub token_file: Option<PathBuf>,
    /// The files of the certificate for HTTPS, if it is not the node's own.
    pub(crate) certificate: Option<CertificateFile>,
    /// Whether other machines may do without HTTPS.
    pub allows_http: bool,
    /// Whether backups get the private keys of certificates from this node.
    pub(crate) allows_key_export: bool,
    /// Where the audit trail is written.
    pub(crate) audit_file: Option<PathBuf>,
}

impl AdminTable {
    pub(super) fn settings(self, flags: &Flags) -> anyhow::Result<AdminSettings> {
        let listen = flags.admin_listen.or(self.listen);
        Ok(AdminSettings {
            listen: listen.unwrap_or(([127, 0, 0, 1], 7480).into()),
            token_file: flags.admin_token_file.clone().or(self.token_file),
            certificate: pair("admin", ["certificate", "key"], self.certificate, self.key)?,
            allows_http: self.allow_http,
            allows_key_export: self.allow_key_export,
            audit_file: self.audit_file,
        })
    }
}
