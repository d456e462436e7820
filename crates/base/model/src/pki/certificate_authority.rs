//! The certificate authority from which the mesh orders certificates (ACME, RFC 8555), as operators
//! write it in the table `[acme]`.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use crate::limits::orders::{AUTHORITY_ROOTS_BYTES_MAX, AUTHORITY_TEXT_BYTES_MAX};
use crate::misfit::Misfit;

/// The ACME CA from which the mesh orders certificates, and the account there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CertificateAuthority {
    /// The URL of the ACME directory.
    #[cfg_attr(
        feature = "schema",
        schema(example = "https://acme-v02.api.letsencrypt.org/directory")
    )]
    pub directory: String,
    /// The e-mail address for the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact: Option<String>,
    /// The certificate profile, for CAs that offer several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// The key id for external account binding (RFC 8555 §7.3.4).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub eab_key_id: Option<String>,
    /// CA certificates in PEM to trust for connections to the directory, in addition to the
    /// system's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roots: Option<String>,
    /// New certificates that the mesh orders for one registered domain in a week. The default is 50
    /// at Let's Encrypt, and no limit elsewhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<u32>, minimum = 1))]
    pub certificates_per_domain_per_week: Option<NonZeroU32>,
}

impl CertificateAuthority {
    /// Checks what a URL, an address or an id can be.
    pub fn check(&self) -> Result<(), Misfit> {
        let misfit = |key: &str, problem: &str| {
            Err(Misfit { key: format!("acme.{key}"), problem: problem.to_owned() })
        };
        if self.directory.strip_prefix("https://").is_none_or(str::is_empty) {
            return misfit("directory", "expected a URL that begins with https://");
        }
        if self.contact.as_ref().is_some_and(|contact| !contact.contains('@')) {
            return misfit("contact", "expected an e-mail address");
        }
        let texts = [
            ("directory", Some(&self.directory)),
            ("contact", self.contact.as_ref()),
            ("profile", self.profile.as_ref()),
            ("eab_key_id", self.eab_key_id.as_ref()),
        ];
        for (key, text) in texts {
            let fits = |text: &String| {
                (1..=AUTHORITY_TEXT_BYTES_MAX).contains(&text.len())
                    && text.bytes().all(|byte| byte.is_ascii_graphic())
            };
            if text.is_some_and(|text| !fits(text)) {
                return misfit(key, "expected 1 to 500 printable characters without spaces");
            }
        }
        match self.roots.as_ref().is_some_and(|roots| roots.len() > AUTHORITY_ROOTS_BYTES_MAX) {
            true => misfit("ca_file", "longer than 32 KiB: name only the root certificate"),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_no_authority_has_is_refused_with_its_key() {
        let good = CertificateAuthority {
            directory: "https://ca.example/directory".into(),
            contact: Some("ops@example.org".into()),
            profile: None,
            eab_key_id: None,
            roots: None,
            certificates_per_domain_per_week: None,
        };
        assert!(good.check().is_ok());
        let with = |change: fn(&mut CertificateAuthority)| {
            let mut changed = good.clone();
            change(&mut changed);
            changed.check().unwrap_err().key
        };
        assert_eq!(with(|ca| ca.directory = "http://ca.example/".into()), "acme.directory");
        assert_eq!(with(|ca| ca.contact = Some("ops".into())), "acme.contact");
        assert_eq!(with(|ca| ca.profile = Some("a b".into())), "acme.profile");
        assert_eq!(with(|ca| ca.eab_key_id = Some("a".repeat(501))), "acme.eab_key_id");
        assert_eq!(with(|ca| ca.roots = Some("a".repeat(32 * 1024 + 1))), "acme.ca_file");
    }
}
