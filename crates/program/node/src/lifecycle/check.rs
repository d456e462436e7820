//! Reads the files that a node's settings name, and changes nothing.
//!
//! A start, a reload and `shoal node --check` all begin here, so they find the same mistakes.

use std::sync::Arc;

use anyhow::Context;
use gateway::{CertificateFiles, WatchedCertificate};
use machine::Machine;
use transport::JoinSecret;

use crate::cluster::enrol;
use crate::cluster::foundation;
use crate::config::Config;
use crate::serving::countries::Atlas;

/// The content of the files that a reload can replace.
pub(crate) struct Files {
    pub(crate) countries: Arc<Atlas>,
    pub(crate) admin_token: Option<admin::Token>,
    pub(crate) certificates: CertificateFiles,
}

impl Files {
    pub(crate) fn read(config: &Config) -> anyhow::Result<Files> {
        let admin_token = config.admin.token_file.as_deref().map(admin::Token::read).transpose()?;
        admin::Access::at(config.admin.listen, admin_token.clone())?;
        let pairs = [
            ("[admin] certificate", &config.admin.certificate),
            ("[origins] client_certificate", &config.origins.client_certificate),
        ];
        for (key, files) in pairs {
            files.clone().map(WatchedCertificate::read).transpose().context(key)?;
        }
        config.origins.credentials()?;
        let certificates = config.https.map(|_| config.certificates.clone()).unwrap_or_default();
        Ok(Files {
            countries: Atlas::of_node(config)?,
            admin_token,
            certificates: CertificateFiles::read(certificates, Machine.wall())?,
        })
    }

    /// Also checks the node's own certificate, which a start reads later.
    pub(crate) fn read_all(config: &Config) -> anyhow::Result<Files> {
        let files = Files::read(config)?;
        let secret = config.join_secret_file.as_deref().map(JoinSecret::read).transpose()?;
        // With a join secret, the node gets a certificate when it starts.
        if secret.is_none() || enrol::has_certificate(config)? {
            foundation::load_credentials(config)?;
        }
        Ok(files)
    }
}

/// Fails if a node could not start with `config`, apart from its ports and its log.
pub fn check(config: &Config) -> anyhow::Result<()> {
    Files::read_all(config).map(drop)
}
