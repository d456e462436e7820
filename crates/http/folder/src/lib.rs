//! A folder or a Unix socket of this machine as an origin, for a node and for a connector.
//!
//! Either is reached by a connection. That of a folder leads to a file server in this process.

mod files;
mod private;
mod server;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use tokio::io::DuplexStream;
use tokio::net::UnixStream;
use tokio_util::either::Either;

use files::Files;
pub use private::{CACHE_MARKER, DATA_MARKER, LOGS_MARKER};

/// A path whose content is served, or that is connected to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalOrigin {
    path: PathBuf,
    /// Without this, it is whatever is at the path.
    is_socket: bool,
    private: Arc<[PathBuf]>,
}

/// A folder would give viewers private files.
#[derive(Debug, thiserror::Error)]
#[error(
    "the folder {folder} would publish {private}: serve another folder, or move that away{}",
    private::marker_advice(.private)
)]
pub struct Exposure {
    folder: PathBuf,
    private: PathBuf,
}

impl LocalOrigin {
    /// Reads `unix:PATH`, or a path that begins with `.` or `/`. Anything else may be a host.
    pub fn parse(given: &str) -> Option<LocalOrigin> {
        let socket = given.strip_prefix("unix:");
        let path = socket.or(given.starts_with(['.', '/']).then_some(given))?;
        Some(LocalOrigin {
            path: std::path::absolute(path).ok()?,
            is_socket: socket.is_some(),
            private: [].into(),
        })
    }

    /// The same, which never serves these files and directories, wherever its path leads later. No
    /// folder serves the data of a node, listed or not.
    pub fn protecting(self, private: &[PathBuf]) -> Result<LocalOrigin, Exposure> {
        let private: Arc<[PathBuf]> = private.iter().map(|path| resolved(path)).collect();
        let folder = resolved(&self.path);
        let listed = files::overlap(&folder, &private).map(PathBuf::as_path);
        match listed.or_else(|| private::node_data(&folder)).filter(|_| !self.is_socket) {
            Some(private) => Err(Exposure { private: private.to_owned(), folder }),
            None => Ok(LocalOrigin { private, ..self }),
        }
    }

    /// Whether it is meant as a folder, and is none. A socket may appear later.
    pub fn is_missing(&self) -> bool {
        !self.is_socket && !self.path.metadata().is_ok_and(|it| !it.is_file())
    }

    /// A connection for HTTP.
    pub async fn connect(&self) -> io::Result<Either<DuplexStream, UnixStream>> {
        if !self.is_socket && tokio::fs::metadata(&self.path).await?.is_dir() {
            return Ok(Either::Left(server::start(Files {
                root: self.path.as_path().into(),
                private: self.private.clone(),
            })));
        }
        UnixStream::connect(&self.path).await.map(Either::Right)
    }
}

/// As [`LocalOrigin::parse`] reads it, in any directory.
impl fmt::Display for LocalOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_socket { "unix:" } else { "" }, self.path.display())
    }
}

/// `path` without links, as far as it exists.
fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.into());
    let resolve = |start: &Path| {
        Some(start.canonicalize().ok()?.iter().chain(path.strip_prefix(start).ok()?).collect())
    };
    path.ancestors().find_map(resolve).unwrap_or(path)
}
