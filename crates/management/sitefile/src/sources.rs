//! Where keys such as `value_file` and `value_env` get their content.

use std::path::{Path, PathBuf};

use model::redact::NOT_SHOWN;

const NOT_AVAILABLE: &str = "only `shoal apply` reads files and environment variables: use it, or \
    write the value itself";

/// What a site's text may refer to.
#[derive(Clone, Copy)]
pub(crate) enum Sources<'a> {
    /// The environment, and files relative to this directory.
    Beside(&'a Path),
    /// The same for a check of the text alone: no secret is read.
    Public(&'a Path),
    /// Nothing: text from the API must not read the node's files or environment.
    None,
}

impl Sources<'_> {
    pub(crate) fn path(self, name: &str) -> Result<PathBuf, String> {
        match self {
            Sources::Beside(directory) | Sources::Public(directory) => Ok(directory.join(name)),
            Sources::None => Err(NOT_AVAILABLE.to_owned()),
        }
    }

    pub(crate) fn file(self, name: &str, bytes_max: usize) -> Result<String, String> {
        text::read(self.path(name)?, bytes_max).map_err(|error| error.to_string())
    }

    /// An error does not have `name`, which may be the secret itself.
    pub(crate) fn secret_file(self, name: &str) -> Result<String, String> {
        if let Sources::Public(_) = self {
            return Ok(NOT_SHOWN.to_owned());
        }
        let read = text::read(self.path(name)?, text::SECRET_BYTES_MAX);
        read.map_err(|error| format!("the file cannot be read: {}", error.cause))
    }

    pub(crate) fn variable(self, name: &str) -> Result<String, String> {
        match self {
            Sources::Beside(_) => from_variable(name),
            Sources::Public(_) => Ok(NOT_SHOWN.to_owned()),
            Sources::None => Err(NOT_AVAILABLE.to_owned()),
        }
    }
}

/// The value of the environment variable `name`.
pub fn from_variable(name: &str) -> Result<String, String> {
    let value = std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    // Anything else may be the secret itself, after a shell has replaced `$NAME`.
    let is_name = name.starts_with(|first: char| first.is_ascii_uppercase())
        && name.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'));
    let name = if is_name { name } else { NOT_SHOWN };
    value.ok_or_else(|| format!("the variable {name} is not set, or empty"))
}
