//! The one reader of the text files that users hand in, and the one way to [`replace`] a file.
//!
//! However an editor or a shell saved a file, callers get the same string: UTF-8 without byte order
//! marks, whose lines end in `\n` and keep their numbers. No more than a caller's limit is ever
//! read, from a pipe or a device either. An [`Error`] names the file, so callers need not.

pub mod aws;
mod decode;
mod error;
pub mod pem;
pub mod redirects;
mod replace;
mod syntax;
pub mod table;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

pub use decode::{DecodeError, decode};
pub use error::{Cause, Error};
pub use replace::replace;
pub use syntax::syntax_cause;

/// Bytes of a file with a token or a secret, and perhaps some words around it.
pub const SECRET_BYTES_MAX: usize = 64 << 10;
/// What errors call standard input.
pub const STDIN: &str = "standard input";

/// Reads and decodes a file of at most `bytes_max` bytes.
pub fn read(path: impl AsRef<Path>, bytes_max: usize) -> Result<String, Error> {
    let path = path.as_ref();
    decode(&read_bytes(path, bytes_max)?).map_err(|cause| Error::new(path.display(), cause))
}

/// Reads and decodes at most `bytes_max` bytes of standard input.
pub fn read_stdin(bytes_max: usize) -> Result<String, Error> {
    read_from(io::stdin().lock(), bytes_max).map_err(|cause| Error::new(STDIN, cause))
}

/// Reads and decodes at most `bytes_max` bytes of what is already open.
pub fn read_from(source: impl Read, bytes_max: usize) -> Result<String, Cause> {
    Ok(decode(&read_bounded(source, 0, bytes_max)?)?)
}

/// Like [`read`], but the path `-` is standard input.
pub fn read_or_stdin(path: impl AsRef<Path>, bytes_max: usize) -> Result<String, Error> {
    match path.as_ref() {
        path if path == Path::new("-") => read_stdin(bytes_max),
        path => read(path, bytes_max),
    }
}

/// Reads a file that may be text or not, without decoding it.
pub fn read_bytes(path: impl AsRef<Path>, bytes_max: usize) -> Result<Vec<u8>, Error> {
    let path = path.as_ref();
    let read = || {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        read_bounded(file, length, bytes_max)
    };
    read().map_err(|cause| Error::new(path.display(), cause))
}

/// `length` is what the file system says, which is 0 for pipes and devices.
fn read_bounded(source: impl Read, length: u64, bytes_max: usize) -> Result<Vec<u8>, Cause> {
    let too_large = Cause::TooLarge { bytes_max };
    if length > bytes_max as u64 {
        return Err(too_large);
    }
    let mut bytes = Vec::with_capacity(length as usize);
    source.take((bytes_max as u64).saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max { Err(too_large) } else { Ok(bytes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_may_be_as_large_as_the_limit() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "1234").unwrap();
        assert_eq!(read(&file, 4).unwrap(), "1234");
        let error = read(&file, 3).unwrap_err().to_string();
        assert_eq!(error, format!("{}: too large: the limit is 3 bytes", file.path().display()));
    }

    #[test]
    fn a_file_above_the_limit_is_not_read() {
        let mut source = &b"1234"[..];
        let error = read_bounded(&mut source, 3 << 30, 1 << 20).unwrap_err();
        assert_eq!(error.to_string(), "too large: the limit is 1 MiB");
        assert_eq!(source, b"1234");
    }

    #[test]
    fn an_endless_device_is_read_up_to_the_limit() {
        let error = read("/dev/zero", 2_000_000).unwrap_err();
        assert_eq!(error.to_string(), "/dev/zero: too large: the limit is 2 MB");
    }

    #[test]
    fn errors_name_the_file_and_the_cause() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("site.toml");
        let missing = read(&file, 100).unwrap_err();
        assert!(missing.to_string().contains("site.toml: No such file"), "{missing}");
        std::fs::write(&file, b"a\n# Z\xfcrich\n").unwrap();
        let latin1 = read(&file, 100).unwrap_err();
        assert!(latin1.to_string().contains("site.toml: line 2: not UTF-8"), "{latin1}");
        assert!(read(&directory, 1 << 20).unwrap_err().to_string().contains("Is a directory"));
    }
}
