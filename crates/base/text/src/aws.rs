//! The AWS key of a node: a fixed one, or a profile in a shared credentials file.
//!
//! Temporary keys expire within hours, so the file is read again when it has changed. While it is
//! missing or unusable, the last good key stays.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use configparser::ini::Ini;
use parking_lot::Mutex;
use policy::sigv4::AccessKey;

/// Enough for hundreds of profiles with session tokens.
const FILE_BYTES_MAX: usize = 1024 * 1024;

/// Where a node gets the key that it signs with. Clones share the file.
#[derive(Clone, Debug, Default)]
pub struct AwsCredentials(Source);

/// Why there is no key. No message quotes the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CredentialsError {
    /// Nothing is configured.
    #[error(
        "this node has no key: start it with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in its \
         environment, or set origins.credentials_file"
    )]
    Missing,
    /// The file cannot be read, or has no key in the profile.
    #[error("{0}")]
    File(String),
}

#[derive(Clone, Debug, Default)]
enum Source {
    #[default]
    None,
    Fixed(Arc<AccessKey>),
    File(Arc<WatchedFile>),
}

#[derive(Debug)]
struct WatchedFile {
    path: PathBuf,
    profile: String,
    read: Mutex<(Option<Version>, Loaded)>,
}

type Loaded = Result<Arc<AccessKey>, CredentialsError>;
/// Inode, size and time of the last change.
type Version = (u64, u64, i64, i64);

impl AwsCredentials {
    /// Always this key.
    pub fn fixed(key: AccessKey) -> AwsCredentials {
        AwsCredentials(Source::Fixed(Arc::new(key)))
    }

    /// The key of `profile` in the file at `path`.
    pub fn file(path: PathBuf, profile: String) -> AwsCredentials {
        let read = Mutex::new((version(&path), load(&path, &profile)));
        AwsCredentials(Source::File(Arc::new(WatchedFile { path, profile, read })))
    }

    /// The key as it is now.
    pub fn current(&self) -> Result<Arc<AccessKey>, CredentialsError> {
        match &self.0 {
            Source::None => Err(CredentialsError::Missing),
            Source::Fixed(key) => Ok(key.clone()),
            Source::File(file) => file.current(),
        }
    }
}

impl WatchedFile {
    fn current(&self) -> Loaded {
        let version = version(&self.path);
        let (known, key) = &mut *self.read.lock();
        if *known != version {
            *known = version;
            match load(&self.path, &self.profile) {
                Err(error) if key.is_ok() => tracing::warn!(%error, "the AWS key was not replaced"),
                loaded => *key = loaded,
            }
        }
        key.clone()
    }
}

fn version(path: &Path) -> Option<Version> {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

fn load(path: &Path, profile: &str) -> Loaded {
    let unusable = |cause: String| CredentialsError::File(format!("{}: {cause}", path.display()));
    let content = crate::read(path, FILE_BYTES_MAX);
    let content = content.map_err(|error| CredentialsError::File(error.to_string()))?;
    parse(content, profile).map(Arc::new).map_err(unusable)
}

/// The key of `profile` in the `content` of a shared credentials file. No error quotes the file.
pub fn parse(content: String, profile: &str) -> Result<AccessKey, String> {
    let mut ini = Ini::new_cs();
    let mut profiles = ini.read(content)?;
    // AWS's `config` file has the word before the name.
    let names = [profile.to_owned(), format!("profile {profile}")];
    let found = names.iter().find_map(|name| profiles.remove(name));
    let values = found.ok_or_else(|| format!("no profile [{profile}]"))?;
    let optional = |key: &str| {
        let (_, value) = values.iter().find(|(name, _)| name.eq_ignore_ascii_case(key))?;
        Some(value.as_ref()?.trim_matches(['"', '\'']).to_owned()).filter(|it| !it.is_empty())
    };
    let required = |key| optional(key).ok_or_else(|| format!("no {key} in [{profile}]"));
    Ok(AccessKey {
        id: required("aws_access_key_id")?,
        secret: required("aws_secret_access_key")?,
        session_token: optional("aws_session_token"),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const FILE: &str = "# keys\n[default]\naws_access_key_id = A\naws_secret_access_key = a/+\n\n\
                        [cdn]\naws_access_key_id=B\naws_secret_access_key=b\n\
                        aws_session_token=t==\n";

    fn key(credentials: &AwsCredentials) -> String {
        let key = credentials.current().unwrap();
        format!("{} {} {}", key.id, key.secret, key.session_token.as_deref().unwrap_or("-"))
    }

    #[test]
    fn profiles_are_read_however_the_file_was_saved() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let windows = format!("\u{feff}{}", FILE.replace('\n', "\r\n\r\n"));
        let config = FILE.replace("[cdn]", "[profile cdn]").replace("aws_", "AWS_");
        for content in [FILE, &windows, &config] {
            fs::write(&file, content).unwrap();
            let of = |profile: &str| key(&AwsCredentials::file(file.path().into(), profile.into()));
            assert_eq!([of("default"), of("cdn")], ["A a/+ -", "B b t=="]);
        }
    }

    #[test]
    fn a_changed_file_is_read_again_and_a_broken_one_keeps_the_last_key() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("credentials");
        let credentials = AwsCredentials::file(path.clone(), "cdn".into());
        assert!(credentials.current().unwrap_err().to_string().contains("No such file"));
        fs::write(&path, FILE).unwrap();
        assert_eq!(key(&credentials), "B b t==");
        fs::write(&path, FILE.replace("t==", "renewed")).unwrap();
        assert_eq!(key(&credentials), "B b renewed");
        fs::write(&path, "[cdn").unwrap();
        assert_eq!(key(&credentials), "B b renewed");
        fs::remove_file(&path).unwrap();
        assert_eq!(key(&credentials), "B b renewed");
    }

    #[test]
    fn errors_name_the_file_and_the_cause() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (content, cause) in [
            ("", "no profile [cdn]"),
            ("[cdn]\naws_access_key_id = B\n", "no aws_secret_access_key in [cdn]"),
            ("\n[cdn\n", "line 2"),
        ] {
            fs::write(&file, content).unwrap();
            let error = AwsCredentials::file(file.path().into(), "cdn".into()).current();
            let error = error.unwrap_err().to_string();
            assert!(error.starts_with(&format!("{}: {cause}", file.path().display())), "{error}");
        }
    }
}
