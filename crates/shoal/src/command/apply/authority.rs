//! The table `[acme]` of the file that `shoal apply` reads: from whom the mesh orders certificates.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use http::Method;
use manage::view::{Authority, AuthorityRequest, Change};
use model::CertificateAuthority;
use model::distribution::Misfit;
use serde::{Deserialize, Serialize};

use super::{DEADLINE, secrets};
use crate::client::{self, Globals, Writer};

/// The table. Files are relative to the one that it stands in.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Acme {
    pub(crate) directory: String,
    contact: Option<String>,
    profile: Option<String>,
    eab_key_id: Option<String>,
    eab_key_file: Option<PathBuf>,
    eab_key_env: Option<String>,
    ca_file: Option<PathBuf>,
    certificates_per_domain_per_week: Option<NonZeroU32>,
}

impl Acme {
    /// The table without the content of its files.
    pub(crate) fn authority(&self) -> CertificateAuthority {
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
    pub(super) fn check(&self) -> Result<(), Misfit> {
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

    /// What the mesh has to know, with the content of the files. `beside` is the file of the table.
    pub(super) fn request(&self, beside: &Path) -> anyhow::Result<AuthorityRequest> {
        let path = |file: &PathBuf| beside.parent().unwrap_or(Path::new("")).join(file);
        let read_key = |file| text::read(path(file), text::SECRET_BYTES_MAX);
        let eab_key = self.eab_key_file.as_ref().map(read_key).transpose()?;
        let from_variable = self.eab_key_env.as_deref().map(secrets::from_variable).transpose();
        let from_variable =
            from_variable.map_err(|it| anyhow::anyhow!("acme.eab_key_env: {it}"))?;
        let eab_key = eab_key.or(from_variable).map(|key| key.trim().to_owned());
        let roots = self.ca_file.as_ref().map(path).map(text::pem::read).transpose()?;
        if roots.as_ref().is_some_and(|roots| !roots.contains("-----BEGIN CERTIFICATE-----")) {
            anyhow::bail!("acme.ca_file: the file has no certificate in PEM");
        }
        let authority = CertificateAuthority { roots, ..self.authority() };
        authority.check().map_err(anyhow::Error::msg)?;
        Ok(AuthorityRequest { authority, eab_key })
    }
}

/// Tells the mesh, unless it knows it already or this is a dry run.
pub(super) async fn apply(
    request: &AuthorityRequest,
    is_dry: bool,
    writer: &mut Writer<'_>,
    globals: &Globals,
) -> anyhow::Result<Change> {
    let path = "/v1/certificate-authority";
    let Authority { authority: known } = globals.admin.get(path, DEADLINE).await?;
    let change = match known {
        None => Change::Created,
        Some(known) if known == request.authority => Change::Unchanged,
        Some(_) => Change::Changed,
    };
    // A corrected key looks the same from here.
    if !is_dry && (change != Change::Unchanged || request.eab_key.is_some()) {
        let written = writer.send(&client::Change::new(Method::PUT, path).json(request)?).await?;
        if written.is_earlier {
            return Ok(Change::Unchanged);
        }
    }
    Ok(change)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_the_table_are_read_as_windows_saves_them() {
        let directory = tempfile::tempdir().unwrap();
        let save = |name: &str, text: &str| {
            let saved = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            std::fs::write(directory.path().join(name), saved).unwrap();
        };
        let root = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        save("eab", "c2VjcmV0\n");
        save("ca.pem", root);
        let table = "directory = 'https://ca.test/directory'\n\
                     eab_key_id = 'a'\neab_key_file = 'eab'\nca_file = 'ca.pem'";
        let acme: Acme = toml::from_str(table).unwrap();
        let request = || acme.request(&directory.path().join("site.toml"));
        let AuthorityRequest { authority, eab_key } = request().unwrap();
        assert_eq!(authority.roots.as_deref(), Some(root));
        assert_eq!(eab_key.as_deref(), Some("c2VjcmV0"));
        save("ca.pem", "<html>");
        assert!(request().err().unwrap().to_string().contains("no certificate in PEM"));
    }
}
