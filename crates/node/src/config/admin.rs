//! The table `[admin]`: how operators reach a node.

use std::net::SocketAddr;
use std::path::PathBuf;

use gateway::CertificateFile;
use serde::Deserialize;

use crate::config::Flags;
use crate::config::pair;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AdminTable {
    listen: Option<SocketAddr>,
    token_file: Option<PathBuf>,
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    #[serde(default)]
    allow_http: bool,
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
    pub(crate) allows_http: bool,
}

impl AdminTable {
    pub(super) fn settings(self, flags: &Flags) -> anyhow::Result<AdminSettings> {
        let listen = flags.admin_listen.or(self.listen);
        Ok(AdminSettings {
            listen: listen.unwrap_or(([127, 0, 0, 1], 7480).into()),
            token_file: flags.admin_token_file.clone().or(self.token_file),
            certificate: pair("admin", ["certificate", "key"], self.certificate, self.key)?,
            allows_http: self.allow_http,
        })
    }
}
