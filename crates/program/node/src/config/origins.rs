//! The table `[origins]`: how a node reaches origins, whatever the distributions say.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use gateway::CertificateFile;
use policy::sigv4::AccessKey;
use serde::Deserialize;
use text::aws::AwsCredentials;
use utoipa::ToSchema;

use crate::config::pair;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct OriginsTable {
    /// Whether connections to loopback and private addresses are refused.
    #[serde(default)]
    #[schema(default = false)]
    public_only: bool,
    /// PEM file with a certificate for origins that require mutual TLS.
    #[schema(value_type = Option<String>)]
    client_certificate: Option<PathBuf>,
    /// PEM file with the private key of `client_certificate`.
    #[schema(value_type = Option<String>)]
    client_key: Option<PathBuf>,
    /// AWS credentials file, for S3 and Kinesis. Default: the `AWS_*` environment variables.
    #[schema(value_type = Option<String>)]
    credentials_file: Option<PathBuf>,
    /// The profile in `credentials_file`. Default: `AWS_PROFILE`, or else `default`.
    credentials_profile: Option<String>,
}

/// How a node reaches origins.
#[derive(Debug)]
pub(crate) struct OriginSettings {
    /// Whether it connects only to public addresses.
    pub(crate) public_only: bool,
    /// The files of the certificate that it shows to origins that ask for one.
    pub(crate) client_certificate: Option<CertificateFile>,
    pub(super) credentials_file: Option<PathBuf>,
    credentials_profile: Option<String>,
}

impl OriginsTable {
    pub(super) fn settings(self) -> anyhow::Result<OriginSettings> {
        let names = ["client_certificate", "client_key"];
        let client_certificate = pair("origins", names, self.client_certificate, self.client_key)?;
        let OriginsTable { public_only, credentials_file, credentials_profile, .. } = self;
        ensure!(
            credentials_file.is_some() || credentials_profile.is_none(),
            "origins.credentials_profile has no effect without origins.credentials_file"
        );
        Ok(OriginSettings {
            public_only,
            client_certificate,
            credentials_file,
            credentials_profile,
        })
    }
}

impl OriginSettings {
    /// The key for origins and streams that want signed requests.
    pub(crate) fn credentials(&self) -> anyhow::Result<AwsCredentials> {
        self.credentials_with(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
    }

    /// Our own setting comes first, then the environment, in the order of AWS's programs.
    fn credentials_with(
        &self,
        variable: impl Fn(&str) -> Option<String>,
    ) -> anyhow::Result<AwsCredentials> {
        let profile = self.credentials_profile.clone().or_else(|| variable("AWS_PROFILE"));
        let profile = profile.unwrap_or_else(|| "default".to_owned());
        if let Some(path) = &self.credentials_file {
            let credentials = AwsCredentials::file(path.clone(), profile);
            credentials.current().context("[origins] credentials_file")?;
            return Ok(credentials);
        }
        // This file may be meant for other programs, so a fault in it stops only what needs a key.
        Ok(match (access_key(&variable), variable("AWS_SHARED_CREDENTIALS_FILE")) {
            (Some(key), _) => AwsCredentials::fixed(key),
            (None, Some(path)) => AwsCredentials::file(path.into(), profile),
            (None, None) => AwsCredentials::default(),
        })
    }
}

/// The key in the environment, under the names that AWS's own programs read.
fn access_key(variable: impl Fn(&str) -> Option<String>) -> Option<AccessKey> {
    Some(AccessKey {
        id: variable("AWS_ACCESS_KEY_ID")?,
        secret: variable("AWS_SECRET_ACCESS_KEY")?,
        session_token: variable("AWS_SESSION_TOKEN"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configured_file_beats_the_environment_whose_key_beats_its_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let profile =
            |name| format!("[{name}]\naws_access_key_id={name}\naws_secret_access_key=s\n");
        std::fs::write(&file, ["default", "ours", "theirs"].map(profile).concat()).unwrap();
        let path = file.path().to_str().unwrap();
        let id = |table: &str, variables: &[(&str, &str)]| {
            let settings = toml::from_str::<OriginsTable>(table)?.settings()?;
            let variable = |name: &str| {
                variables.iter().find(|(key, _)| *key == name).map(|(_, value)| value.to_string())
            };
            anyhow::Ok(settings.credentials_with(variable)?.current()?.id.clone())
        };
        let all = [
            ("AWS_ACCESS_KEY_ID", "fixed"),
            ("AWS_SECRET_ACCESS_KEY", "s"),
            ("AWS_SHARED_CREDENTIALS_FILE", path),
            ("AWS_PROFILE", "theirs"),
        ];
        let table = format!("credentials_file = {path:?}\n");
        assert_eq!(id(&table, &all[..2]).unwrap(), "default");
        assert_eq!(id(&format!("{table}credentials_profile = 'ours'"), &all).unwrap(), "ours");
        assert_eq!(id("", &all).unwrap(), "fixed");
        assert_eq!(id("", &all[2..]).unwrap(), "theirs");
        let error = |table: &str| format!("{:#}", id(table, &all).unwrap_err());
        assert!(error("credentials_profile = 'ours'").contains("has no effect"));
        assert!(error(&format!("{table}credentials_profile = 'x'")).contains("no profile [x]"));
    }

    #[test]
    fn a_key_needs_both_of_its_parts() {
        let key = |given: &'static [&str]| {
            access_key(|name| given.contains(&name).then(|| name.to_lowercase()))
        };
        assert!(key(&["AWS_ACCESS_KEY_ID"]).is_none());
        let found = key(&["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]).unwrap();
        assert_eq!((found.secret.as_str(), found.session_token), ("aws_secret_access_key", None));
    }
}
