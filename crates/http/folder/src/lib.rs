//! A folder or a Unix socket of this machine as an origin, for a node and for a connector.
//!
//! Either is reached by a connection. That of a folder leads to a file server in this process.

mod access;
mod content;
mod files;
pub mod fuzzing;
mod lookup;
mod private;
mod release;
mod request;
mod root;
mod send;
mod server;
mod settings;
mod stamp;
mod target;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Arc, mpsc};
use std::time::{Duration, SystemTime};
use std::{fmt, io, thread};

use http::HeaderMap;
use tokio::io::DuplexStream;
use tokio::net::UnixStream;
use tokio_util::either::Either;

use files::Files;
pub use private::{CACHE_MARKER, DATA_MARKER, LOGS_MARKER};
pub use request::FileRequest;
pub use server::Clock;
use server::Server;

/// How long the settings wait for one folder, so that one that hangs does not keep back the others.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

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
    #[expect(
        clippy::disallowed_methods,
        reason = "it is the origin, whose clock made the file times"
    )]
    pub fn parse(given: &str) -> Option<LocalOrigin> {
        let socket = given.strip_prefix("unix:");
        let path = socket.or(given.starts_with(['.', '/']).then_some(given))?;
        let files = Files { root: std::path::absolute(path).ok()?, ..Files::default() };
        let server = Server::new(files, Arc::new(SystemTime::now));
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
        if !self.is_socket {
            let (sender, checked) = mpsc::channel();
            let own = files.clone();
            drop(thread::Builder::new().spawn(move || drop(sender.send(check_exposure(&own)))));
            checked.recv_timeout(CHECK_TIMEOUT).unwrap_or(Ok(()))?;
        }
        Ok(LocalOrigin { server: Arc::new(Server::new(files, self.server.clock.clone())), ..self })
    }

    /// The same with another `clock`, by which a test lets files age.
    pub fn with_clock(self, clock: Clock) -> LocalOrigin {
        let files = Files::clone(&self.server.releases.files);
        LocalOrigin { server: Arc::new(Server::new(files, clock)), ..self }
    }

    /// Begins to check a folder's release every second, until it is closed. Otherwise, only requests
    /// notice a deploy, and no restriction ends.
    pub fn watch(&self) {
        if !self.is_socket {
            tokio::spawn(self.server.clone().watch());
        }
    }

    /// Whether it is meant as a folder, and is none. A socket may appear later.
    pub fn is_missing(&self) -> bool {
        !self.is_socket && !self.path().metadata().is_ok_and(|it| !it.is_file())
    }

    /// A connection for HTTP.
    pub async fn connect(&self) -> io::Result<Either<DuplexStream, UnixStream>> {
        self.connect_while(Box::new(|| true)).await
    }

    /// The same. That of a folder ends at the first request for which `is_allowed` does not hold.
    pub async fn connect_while(
        &self,
        is_allowed: Box<dyn Fn() -> bool + Send>,
    ) -> io::Result<Either<DuplexStream, UnixStream>> {
        let path = self.path().to_owned();
        if !self.is_socket && self.server.threads.call(move || path.metadata()).await??.is_dir() {
            return Ok(Either::Left(self.server.clone().connect(is_allowed)));
        }
        UnixStream::connect(self.path()).await.map(Either::Right)
    }

    /// The headers of the 304 that a connection would give for `request`, if that is known at once.
    pub fn revalidate(&self, request: FileRequest<'_>) -> Option<HeaderMap> {
        Some(self.server.revalidate(request)?.into_parts().0.headers)
    }

    /// Ends [`LocalOrigin::watch`] for a folder that is no longer served, and closes its connections,
    /// each after its response.
    pub fn close(&self) {
        self.server.closed.cancel();
    }

    /// Its absolute path, which may have links.
    pub fn path(&self) -> &Path {
        &self.server.releases.files.root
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
        self.is_socket == other.is_socket
            && self.server.releases.files == other.server.releases.files
    }
}

impl Eq for LocalOrigin {}

/// Its settings, without what it remembers.
impl fmt::Debug for LocalOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Files { dot_names, link_targets, .. } = &*self.server.releases.files;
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

/// What cannot be examined now, or not in time, is refused at each request.
fn check_exposure(files: &Files) -> Result<(), Exposure> {
    for path in [&files.root].into_iter().chain(&files.link_targets) {
        let folder = resolved(path);
        let listed = files::overlap(&folder, &files.private).map(PathBuf::as_path);
        if let Some(private) = listed.or_else(|| private::node_data(&folder).ok()?) {
            return Err(Exposure { private: private.to_owned(), folder });
        }
    }
    Ok(())
}

/// `path` without links, as far as it exists.
fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.into());
    let resolve = |start: &Path| {
        Some(start.canonicalize().ok()?.iter().chain(path.strip_prefix(start).ok()?).collect())
    };
    path.ancestors().find_map(resolve).unwrap_or(path)
}
