//! A folder or a Unix socket of this machine as an origin, for a node and for a connector.
//!
//! Either is reached by a connection. That of a folder leads to a file server in this process.

mod content;
mod files;
mod lookup;
mod private;
mod send;
mod server;
mod settings;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, io};

use tokio::io::DuplexStream;
use tokio::net::UnixStream;
use tokio_util::either::Either;

use files::{Files, HEADERS_FILE, REDIRECTS_FILE};
pub use private::{CACHE_MARKER, DATA_MARKER, LOGS_MARKER};
use server::Server;

/// A path whose content is served, or that is connected to.
#[derive(Clone)]
pub struct LocalOrigin {
    /// Without this, it is whatever is at the path.
    is_socket: bool,
    server: Arc<Server>,
}

/// What a folder serves only if the machine's own settings allow it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Allowance {
    /// Files and directories with this name, which begins with a dot.
    DotName(String),
    /// Links to this absolute path outside the folder, or into it.
    LinkTarget(PathBuf),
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
        let files = Files { root: std::path::absolute(path).ok()?, ..Files::default() };
        let server = Server { files, settings: Some(Default::default()), ..Server::default() };
        Some(LocalOrigin { is_socket: socket.is_some(), server: Arc::new(server) })
    }

    /// The same, which also serves what is `allowed`, and never the `private` files and directories,
    /// wherever its path leads later. No folder serves the data of a node, listed or not.
    pub fn limited(
        self,
        allowed: &[Allowance],
        private: &[PathBuf],
    ) -> Result<LocalOrigin, Exposure> {
        let private = Vec::from_iter(private.iter().map(|path| resolved(path)));
        let mut files = Files { root: self.path().to_owned(), private, ..Files::default() };
        for allowance in allowed {
            match allowance {
                Allowance::DotName(name) => files.dot_names.push(name.into()),
                Allowance::LinkTarget(path) => files.link_targets.push(path.clone()),
            }
        }
        for path in [&files.root].into_iter().chain(&files.link_targets) {
            let folder = resolved(path);
            let listed = files::overlap(&folder, &files.private).map(PathBuf::as_path);
            if let Some(private) = listed.or_else(|| private::node_data(&folder))
                && !self.is_socket
            {
                return Err(Exposure { private: private.to_owned(), folder });
            }
        }
        let settings = self.server.settings.as_ref().map(|_| Default::default());
        Ok(LocalOrigin {
            server: Arc::new(Server { files, settings, ..Server::default() }),
            ..self
        })
    }

    /// The same, which does not obey `_redirects` and `_headers`, and those of the two that it has.
    pub fn without_settings(self) -> (LocalOrigin, Vec<PathBuf>) {
        let paths = [REDIRECTS_FILE, HEADERS_FILE].map(|name| self.path().join(name));
        let server = Arc::new(Server { files: self.server.files.clone(), ..Server::default() });
        (LocalOrigin { server, ..self }, paths.into_iter().filter(|it| it.is_file()).collect())
    }

    /// Logs the lines of `_redirects` and `_headers` that are left out, before the first request
    /// would. Blocks.
    pub fn check_settings(&self) {
        if !self.is_socket && self.path().is_dir() {
            drop(self.server.read_settings());
        }
    }

    /// Whether it is meant as a folder, and is none. A socket may appear later.
    pub fn is_missing(&self) -> bool {
        !self.is_socket && !self.path().metadata().is_ok_and(|it| !it.is_file())
    }

    /// A connection for HTTP.
    pub async fn connect(&self) -> io::Result<Either<DuplexStream, UnixStream>> {
        if !self.is_socket && tokio::fs::metadata(self.path()).await?.is_dir() {
            return Ok(Either::Left(self.server.clone().connect()));
        }
        UnixStream::connect(self.path()).await.map(Either::Right)
    }

    /// Closes the open connections to a folder that is no longer served, each after its response.
    pub fn close(&self) {
        self.server.closed.cancel();
    }

    fn path(&self) -> &Path {
        &self.server.files.root
    }
}

/// As [`LocalOrigin::parse`] reads it, in any directory.
impl fmt::Display for LocalOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_socket { "unix:" } else { "" }, self.path().display())
    }
}

impl PartialEq for LocalOrigin {
    fn eq(&self, other: &LocalOrigin) -> bool {
        self.is_socket == other.is_socket && self.server.files == other.server.files
    }
}

impl Eq for LocalOrigin {}

/// Its settings, without what it remembers.
impl fmt::Debug for LocalOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Files { dot_names, link_targets, .. } = &self.server.files;
        write!(f, "{self} {dot_names:?} {link_targets:?}")
    }
}

impl FromStr for Allowance {
    type Err = &'static str;

    fn from_str(given: &str) -> Result<Allowance, Self::Err> {
        const EXPECTED: &str = "expected a name that begins with a dot, such as .net, or a path \
            that begins with / or ./ or ../, such as /srv/uploads";
        if ["/", "./", "../"].iter().any(|start| given.starts_with(start)) {
            return std::path::absolute(given).map(Allowance::LinkTarget).map_err(|_| EXPECTED);
        }
        let is_name = given.starts_with('.') && !given.contains(['/', '*']);
        let is_name = is_name && given != "." && given != "..";
        is_name.then(|| Allowance::DotName(given.to_owned())).ok_or(EXPECTED)
    }
}

impl fmt::Display for Allowance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Allowance::DotName(name) => f.write_str(name),
            Allowance::LinkTarget(path) => path.display().fmt(f),
        }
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
