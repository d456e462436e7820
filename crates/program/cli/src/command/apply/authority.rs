//! Sends the table `[acme]` of the file that `shoal apply` reads to the mesh.

use std::path::{Path, PathBuf};

use http::Method;
use manage::view::{Authority, AuthorityRequest, Change};
use model::CertificateAuthority;
use sitefile::Acme;

use super::DEADLINE;
use crate::client::{self, Globals, Writer};

/// What the mesh has to know, with the content of the files. `beside` is the file of the table.
pub(super) fn request(acme: &Acme, beside: &Path) -> anyhow::Result<AuthorityRequest> {
    let path = |file: &PathBuf| beside.parent().unwrap_or(Path::new("")).join(file);
    let read_key = |file| text::read(path(file), text::SECRET_BYTES_MAX);
    let eab_key = acme.eab_key_file.as_ref().map(read_key).transpose()?;
    let from_variable = acme.eab_key_env.as_deref().map(sitefile::from_variable).transpose();
    let from_variable = from_variable.map_err(|it| anyhow::anyhow!("acme.eab_key_env: {it}"))?;
    let eab_key = eab_key.or(from_variable).map(|key| key.trim().to_owned());
    let roots = acme.ca_file.as_ref().map(path).map(text::pem::read).transpose()?;
    if roots.as_ref().is_some_and(|roots| !roots.contains("-----BEGIN CERTIFICATE-----")) {
        anyhow::bail!("acme.ca_file: the file has no certificate in PEM");
    }
    let authority = CertificateAuthority { roots, ..acme.authority() };
    authority.check().map_err(anyhow::Error::msg)?;
    Ok(AuthorityRequest { authority, eab_key })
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
        let request = || request(&acme, &directory.path().join("site.toml"));
        let AuthorityRequest { authority, eab_key } = request().unwrap();
        assert_eq!(authority.roots.as_deref(), Some(root));
        assert_eq!(eab_key.as_deref(), Some("c2VjcmV0"));
        save("ca.pem", "<html>");
        assert!(request().err().unwrap().to_string().contains("no certificate in PEM"));
    }
}
