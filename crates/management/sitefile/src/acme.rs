//! The table `[acme]` of a site's file: from whom the mesh orders certificates.

use std::num::NonZeroU32;
use std::path::PathBuf;

use model::CertificateAuthority;
use model::distribution::Misfit;
use serde::{Deserialize, Serialize};

/// The table. Files are relative to the one that it stands in.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Acme {
    /// The URL of the CA's directory.
    pub directory: String,
    contact: Option<String>,
    profile: Option<String>,
    eab_key_id: Option<String>,
    /// The file with the key of an external account binding.
    pub eab_key_file: Option<PathBuf>,
    /// The environment variable with that key.
    pub eab_key_env: Option<String>,
    /// The file with the roots of the directory's certificate.
    pub ca_file: Option<PathBuf>,
    certificates_per_domain_per_week: Option<NonZeroU32>,
}

impl Acme {
    /// The table without the content of its files.
    pub fn authority(&self) -> CertificateAuthority {
        CertificateAuthority {
            directory: self.directory.clone(),
            contact: self.contact.clone(),
            profile: self.profile.clone(),
            eab_key_id: self.eab_key_id.clone(),
            roots: None,
            certificates_per_domain_per_week: self.certificates_per_domain_per_week,
        }
    }

    /// Checks the table without reading its files.
    pub(crate) fn check(&self) -> Result<(), Misfit> {
        if self.eab_key_file.is_some() && self.eab_key_env.is_some() {
            let problem = "write either eab_key_file or eab_key_env".into();
            return Err(Misfit { key: "acme".into(), problem });
        }
        if self.eab_key_id.is_some() != (self.eab_key_file.is_some() || self.eab_key_env.is_some())
        {
            let problem = "eab_key_id and eab_key_file belong together: give both or none".into();
            return Err(Misfit { key: "acme".into(), problem });
        }
        self.authority().check()
    }
}
