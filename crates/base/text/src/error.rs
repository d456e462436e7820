//! Why a file was not read.

use std::fmt::Display;
use std::io;

use crate::DecodeError;

/// A file that was not read.
#[derive(Debug, thiserror::Error)]
#[error("{file}: {cause}")]
pub struct Error {
    /// Its path, or [`STDIN`](crate::STDIN).
    pub file: String,
    /// What is wrong with it.
    pub cause: Cause,
}

/// What is wrong with a file.
#[derive(Debug, thiserror::Error)]
pub enum Cause {
    /// It cannot be opened or read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It is above the caller's limit.
    #[error("too large: the limit is {}", size(*bytes_max))]
    TooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// It is neither UTF-8 nor has a byte order mark.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// It is damaged PEM.
    #[error(transparent)]
    Pem(#[from] PemError),
}

impl Error {
    pub(crate) fn new(file: impl Display, cause: impl Into<Cause>) -> Error {
        Error { file: file.to_string(), cause: cause.into() }
    }
}

/// For callers whose errors name the file themselves, and hold an [`io::Error`].
impl From<Cause> for io::Error {
    fn from(cause: Cause) -> io::Error {
        match cause {
            Cause::Io(error) => error,
            other => io::Error::new(io::ErrorKind::InvalidData, other),
        }
    }
}

/// `bytes` in the largest unit that divides it.
fn size(bytes: usize) -> String {
    let units = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1_000_000, "MB"), (1 << 10, "KiB")];
    let fitting = units.into_iter().find(|(unit, _)| bytes.is_multiple_of(*unit));
    let (unit, name) = fitting.unwrap_or((1, "bytes"));
    format!("{} {name}", bytes / unit)
}

/// A damaged or unusable block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// A block is cut off, or has other characters than those of base64.
    #[error("a block from -----BEGIN to -----END is cut off or damaged: copy it again")]
    Damaged,
    /// The key needs a passphrase.
    #[error("the private key is encrypted: decrypt it with `openssl pkey -in FILE`")]
    Encrypted,
    /// The file is no text.
    #[error("expected PEM: if this is DER or PKCS #12, convert it with openssl")]
    Binary,
}
